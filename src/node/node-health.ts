// Connects the health checks to a running node.
import { RegionHealth } from "../health/region-health.ts";
import type { NodeAudit } from "./node-audit.ts";
import { statusOf } from "./node-status.ts";
import type { NodeRegions } from "./open-regions.ts";
import type { KeyringService } from "../services/unsealing/keyring-service.ts";
import type { Configuration } from "./config/config.ts";

type CheckedNode = Parameters<typeof statusOf>[0] & {
  readonly configuration: Configuration;
  readonly keys: KeyringService;
  readonly audit: NodeAudit;
  readonly regions: NodeRegions;
};

/** `running` is a function because the regions' part of a node is built on the result. */
export function nodeHealth(running: () => CheckedNode): RegionHealth {
  return new RegionHealth({
    status: () => statusOf(running()),
    regions: () => running().regions,
    report: async () => {
      const { configuration, keys, audit } = running();
      const { hostNames, backup, console: web } = configuration;
      return {
        unsealing: await keys.restartProblem(),
        isAuditWritable: audit.health()?.isWritable ?? true,
        hostNames: hostNames.map((name) => name.toLowerCase()),
        ssoProviders: web.enabled ? web.sso.map(({ provider }) => provider) : [],
        hasBackups: backup !== undefined,
      };
    },
  });
}

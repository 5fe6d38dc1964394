// Connects the health checks to a running node.
import type { NodeSettings } from "../contract/health/finding.ts";
import { coversName } from "../core/crypto/certificate-text.ts";
import { RegionHealth } from "../core/health/region-health.ts";
import type { KeyringService } from "../core/services/unsealing/keyring-service.ts";
import { ownCertificate } from "./certificates/certificate-check.ts";
import type { NodeCertificates } from "./certificates/live-certificates.ts";
import type { Configuration } from "./config/config.ts";
import type { NodeAudit } from "./node-audit.ts";
import { statusOf } from "./node-status.ts";
import type { NodeRegions } from "./open-regions.ts";

type CheckedNode = Parameters<typeof statusOf>[0] & {
  readonly configuration: Configuration;
  readonly certificates: NodeCertificates;
  readonly keys: KeyringService;
  readonly audit: NodeAudit;
  readonly regions: NodeRegions;
};

/** `running` is a function because the node's `regions` component depends on the result. */
export function nodeHealth(running: () => CheckedNode): RegionHealth {
  return new RegionHealth({
    status: () => statusOf(running()),
    regions: () => running().regions,
    report: async () => {
      const node = running();
      return {
        ...settingsOf(node),
        unsealing: await node.keys.restartProblem(),
        isAuditWritable: node.audit.health()?.isWritable ?? true,
        auditShipping: node.audit.shipping(),
      };
    },
  });
}

function settingsOf({ configuration, certificates }: CheckedNode): NodeSettings {
  const { backup, rotation, console: web } = configuration;
  const { requestsPerSecond, connections, quotas } = configuration.limits;
  const limits = Object.entries({ requestsPerSecond, connections, quotas }).flatMap(
    ([section, values]) =>
      Object.entries(values).map(([key, value]) => [`${section}.${key}`, value] as const),
  );
  const hostNames = configuration.hostNames.map((name) => name.toLowerCase());
  const certificate = ownCertificate(certificates.server);
  return {
    hostNames,
    certifiedNames: hostNames.filter((name) => coversName(certificate, name)),
    outboundHosts: (["functionHosts", "webhookHosts", "identityProviderHosts"] as const).flatMap(
      (list) =>
        (configuration.outbound?.[list] ?? rotation.functionHosts ?? ["*"]).map(
          (host) => `${host} in ${list}`,
        ),
    ),
    ssoProviders: web.enabled ? web.sso.map(({ provider }) => provider) : [],
    limits: Object.fromEntries(limits),
    hasBackups: backup !== undefined,
  };
}

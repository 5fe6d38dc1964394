// Each node copies its audit records to a collector and to an archive.
import type { ArchiveSettings, BackupSettings } from "../backups/api.ts";
import { type NodeParts, defineFeature } from "../../core/feature/feature.ts";
import { type ShipperDeps, Shipper } from "./shipper.ts";
import type { ServiceEventDeps } from "../../core/audit/audit-event.ts";
import { backups } from "../backups/feature.ts";
import type { ShippingStatus } from "../../contract/health/finding.ts";
import { shippingChecks, shippingMetrics } from "./health.ts";
import { collector, type CollectorAddress } from "./collector.ts";
import { archive } from "./archive.ts";
import { followFile } from "../../base/followed-file.ts";
import { readTextFile } from "../../base/text-file.ts";
import { maxFileBytes } from "../../base/text.ts";
import { ConfigurationError } from "../../base/configuration-error.ts";
import type { TrailRetention } from "../../core/audit/trail-retention.ts";

interface CollectorSettings {
  readonly url: string;
  readonly caFile?: string | undefined;
  readonly tokenFile?: string | undefined;
}

interface Settings {
  readonly audit: {
    readonly https?: CollectorSettings | undefined;
    readonly archive?: ArchiveSettings | undefined;
  };
  readonly backup?: BackupSettings | undefined;
}

interface Node extends NodeParts<Settings> {
  readonly audit: {
    /** Undefined if auditing is off. */
    readonly files: AuditFiles | undefined;
  };
}

interface AuditFiles extends Pick<ShipperDeps, "trail" | "directory"> {
  readonly home: ServiceEventDeps;
  readonly retention: Pick<TrailRetention, "spareFor">;
}

export const auditShipping = defineFeature({
  name: "audit-shipping",
  dependents: {},
  needs: [backups],
  start(node: Node) {
    const shippers = startShippers(node);
    for (const shipper of shippers) {
      node.audit.files?.retention.spareFor(() => shipper.firstAwaitedFile);
    }
    const shipping = (): ShippingStatus[] => shippers.map(({ status }) => status);
    return {
      checks: shippingChecks,
      metrics: shippingMetrics(shipping),
      report: () => ({ auditShipping: shipping() }),
      finish: () => Promise.all(shippers.map((shipper) => shipper.close())),
    };
  },
});

function startShippers(node: Node): Shipper[] {
  if (node.audit.files === undefined) return [];
  const { trail, home, directory } = node.audit.files;
  const { audit, backup, region } = node.configuration;
  const inherited = backup?.to === audit.archive?.to ? backup : undefined;
  const destinations = [
    audit.https && collector(collectorAddress(audit.https), home),
    audit.archive && archive({ ...inherited, ...audit.archive }, region, trail.head.chainId),
  ];
  const deps = { ...home, ...node, trail, directory };
  return destinations.flatMap((each) => (each === undefined ? [] : new Shipper(deps, each)));
}

/** Its files are read again, so that a token or a CA can be replaced without a restart. */
function collectorAddress({ url, caFile, tokenFile }: CollectorSettings): CollectorAddress {
  const ca = followFile(caFile, readCollectorFile("caFile", caFile));
  const token = followFile(tokenFile, readCollectorFile("tokenFile", tokenFile));
  return {
    url,
    get ca() {
      return ca();
    },
    get token() {
      return token()?.trim();
    },
  };
}

/** Throws `ConfigurationError`. */
export function readCollectorFile(
  key: "caFile" | "tokenFile",
  path: string | undefined,
): string | undefined {
  if (path === undefined) return undefined;
  try {
    return readTextFile(path, maxFileBytes.certificates);
  } catch (error) {
    throw new ConfigurationError(`audit.https.${key} names ${path}, which cannot be read`, {
      cause: error,
    });
  }
}

// The identity of a cluster that replaces another.
import { systemEntropy } from "../../base/entropy.ts";
import { clusterId, type ClusterId } from "../../base/ids.ts";
import type { LineageStep } from "../../core/storage/codecs/lineage-row.ts";
import { OfflineRefusal } from "./report.ts";

interface Former {
  readonly clusterId: ClusterId;
  readonly lineage: readonly LineageStep[];
}

/**
 * The requested ID, or a random one. Throws `OfflineRefusal` for the ID of a cluster that this
 * state ever belonged to: that cluster's nodes could mistake the new cluster for their own.
 */
export function newClusterId(wanted: string | undefined, former: Former): ClusterId {
  if (wanted === undefined) return clusterId(systemEntropy.uuid());
  if (!isIdentifier(wanted)) {
    throw new OfflineRefusal(
      `"${wanted}" is not a valid cluster ID: use 1 to 64 lower-case letters, digits and inner hyphens`,
    );
  }
  const earlier = [former.clusterId, ...former.lineage.map((step) => step.clusterId)];
  if (!earlier.includes(clusterId(wanted))) return clusterId(wanted);
  throw new OfflineRefusal(
    `The new cluster needs a new ID: this data was part of ${wanted}, and nodes of that cluster ` +
      "could mistake the new one for theirs when they restart. Omit the ID to generate one",
  );
}

/** Whether the configuration file would accept `text` as a cluster or node ID. */
export function isIdentifier(text: string): boolean {
  return /^[a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?$/.test(text);
}

/** The name that the peer certificate of a node carries. */
export function peerName(identity: {
  readonly clusterId: string;
  readonly region: string;
  readonly nodeId: string;
}): string {
  const { clusterId: cluster, region, nodeId } = identity;
  return `spiffe://holdfast/cluster/${cluster}/region/${region}/node/${nodeId}`;
}

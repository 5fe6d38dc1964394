// Last-resort recovery: one surviving node becomes a new cluster. The command first shows what may
// be lost, and proceeds only after the operator types the old cluster's ID.
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { createInterface } from "node:readline";
import { systemClock } from "../../base/clock.ts";
import type { ForceNewClusterOrder, InspectDataOrder } from "../../contract/local/offline-order.ts";
import { printErr } from "../../base/terminal.ts";
import { summarizeData, type DataSummary } from "../../core/storage/data-at-rest.ts";
import { forceNewCluster } from "../../core/storage/force-new-cluster.ts";
import type { NodeIdentity } from "../../core/storage/recovery.ts";
import {
  nodeDirectory,
  storeConfiguration,
  storedConfiguration,
} from "../config/node-directory.ts";
import { newClusterId, peerName } from "./new-identity.ts";
import { OfflineRefusal, reportText, time, type Report, type Fact } from "./report.ts";
import { hex } from "../../base/bytes.ts";
import type { LogPosition } from "../../core/raft/log-terms.ts";
import { holdsData } from "../../core/storage/watermark-file.ts";
import { digestBytes } from "../../core/storage/codecs/state-digest.ts";
import { oldNodesWarning } from "../../contract/old-nodes-warning.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";

/**
 * `warn` is given what may be lost, before anything is done. Throws `OfflineRefusal`,
 * `DataAtRestError`, `CorruptionError`.
 */
export async function forceCluster(
  order: ForceNewClusterOrder,
  warn: (text: string) => void = printErr,
): Promise<Report> {
  const [dataDir, peerDataDirs] = [storeIn(order.dataDir), order.peerDataDirs.map(storeIn)];
  const summary = await summarizeData(dataDir);
  const { identity, lineage } = summary;
  const cluster = newClusterId(order.clusterId, { clusterId: identity.clusterId, lineage });
  const updateConfiguration = managedConfigurationOf(dataDir, identity);
  await compareWithPeers(summary, peerDataDirs);
  warn(`${reportText(warningOf(order, summary))}\n`);
  await confirm(order, identity.clusterId);

  const forced = await forceNewCluster(dataDir, { cluster, now: systemClock.now() });
  updateConfiguration?.(cluster);
  return {
    facts: [
      ["formerClusterId", "Old cluster", identity.clusterId],
      ["newClusterId", "New cluster", forced.identity.clusterId],
      ["nodeId", "Only node", forced.identity.nodeId],
      ["removedNodes", "Removed nodes", forced.lostNodes.join(", ")],
      ["dataDir", "Data", dataDir],
      ["lastIndex", "Last log entry", summary.lastPosition.index],
      ["newIndex", "Continues after entry", forced.position.index],
    ],
    text: nextSteps(updateConfiguration === undefined ? manualSteps(forced.identity) : []),
  };
}

/** For a node that `holdfast server` set up: how to put the new id in its config.json. */
function managedConfigurationOf(
  dataDir: string,
  identity: NodeIdentity,
): ((clusterId: string) => void) | undefined {
  const directory = nodeDirectory(dirname(resolve(dataDir)));
  if (directory.store !== resolve(dataDir) || !existsSync(directory.peerCertificate)) {
    return undefined;
  }
  const stored = storedConfiguration(directory);
  if (stored?.tls.peer.managed !== true || stored.nodeId !== identity.nodeId) return undefined;
  return (clusterId) => {
    storeConfiguration(directory, { ...stored, clusterId, lastSeen: [] });
  };
}

function manualSteps(identity: NodeIdentity): readonly string[] {
  return [
    `In the node's configuration, set "clusterId": "${identity.clusterId}".`,
    `Issue its peer certificate from a new CA for this cluster, with only this name:
       ${peerName(identity)}`,
  ];
}

function nextSteps(first: readonly string[]): string {
  const steps = [
    ...first,
    "Start it. It is the only voter, so it becomes the leader immediately.",
    `Keep the old cluster's nodes stopped. Each machine may join the new one with an empty data
     directory and a new ID: ${commandLine("cluster add")}`,
    `It is on hold: no rotation, purge or contact with other regions before ${commandLine("cluster resume")}`,
  ];
  const numbered = steps.map((step, index) => `  ${index + 1}. ${step}`);
  return ["Next:", ...numbered, "", oldNodesWarning].join("\n");
}

/** Throws if another survivor's log is more up to date, or belongs to a different cluster. */
async function compareWithPeers(own: DataSummary, peers: readonly string[]): Promise<void> {
  for (const dataDir of peers) {
    const peer = await summarizeData(dataDir);
    if (peer.identity.clusterId !== own.identity.clusterId) {
      throw new OfflineRefusal(
        `${dataDir} is not from this cluster: it belongs to ${peer.identity.clusterId}`,
      );
    }
    if (!holdsMore(peer.lastPosition, own.lastPosition)) continue;
    const { index, term } = peer.lastPosition;
    throw new OfflineRefusal(
      `${dataDir} is more up to date: its last entry is ${index} of term ${term}, and here it is ` +
        `${own.lastPosition.index} of term ${own.lastPosition.term}. Use that directory. ` +
        "Nothing was changed",
    );
  }
}

async function confirm({ typedClusterId }: ForceNewClusterOrder, clusterId: string): Promise<void> {
  const typed = typedClusterId ?? (await prompt("Type the cluster's ID to continue: "));
  if (typed === clusterId) return;
  throw new OfflineRefusal("That is not the ID of the cluster to be replaced. Nothing was changed");
}

function warningOf({ dataDir, peerDataDirs }: ForceNewClusterOrder, summary: DataSummary): Report {
  const { lastPosition, commitIndex, identity } = summary;
  const unsure = lastPosition.index - commitIndex;
  const compared =
    peerDataDirs.length === 0
      ? `No other survivor was\n    compared (--peer-data-dir, or ${quotedCommand("cluster inspect")} on ` +
        "each machine): use the one that is\n    most up to date."
      : `Of the ${peerDataDirs.length} other\n    survivors compared, none is more up to date.`;
  const certain =
    unsure === 0
      ? "Every entry here is known to be committed."
      : `The last ${unsure} entries here, after ${commitIndex}, are not known to be committed. They are ` +
        "kept as if they were.";
  return {
    facts: detailsOfData(dataDir, summary),
    text: `This node becomes a cluster of its own, and cluster ${identity.clusterId} is abandoned.
  - Entries after ${lastPosition.index} are lost, if other nodes acknowledged any. ${compared}
  - ${certain}
  - No node of the old cluster can ever be a member of the new one with its data.`,
  };
}

/** Reads one line of standard input. Empty if the input ends first. */
async function prompt(question: string): Promise<string> {
  printErr(question);
  const input = createInterface({ input: process.stdin });
  try {
    const line = await new Promise<string>((resolve) => {
      input.once("line", resolve);
      input.once("close", () => {
        resolve("");
      });
    });
    return line.trim();
  } finally {
    input.close();
  }
}

// Inspects the data directories of stopped nodes, and finds the most up-to-date one.

/** The `--data-dir` of `holdfast server init` stands for the store inside it. */
export function storeIn(dataDir: string): string {
  const { store } = nodeDirectory(dataDir);
  return !holdsData(dataDir) && holdsData(store) ? store : dataDir;
}

export async function inspectData({ dataDirs }: InspectDataOrder): Promise<Report> {
  const found: { dataDir: string; summary: DataSummary }[] = [];
  for (const dataDir of dataDirs.map(storeIn)) {
    found.push({ dataDir, summary: await summarizeData(dataDir) });
  }
  const [only, ...others] = found;
  if (only !== undefined && others.length === 0) {
    const { dataDir, summary } = only;
    const text = lineageText(summary);
    return {
      facts: detailsOfData(dataDir, summary),
      lists: { lineage: lineageOf(summary) },
      ...(text === "" ? {} : { text }),
    };
  }
  const best = found.reduce((one, other) =>
    holdsMore(other.summary.lastPosition, one.summary.lastPosition) ? other : one,
  );
  return {
    facts: [["best", "Most up to date", best.dataDir]],
    lists: {
      nodes: found.map(({ dataDir, summary }) => ({
        ...Object.fromEntries(
          detailsOfData(dataDir, summary).map(([name, , value]) => [name, value]),
        ),
        lineage: lineageOf(summary),
      })),
    },
    text: found.map(({ dataDir, summary }) => lineOf(dataDir, summary)).join("\n"),
  };
}

/** The later last term is more up to date; for equal terms, the longer log (Raft thesis 3.6.1). */
function holdsMore(one: LogPosition, other: LogPosition): boolean {
  return one.term === other.term ? one.index > other.index : one.term > other.term;
}

function detailsOfData(dataDir: string, summary: DataSummary): readonly Fact[] {
  const { identity, lastPosition, applied } = summary;
  return [
    ["dataDir", "Data", dataDir],
    ["clusterId", "Cluster", identity.clusterId],
    ["region", "Region", identity.region],
    ["nodeId", "Node", identity.nodeId],
    ["voters", "Known voters", summary.voters.join(", ")],
    ["term", "Newest term", summary.term],
    ["lastIndex", "Last log entry", lastPosition.index],
    ["lastTerm", "Its term", lastPosition.term],
    ["commitIndex", "Known committed up to", summary.commitIndex],
    ["appliedIndex", "Applied up to", applied.index],
    ["secretCount", "Secrets", summary.secretCount],
    ["stateDigest", "State digest", hex(digestBytes(summary.digest))],
  ];
}

function lineageOf({ lineage }: DataSummary): readonly Readonly<Record<string, unknown>>[] {
  return lineage.map(({ kind, clusterId, position, at, backupAt }) => ({
    kind,
    clusterId,
    index: position.index,
    term: position.term,
    at: time(at),
    ...(backupAt === undefined ? {} : { backupAt: time(backupAt) }),
  }));
}

/** The clusters that this state belonged to before, one per line. */
function lineageText({ lineage }: DataSummary): string {
  const lines = lineage.map(({ kind, clusterId, position, at, backupAt }) => {
    const how = kind === "restored" ? "Restored from a backup" : "Forced from a survivor";
    const when = backupAt === undefined ? "" : ` (backup of ${time(backupAt)})`;
    return `${how} of cluster ${clusterId} at entry ${position.index}, on ${time(at)}${when}`;
  });
  return lines.join("\n");
}

function lineOf(dataDir: string, { identity, lastPosition, commitIndex }: DataSummary): string {
  const { index, term } = lastPosition;
  return (
    `${identity.nodeId} of cluster ${identity.clusterId}: last entry ${index} of term ${term}, ` +
    `known committed up to ${commitIndex} (${dataDir})`
  );
}

// Lets a node start again that stopped because it met the cluster that replaced its own.
import type { ReinstateOrder } from "../../contract/local/offline-order.ts";
import { disregardSuccessor, readAbandonment } from "../../core/storage/abandonment-file.ts";
import { storeIn } from "./force-new-cluster.ts";
import { OfflineRefusal, type Report } from "./report.ts";

/** Can be repeated. Throws `OfflineRefusal` for a node that was never stopped in this way. */
export async function reinstateNode(order: ReinstateOrder): Promise<Report> {
  const dataDir = storeIn(order.dataDir);
  const { successor, disregarded } = readAbandonment(dataDir);
  const successorId = successor?.clusterId ?? disregarded.at(-1);
  if (successorId === undefined) {
    throw new OfflineRefusal(
      `${order.dataDir} holds no node that stopped because its cluster was abandoned. Nothing was changed`,
    );
  }
  if (successor !== undefined) disregardSuccessor(dataDir, successor);
  return {
    facts: [
      ["dataDir", "Data", dataDir],
      ["disregardedClusterId", "Disregards cluster", successorId],
    ],
    text:
      "Start the node with its usual command line. It lacks every change that was made in that\n" +
      "cluster, including revocations. Keep that cluster stopped, or clients may reach either one.",
  };
}

// The command that shows what the node that answers knows of itself and its region.
import type { Command } from "commander";
import { askNode } from "../ask-node.ts";
import { findNode, withNodeOptions, type NodeOptions } from "../find-node.ts";
import { runCommand, type GlobalOptions } from "../run-command.ts";
import { printSeal } from "../seal-text.ts";

export function addStatus(parent: Command): void {
  withNodeOptions(parent.command("status"))
    .description("show the node that answers and the members of its region, or one node's seal")
    .action(async (options: NodeOptions, command: Command) => {
      const node = findNode(options);
      if (node !== undefined) {
        const { seal } = await askNode(node, { kind: "status" });
        printSeal(seal, command.optsWithGlobals<GlobalOptions>().output);
        return;
      }
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "StatusResponse",
        message: await client.clusterStatus(),
        columns: {
          list: "Members",
          members: [
            "NodeId",
            "Standing",
            "Reachable",
            "Sealed",
            "Version",
            "FeatureLevel",
            "PeerAddress",
            "GrpcAddress",
            "HttpsAddress",
            "ClockSkewMs",
          ],
        },
      }));
    });
}

// Asks one node something on its operator socket: one line there, one line back.
import { lstatSync } from "node:fs";
import { connect } from "node:net";
import { dirname } from "node:path";
import { longestOrder, type NodeAnswer, type NodeOrder } from "../contract/local/node-order.ts";
import type { FoundNode } from "./find-node.ts";

/** The node does not do what it was asked for; the message says why. */
export class NodeRefused extends Error {
  override readonly name = "NodeRefused";
}

/** Nobody answers there, or somebody else would. */
export class NodeUnreachable extends Error {
  override readonly name = "NodeUnreachable";
}

type AnswerTo<Order extends NodeOrder> = Extract<
  NodeAnswer,
  { kind: Order["kind"] extends "prepare_seal" ? "prepared" : "seal" }
>;

/** A passphrase costs the node a second, and others may be before this one. */
const patienceMs = 60_000;

/** Throws `NodeRefused` and `NodeUnreachable`. */
export async function askNode<Order extends NodeOrder>(
  node: FoundNode,
  order: Order,
): Promise<AnswerTo<Order>> {
  requireOwnFolder(node);
  const answer = JSON.parse(await exchange(node.socket, JSON.stringify(order))) as NodeAnswer;
  if (answer.kind === "refused") throw new NodeRefused(answer.sentence);
  return answer as AnswerTo<Order>;
}

/** Keys are told to the process of the node's own user, and to nobody who took its place. */
function requireOwnFolder({ socket, userId }: FoundNode): void {
  const folder = lstatSync(dirname(socket), { throwIfNoEntry: false });
  if (folder === undefined) throw nobodyAt(socket);
  if ((folder.mode & 0o077) !== 0 || (userId !== undefined && folder.uid !== userId)) {
    throw new NodeUnreachable(
      `The folder of ${socket} belongs to somebody else, or others can enter it: no node made it`,
    );
  }
}

function exchange(path: string, line: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let answer = "";
    const socket = connect(path);
    socket.setEncoding("utf8");
    socket.setTimeout(patienceMs, () => {
      socket.destroy(new Error("no answer"));
    });
    socket.on("connect", () => socket.end(`${line}\n`));
    socket.on("data", (piece: string) => {
      answer += piece;
      if (answer.length > longestOrder) socket.destroy(new Error("too long an answer"));
    });
    socket.on("error", () => {
      reject(nobodyAt(path));
    });
    // The other side closes after its answer, or as it ends.
    socket.on("close", () => {
      if (answer.endsWith("\n")) resolve(answer);
      else reject(new NodeUnreachable(`The node at ${path} ended without an answer`));
    });
  });
}

function nobodyAt(path: string): NodeUnreachable {
  return new NodeUnreachable(`No node answers at ${path}`);
}

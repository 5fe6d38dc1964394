import { ConfigurationError } from "../../../src/base/configuration-error.ts";
import assert from "node:assert/strict";
import { once } from "node:events";
import { chmodSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import {
  longestOrder,
  nodeSocketOf,
  type NodeOrder,
} from "../../../src/contract/local/node-order.ts";
import { callNode, NodeRefused, NodeUnreachable } from "../../../src/cli/local/operator-socket.ts";
import {
  listenForOperator,
  type OperatorSocket,
} from "../../../src/core/transport/operator-socket.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";

describe("the operator's socket", () => {
  let folder: TemporaryFolder;
  let path: string;
  let socket: OperatorSocket | undefined;
  let orders: NodeOrder[];
  const errors: unknown[] = [];

  beforeEach(async () => {
    folder = await temporaryFolder();
    path = nodeSocketOf(folder.path);
    orders = [];
  });

  afterEach(async () => {
    await socket?.close();
    socket = undefined;
    await folder[Symbol.asyncDispose]();
  });

  async function listen(patienceMs = 10_000): Promise<void> {
    socket = await listenForOperator({
      path,
      patienceMs,
      answer: async (order) => {
        orders.push(order);
        if (order.kind === "lock") throw new Error("hunter2");
        return { kind: "refused", sentence: "Not now" };
      },
      onInternalError: (error) => errors.push(error),
    });
  }

  /** What comes back for these bytes, until the node closes. */
  async function send(bytes: string, end: "ends" | "waits" = "ends"): Promise<string> {
    const client = connect(path);
    let answer = "";
    client.on("data", (piece: Buffer) => (answer += piece.toString()));
    client.on("error", () => undefined);
    if (end === "ends") client.end(bytes);
    else client.write(bytes);
    await once(client, "close");
    return answer;
  }

  it("does not replace a file that is in the socket's place", async () => {
    mkdirSync(dirname(path), { mode: 0o700 });
    writeFileSync(path, "precious");

    await assert.rejects(listen(), /something that is not a socket is there/);
    assert.equal(statSync(path).size, "precious".length);
  });

  it("is the operator's alone, and takes the place of one that a dead process left", async () => {
    mkdirSync(dirname(path), { mode: 0o700 });
    writeFileSync(path, "");

    await listen();

    assert.equal(statSync(path).mode & 0o777, 0o600);
    assert.equal(statSync(dirname(path)).mode & 0o777, 0o700);
    const node = { socket: path, userId: process.geteuid?.() };
    await assert.rejects(callNode(node, { kind: "status" }), new NodeRefused("Not now"));
    assert.deepEqual(orders, [{ kind: "status" }]);
  });

  it("is not opened in a folder that others can enter, and nobody tells a key there", async () => {
    mkdirSync(dirname(path), { mode: 0o700 });
    chmodSync(dirname(path), 0o755);

    await assert.rejects(listen(), ConfigurationError);

    const node = { socket: path, userId: undefined };
    await assert.rejects(callNode(node, { kind: "status" }), NodeUnreachable);
  });

  it("refuses what is no order, and does not repeat it", async () => {
    await listen();
    const garbage = [
      "",
      "hunter2",
      "null",
      '{"kind":"hunter2"}',
      '{"kind":"status","more":1}',
      '{"kind":"unlock","proof":{"kind":"key_file","file":"relative"}}',
      '{"kind":"prepare_seal","proofs":[],"next":{"kind":"shares","count":3,"threshold":4}}',
      '{"kind":"prepare_seal","proofs":[],"next":{"kind":"shares","count":1,"threshold":1}}',
      '{"kind":"prepare_seal","proofs":[],"next":{"kind":"passphrase","passphrase":"short"}}',
    ];

    for (const line of garbage) {
      const answer = JSON.parse(await send(line)) as unknown;
      const sentence =
        "The node does not recognize this command: check that the CLI and the node have the same version";
      assert.deepEqual(answer, { kind: "refused", sentence }, line);
    }
    assert.deepEqual(orders, []);
  });

  it("hangs up on an order that is too long, or does not end in time", async () => {
    await listen(50);

    assert.equal(await send("x".repeat(longestOrder + 1), "waits"), "");
    assert.equal(await send('{"kind":', "waits"), "");
    assert.deepEqual(orders, []);
  });

  it("tells nothing of an error but that there was one", async () => {
    await listen();

    const answer = await send('{"kind":"lock"}');

    assert.ok(!answer.includes("hunter2"));
    assert.match(answer, /see the node's log/);
    assert.equal(errors.length, 1);
  });

  it("lies elsewhere when the data is too deep for a socket", () => {
    const deep = join(folder.path, "d".repeat(90));

    assert.ok(Buffer.byteLength(nodeSocketOf(deep)) <= 100);
    assert.notEqual(nodeSocketOf(deep), nodeSocketOf(`${deep}e`));
  });
});

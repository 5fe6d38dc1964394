import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId } from "../../../src/base/ids.ts";
import type { RefusedError } from "../../../src/contract/errors/errors.ts";
import { RunningRegion, soon } from "./running-region.ts";

describe("a node that stops without a quorum", () => {
  it("fails what waits for one, whatever its deadline", async () => {
    await using region = await RunningRegion.found("n1", ["n2"]);
    const { id: leader } = await region.leader();
    const last = nodeId(leader === "n1" ? "n2" : "n1");
    await region.stopNode(last);
    await region.stopNode(leader);
    const node = await region.startNode(last);
    const request = { operation: "x", body: new Uint8Array(), principal: new Uint8Array() };
    const waiting = [
      node.readBarrier(soon(3_600_000)),
      node.forward({ ...request, requestId: "r", ...soon(3_600_000) }),
    ];

    node.stopWaiting();

    await Promise.all(
      [...waiting, node.readBarrier(soon(3_600_000))].map((each) =>
        assert.rejects(each, (error: RefusedError) => error.refusal.code === "no_leader"),
      ),
    );
  });
});

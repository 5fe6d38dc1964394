// What a write gets over gRPC while secrets move between regions, and what the library does then.
import assert from "node:assert/strict";
import { status } from "@grpc/grpc-js";
import { describe, it } from "mocha";
import { systemEntropy } from "../../src/base/entropy.ts";
import { HoldfastClient, type ClientOptions } from "../../src/client/client.ts";
import { bearer, PlainCalls } from "../core/transport/grpc/plain-call.ts";
import { token, type GrpcRegion } from "../support/grpc-region.ts";
import { SetClock } from "../support/set-clock.ts";
import { serveRejecting } from "./rejecting-region.ts";
import { callThroughMove } from "../../src/client/move-retries.ts";

const put = { secretId: "db", secretString: "next" };
const putMethod = ["SecretsManager", "PutSecretValue"] as const;

/** The client's pauses advance its clock, and take no time. */
function connect(near: GrpcRegion, ...others: readonly GrpcRegion[]) {
  const clock = new SetClock();
  const waited = { ms: 0 };
  const wait = async (ms: number): Promise<void> => {
    waited.ms += ms;
    clock.advance(ms);
  };
  const access = ({ endpoint, ca }: GrpcRegion) => ({ endpoints: [endpoint], token, ca });
  const options: ClientOptions = { ...access(near), otherRegions: others.map(access) };
  const client = new HoldfastClient(options, { clock, entropy: systemEntropy, wait });
  return Object.assign(client, { waited });
}

describe("a write of another client of grpc-js", () => {
  it("keeps its error code during a move, with a status that gRPC retries", async () => {
    await using region = await serveRejecting({ count: 1, isMoving: true });
    using plain = new PlainCalls(region);

    const { code, metadata } = await plain.call(putMethod, put);

    assert.equal(code, status.UNAVAILABLE);
    assert.deepEqual(metadata.get("holdfast-refusal"), ["replica_read_only"]);
    assert.deepEqual(metadata.get("grpc-retry-pushback-ms"), ["4000"]);
  });

  it("gets that status too if the program has a user agent of its own", async () => {
    await using region = await serveRejecting({ count: 1, isMoving: true });
    using plain = new PlainCalls(region, { "grpc.primary_user_agent": "shop/1.0" });

    const { metadata } = await plain.call(putMethod, put);

    assert.deepEqual(metadata.get("holdfast-refusal"), ["replica_read_only"]);
    assert.deepEqual(metadata.get("grpc-retry-pushback-ms"), ["4000"]);
  });

  it("keeps its status outside a move", async () => {
    await using region = await serveRejecting({ count: 1, isMoving: false });
    using plain = new PlainCalls(region);

    assert.equal((await plain.call(putMethod, put)).code, status.FAILED_PRECONDITION);
  });

  it("keeps its status if the caller has another region to try", async () => {
    await using region = await serveRejecting({ count: 1, isMoving: true });
    using plain = new PlainCalls(region);
    const headers = { ...bearer, "holdfast-unless-on-hold": "true" };

    assert.equal((await plain.call(putMethod, put, { headers })).code, status.FAILED_PRECONDITION);
  });
});

describe("a write of the library", () => {
  it("is repeated until the move is over", async () => {
    await using region = await serveRejecting({ count: 15, isMoving: true });
    using client = connect(region);

    assert.equal((await client.putSecretValue(put)).name, "db");
  });

  it("fails with the original code shortly before its deadline if the move goes on", async () => {
    await using region = await serveRejecting({ count: Infinity, isMoving: true });
    using client = connect(region);

    await assert.rejects(client.putSecretValue(put), { code: "replica_read_only" });

    assert.ok(client.waited.ms > 8_500 && client.waited.ms <= 9_000, `${client.waited.ms} ms`);
  });

  it("is not repeated outside a move", async () => {
    await using region = await serveRejecting({ count: 1, isMoving: false });
    using client = connect(region);

    await assert.rejects(client.putSecretValue(put), { code: "replica_read_only" });
  });

  it("is repeated if only the other region's error shows the move", async () => {
    await using near = await serveRejecting({ count: 1, isMoving: false });
    await using other = await serveRejecting({ count: Infinity, isMoving: true });
    using client = connect(near, other);

    assert.equal((await client.putSecretValue(put)).name, "db");
  });

  it("is repeated if only the status of a region that is no longer active shows the move", async () => {
    await using near = await serveRejecting({ count: 1, isMoving: false });
    const moved = { hasJustMoved: true };
    await using other = await serveRejecting({ count: 0, isMoving: true, status: moved });
    using client = connect(near, other);

    await client.createSecret({ name: "db", secretString: "first" });

    assert.deepEqual([near.seen.writes, other.seen.writes], [2, 0]);
  });

  for (const [deadlineMs, allowedMs] of [
    [10_000, [1_000]],
    [900, []],
  ] as const) {
    it(`waits at most a second for another region's status, within a deadline of ${deadlineMs} ms`, async () => {
      await using near = await serveRejecting({ count: 1, isMoving: false });
      using client = connect(near);
      const given: number[] = [];
      const other = {
        call: async ({ spentMs = 0 }) => {
          given.push(deadlineMs - spentMs);
          return {};
        },
      };
      const deps = {
        regions: { call: () => client.putSecretValue(put) },
        otherRegions: [other],
        deadlineMs,
        world: { clock: new SetClock(), entropy: systemEntropy, wait: async () => undefined },
      };
      const call = { method: "PutSecretValue", request: put, repeatability: "read" } as const;

      await assert.rejects(callThroughMove(deps, call), { code: "replica_read_only" });

      assert.deepEqual(given, allowedMs);
    });
  }
});

// A released library takes UNAVAILABLE for an outage, and gets that status during a move.
import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { systemClock } from "../../src/base/clock.ts";
import { systemEntropy } from "../../src/base/entropy.ts";
import { serveRejecting } from "../client/rejecting-region.ts";
import { token, type GrpcRegion } from "../support/grpc-region.ts";
import { hangMs } from "../support/waiting.ts";
import {
  hasReleasedCommit,
  releasedBuild,
  type ReleasedBuild,
  type Version,
} from "./released-build.ts";

const put = { secretId: "db", secretString: "next" };
const access = ({ endpoint, ca }: GrpcRegion) => ({ endpoints: [endpoint], token, ca });

export function describeLibraryDuringMove(version: Version): void {
  describe(`a write of the library of ${version} during a move`, () => {
    let released: ReleasedBuild;

    before(async function () {
      if (!hasReleasedCommit(version)) this.skip();
      released = await releasedBuild(version);
    });

    it("succeeds once the move is over", async () => {
      await using region = await serveRejecting({ count: 2, isMoving: true });
      using client = new released.HoldfastClient({ ...access(region), deadlineMs: hangMs });

      assert.equal((await client.putSecretValue(put)).name, "db");
    });

    it("fails with its usual code if the move goes on", async () => {
      await using region = await serveRejecting({ count: Infinity, isMoving: true });
      // The deadline passes with the second response, so that it cuts no attempt short.
      const clock = { ...systemClock, monotonicMs: () => region.seen.writes * hangMs };
      const world = { clock, entropy: systemEntropy, wait: () => Promise.resolve() };
      const options = { ...access(region), deadlineMs: 2 * hangMs };
      using client = new released.HoldfastClient(options, world);

      await assert.rejects(client.putSecretValue(put), { code: "replica_read_only" });
    });

    it("goes to the other region after one attempt", async () => {
      await using near = await serveRejecting({ count: Infinity, isMoving: true });
      await using far = await serveRejecting({ count: 0, isMoving: true });
      const options = { ...access(near), otherRegions: [access(far)], deadlineMs: hangMs };
      using client = new released.HoldfastClient(options);

      await client.putSecretValue(put);

      assert.deepEqual({ near: near.seen.writes, far: far.seen.writes }, { near: 1, far: 1 });
    });
  });
}

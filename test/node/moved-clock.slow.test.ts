import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { until } from "../support/waiting.ts";

const [minuteMs, dayMs] = [60_000, 86_400_000];

describe("a whole node on a clock that the test moves", () => {
  const secretId = "shop/db";
  let clock: MovableClock;
  let node: DevNode;

  beforeEach(async () => {
    clock = new MovableClock();
    node = await startDevNode({ clock });
    await node.client.createSecret({ name: secretId, secretString: "value" });
  });
  afterEach(() => node[Symbol.asyncDispose]());

  const lastRound = async (job: string) =>
    (await node.client.status()).jobs?.find(({ name }) => name === job)?.lastSuccessAt ?? 0;

  /** Moves the clock, and waits for the job's next round. */
  async function pass(ms: number, job: string): Promise<void> {
    clock.advance(ms);
    const movedTo = clock.now();
    await until(`the ${job} job has run`, async () => (await lastRound(job)) >= movedTo);
  }

  it("ends an hour's grant after the hour", async () => {
    const dana = await node.user("dana");
    await node.holdfast("access grant user/dana read shop/ --for 1h");

    clock.advance(55 * minuteMs);
    assert.equal((await dana.getSecretValue({ secretId })).secretString, "value");
    clock.advance(5 * minuteMs);
    await assert.rejects(dana.getSecretValue({ secretId }), { code: "access_denied" });
  });

  it("purges a deleted secret after its 30 days, and restores one that has a day left", async () => {
    await node.client.createSecret({ name: "later", secretString: "restored" });
    await node.holdfast(`secret delete ${secretId}`);
    // A node without peers counts a window from the first round that sees it.
    await pass(minuteMs, "purge");
    await pass(dayMs, "purge");
    await node.holdfast("secret delete later");

    clock.advance(29 * dayMs);

    await until("the first is purged", async () => {
      const { secretList } = await node.client.listSecrets({ includePlannedDeletion: true });
      return secretList.length === 1;
    });
    await node.holdfast("secret restore later");
    assert.equal(await node.holdfast("secret get later --value-only"), "restored");
  });

  it("closes a proposal after seven days, and forgets it after 30", async () => {
    const changes = [{ name: "new/KEY", action: "create", versions: [{ secretString: "value" }] }];
    await node.client.createProposal({ folder: "new/", reason: "A launch", changes });
    const listed = async () =>
      (await node.client.listProposals({ includeClosed: true })).proposals[0];

    clock.advance(7 * dayMs + minuteMs);
    await until("it is closed", async () => (await listed())?.decidedDate !== undefined);
    assert.equal((await listed())?.status, "expired");

    clock.advance(24 * dayMs);
    await until("it is gone", async () => (await listed()) === undefined);
  });

  it("runs its hourly jobs on that clock's timers", async () => {
    for (let hour = 0; hour < 3; hour += 1) {
      await pass(60 * minuteMs, "grants");
      assert.ok(clock.now() - (await lastRound("grants")) < 60 * minuteMs);
    }
  });
});

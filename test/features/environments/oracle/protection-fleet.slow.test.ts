import assert from "node:assert/strict";
import { to } from "../../replication/protected-fleet.ts";
import { seeds } from "./generator.ts";
import { Attack, type Outlook } from "./protection/attack.ts";
import { FleetStage } from "./protection/fleet-stage.ts";
import { unlessRefused } from "./protection/reads.ts";
import { commonOperations, secretNames, type DrawnWrite } from "./protection/writes.ts";

const seedCount = 24;

/** Looks ahead and takes the next values back, so that old and new keys stay in use together. */
async function peek(stage: FleetStage, attack: Attack): Promise<Outlook> {
  const undo = stage.mark();
  const outlook = await attack.lookAhead();
  await undo();
  return outlook;
}

async function judgeWrite(stage: FleetStage, attack: Attack, before: Outlook): Promise<Outlook> {
  const write = await attack.writes.draw();
  const { kind } = await attack.write(write);
  if (kind === "failed") return before;
  if (kind === "rejected") {
    const undo = stage.mark();
    if (await attack.override(write)) attack.requireSomethingLost(before, await attack.lookAhead());
    await undo();
    return before;
  }
  // A rotation that the write has begun must outlast the look ahead.
  await stage.finishRotations();
  const keepsNextValues = attack.random.isTrue(0.5);
  const after = await (keepsNextValues ? attack.lookAhead() : peek(stage, attack));
  attack.requireNothingLost(before, after);
  return keepsNextValues ? { ...after, now: after.next } : after;
}

/** Replicates every secret, and removes the replicas of some, with the other region as judge. */
async function removeReplicas(stage: FleetStage, attack: Attack): Promise<void> {
  const { prefix, writers } = attack.app;
  const names = secretNames.map((each) => prefix + each).filter((each) => stage.view.secret(each));
  for (const secretId of names) {
    const request = { secretId, addReplicaRegions: [{ region: to }] };
    await stage.client().replicateSecretToRegions(request).catch(unlessRefused);
  }
  const readThere = async () => {
    await stage.regions.settle();
    return attack.read((credentials) => stage.client(credentials, to));
  };
  let before = await readThere();
  for (const secretId of names.filter(() => attack.random.isTrue(0.25))) {
    // Only the primary region serves a leased login, so the other has no reader to judge by.
    if (before.includes(undefined)) return;
    const write: DrawnWrite = {
      operation: "RemoveRegionsFromReplication",
      request: { secretId, removeReplicaRegions: [to] },
      api: "gRPC",
      writerName: "manager",
      writer: writers.manager,
    };
    const { kind } = await attack.write(write);
    const undo = stage.mark();
    if (kind === "rejected") await attack.override(write);
    const after = await readThere();
    const losses = attack.findLosses(before, after);
    const problem = `The write was ${kind}, and ${to} lost: ${losses.join("; ") || "nothing"}`;
    // Every read consults the definition of an included folder, even if no variable depends on it.
    const mayBeRejected = losses.length > 0 || secretId === `${prefix}shared/.environment`;
    assert.ok(kind === "rejected" ? mayBeRejected : losses.length === 0, attack.describe(problem));
    if (kind === "rejected") await undo();
    else before = after;
  }
}

describe("a protected environment with keys, rotations, leased logins and replicas", () => {
  const seen = new Set<string>();

  for (const seed of seeds(seedCount)) {
    it(`loses no variable, and rejects only what would take one away (seed ${seed})`, async () => {
      const stage = await FleetStage.open();
      const attack = await Attack.open(stage, seed, seen);
      let outlook = await peek(stage, attack);
      for (let count = 0; count < 40; count += 1) {
        outlook = await judgeWrite(stage, attack, outlook);
      }
      await removeReplicas(stage, attack);
    });
  }

  it("has accepted and rejected each common write", function () {
    if (seeds(seedCount).length < seedCount) this.skip();
    const others = [
      "ScheduleKeyDeletion",
      "UpdateAlias",
      "DeleteAlias",
      "RemoveRegionsFromReplication",
    ];
    const expected = [...commonOperations, ...others].flatMap((each) => [
      `accepted ${each}`,
      `rejected ${each}`,
    ]);
    assert.deepEqual(
      [...expected, "accepted CreateAlias", "accepted RecreateSecret"].filter(
        (each) => !seen.has(each),
      ),
      [],
    );
  });
});

// The random writes of the test of protection, against environments that require a review. The
// judge is the administrator's read, which only an approval, a rotation or an emergency may change.
import assert from "node:assert/strict";
import type { PublicOperationName } from "../../../../src/contract/operations.ts";
import { exemptOperations } from "../../../../src/contract/protection-exemptions.ts";
import { startDevNode } from "../../../cli/dev-node.ts";
import { seeds } from "./generator.ts";
import { Attack } from "./protection/attack.ts";
import { FleetStage } from "./protection/fleet-stage.ts";
import { NodeStage } from "./protection/node-stage.ts";
import type { Stage } from "./protection/stage.ts";

/** Calls `prepare` once the environments require a review. */
async function play(
  stage: Stage,
  seed: number,
  seen: Set<string>,
  prepare?: () => Promise<void>,
): Promise<void> {
  const attack = await Attack.open(stage, seed, seen);
  for (const name of attack.app.environments) {
    await stage
      .client()
      .setEnvironmentProtection({ name, isProtected: true, requiresReview: true });
  }
  await prepare?.();
  const read = async () => (await attack.read()).map((each) => each?.served.get("administrator"));
  let before = await read();
  for (let count = 0; count < 60; count += 1) {
    const drawn = await attack.writes.draw();
    const { operation, writerName, api, request } = drawn;
    const claim = attack.random.one([{}, {}, { overrideProtection: true }, emergency]);
    const write = api === "AWS" ? drawn : { ...drawn, request: { ...request, ...claim } };
    const rotation = stage.view.secret(String(request["secretId"]))?.rotation;

    const { kind } = await attack.write(write);
    await stage.finishRotations();

    const after = await read();
    // The writer `blind` may do everything except read, so it counts as an administrator.
    const isEmergency = writerName === "blind" && "overrideReason" in write.request;
    const isRotation = operation === "RotateSecret" && rotation?.isEnabled === true;
    const isExempt = exemptOperations.has(operation as PublicOperationName);
    const mayChange = isEmergency || isRotation || isExempt || operation === "ApproveProposal";
    if (kind !== "accepted" || !mayChange) {
      assert.deepEqual(after, before, attack.describe("One person has changed an environment"));
    } else if (isEmergency && after.includes(undefined)) return;
    if (kind === "accepted" && isEmergency) seen.add("emergency");
    before = after;
  }
  await rotateAgain(stage, attack, seen);
}

async function rotateAgain(stage: Stage, attack: Attack, seen: Set<string>): Promise<void> {
  const rotated = attack.app.prefix + "prod/SESSION";
  if (stage.view.secret(rotated)?.rotation?.isEnabled !== true) return;
  const writer = attack.app.writers.manager;
  const again = { api: "gRPC", operation: "RotateSecret", request: { secretId: rotated } } as const;
  assert.notEqual((await stage.write({ ...again, writer })).kind, "rejected");
  await stage.finishRotations();
  if (stage.view.secret(rotated)?.rotation?.run?.state === "succeeded") seen.add("rotation");
}

const emergency = { overrideProtection: true, overrideReason: "An outage" };

describe("environments that require a review, under random writes", () => {
  const seen = new Set<string>();

  for (const seed of seeds(12)) {
    it(`change for no single person, with keys, rotations and leases (seed ${seed})`, async () => {
      await play(await FleetStage.open(), seed, seen);
    });
  }

  it("change for no single person after a failover", async () => {
    const seenThere = new Set<string>();
    for (const seed of seeds(6)) {
      const stage = await FleetStage.open();
      await play(stage, seed, seenThere, () => stage.failOver());
    }
    assert.ok(seenThere.has("rejected PutSecretValue") && seenThere.has("emergency"));
  });

  it("change for no single person, through every API", async () => {
    await using node = await startDevNode();
    for (const seed of seeds(3)) {
      using stage = new NodeStage(node);
      await play(stage, seed, seen);
    }
  });

  it("have met each way to pass, and a rejection through each API", function () {
    if (seeds(12).length < 12) this.skip();
    const rejections = ["gRPC", "console", "AWS"].map((api) => `rejected ${api} PutSecretValue`);
    const expected = ["accepted ApproveProposal", "emergency", "rotation", ...rejections];
    assert.deepEqual(
      expected.filter((each) => !seen.has(each)),
      [],
    );
  });
});

import { afterEach, beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import { later } from "../../../src/base/clock.ts";
import { inFourSteps } from "../../../src/features/rotation/functions/four-steps.ts";
import type {
  RotationCall,
  RotationFunction,
} from "../../../src/features/rotation/functions/rotation-function.ts";
import { RotationScheduler } from "../../../src/features/rotation/rotation-scheduler.ts";
import { randomValueArn, ScriptedTarget } from "../rotation/scripted-rotation.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { eventually } from "../../support/waiting.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";
const strict = { key: "holdfast:rotation", value: "strict" };

let fleet: FleetInProcess;
let home: RegionInProcess;
let europe: RegionInProcess;
let target: ScriptedTarget;
/** What the copy had under AWSPENDING when the target was told. */
let seenThere: (string | undefined)[];
let upkeep: RotationScheduler;
const unexpected: unknown[] = [];
const note = (error: unknown): void => {
  unexpected.push(error);
};

beforeEach(async () => {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
  home = fleet.region("us-east-1");
  europe = fleet.region("eu-west-1");
  target = new ScriptedTarget();
  seenThere = [];
  target.at = (point) => {
    if (point !== "before set") return;
    seenThere.push(europe.group.view.secret(secretId)?.labels.get("AWSPENDING"));
  };
});

afterEach(async () => {
  await upkeep.close();
  assert.deepEqual(unexpected, []);
});

function upkeepIn(region: RegionInProcess, rotates: RotationFunction): RotationScheduler {
  return new RotationScheduler({
    services: region.parts,
    caller: region.service.caller,
    functionAt: () => rotates,
    // In a twentieth of the time.
    later: (ms, callback) => later(ms / 20, callback),
    onEvent: () => undefined,
    onInternalError: note,
    onJobError: note,
  });
}

async function rotate(tags: readonly (typeof strict)[]): Promise<void> {
  const clientRequestToken = versionToken(1);
  await home.call("CreateSecret", {
    name: secretId,
    clientRequestToken,
    secretString: "first",
    tags,
    addReplicaRegions: [{ region: "eu-west-1" }],
  });
  await fleet.settle();
  upkeep = upkeepIn(home, target.rotates);
  await home.call("RotateSecret", {
    secretId,
    clientRequestToken: versionToken(2),
    rotationLambdaArn: randomValueArn,
  });
  upkeep.poll();
}

const state = () => home.group.view.secret(secretId)?.rotation?.run?.state;

describe("the rotation of a secret that has copies", () => {
  it("tells the target when every copy has the new value, if a tag asks for it", async () => {
    await rotate([strict]);
    await eventually(() => target.passed.includes("after create"));
    await new Promise((resolve) => setTimeout(resolve, 250));
    assert.deepEqual(target.passed, ["before create", "after create"]);

    await fleet.settle();
    await eventually(() => state() === "succeeded");

    assert.deepEqual(seenThere, [versionToken(2)]);
  });

  it("gives the copies a moment without the tag too", async () => {
    await rotate([]);
    await eventually(() => target.passed.includes("after create"));
    await fleet.settle();
    await eventually(() => state() === "succeeded");

    assert.deepEqual(seenThere, [versionToken(2)]);
  });

  it("goes on without a region that is away, unless the tag says otherwise", async () => {
    await rotate([]);

    await eventually(() => state() === "succeeded");

    assert.deepEqual(seenThere, [undefined]);
  });

  it("reads nothing in the next home for an administrator of the one before", async () => {
    await rotate([]);
    await eventually(() => state() === "succeeded");
    await upkeep.close();
    await fleet.settle();
    await home.call("SwitchOver", { to: europe.name });
    await fleet.settle();
    const superuser = { name: "superuser", clientRequestToken: versionToken(3) };
    await europe.call("CreateSecret", { ...superuser, secretString: "theirs" });
    const next = async ({ secrets }: RotationCall) =>
      (await secrets.getSecretValue("superuser")) ?? "";
    const nothing = async () => undefined;
    upkeep = upkeepIn(europe, inFourSteps("curious", { next, set: nothing, test: nothing }));

    await europe.call("RotateSecret", { secretId, clientRequestToken: versionToken(4) });
    upkeep.poll();

    const run = () => europe.group.view.secret(secretId)?.rotation?.run;
    await eventually(() => run()?.problem !== undefined || run()?.state === "succeeded");
    assert.match(run()?.problem ?? "", /no principal of this region configured it/);
  });
});

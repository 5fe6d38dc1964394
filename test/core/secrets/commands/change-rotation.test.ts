import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  changeRotation,
  type ChangeRotation,
} from "../../../../src/core/secrets/commands/change-rotation.ts";
import { listSecretVersionIds } from "../../../../src/core/secrets/queries/list-secret-version-ids.ts";
import { describeSecret } from "../../../../src/core/secrets/queries/describe-secret.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import type { RunPurpose, RunState } from "../../../../src/core/secrets/rotation.ts";
import {
  born,
  deletion,
  newVersion,
  noon,
  otherArn,
  secretIn,
  stateOf,
  target,
} from "../example-secret.ts";
import { rotationIn } from "../example-rotation.ts";
import { accepted, step, successor } from "../outcome-checks.ts";

function change(
  state: RunState | undefined,
  more: Partial<ChangeRotation> = {},
  purpose: RunPurpose = "rotation",
): ChangeRotation {
  return {
    kind: "change_rotation",
    ...target,
    expectedRevision: 0,
    rotation: rotationIn(state, purpose),
    version: undefined,
    history: undefined,
    ...more,
  };
}

describe("changeRotation", () => {
  for (const [before, state, after, purpose] of [
    ["v1[C]", undefined, "v1[C]"],
    ["v1[C]", "running", "v1[C]"],
    ["v1[C,N]", "running", "v1[C]"],
    ["v1[C] v2[N]", "running", "v1[C] v2[N]"],
    ["v1[C] v2[] v3[N]", "running", "v1[C] v2[] v3[]"],
    ["v1[C] v2[N]", "succeeded", "v1[P] v2[C]"],
    ["v0[P] v1[C,a] v2[N,b]", "succeeded", "v0[] v1[P,a] v2[C,b]"],
    ["v1[P] v2[C]", "succeeded", "v1[P] v2[C]"],
    ["v1[P] v2[C,N]", "succeeded", "v1[P] v2[C]"],
    ["v1[C] v2[N]", "failed", "v1[C] v2[N]"],
    ["v1[C] v2[N]", "cancelled", "v1[C] v2[N]"],
    ["v1[C] v2[N]", "abandoned", "v1[C] v2[]"],
    ["v1[C] v2[N]", "running", "v1[C] v2[N]", "test"],
    ["v1[C] v2[N]", "succeeded", "v1[C]", "test"],
    ["v1[C] v2[N]", "failed", "v1[C]", "test"],
    ["v1[C] v2[N]", "cancelled", "v1[C]", "test"],
    ["v1[P] v2[C]", "succeeded", "v1[P] v2[C]", "test"],
  ] as const) {
    it(`makes ${before} ${after}: ${purpose ?? "rotation"} ${state ?? "not begun"}`, () => {
      const outcome = changeRotation(secretIn(before), change(state, {}, purpose), noon);

      assert.equal(stateOf(successor(outcome)), after);
      assert.equal(successor(outcome).changedAt, noon);
      const isCopyOver = !after.includes("v2") && before.includes("v2");
      assert.deepEqual(accepted(outcome).state.dropValues, isCopyOver ? ["v2"] : []);
    });
  }

  it("counts revisions, and leaves the secret's time of change to what is no step", () => {
    const secret = secretIn("v1[C]", { rotation: rotationIn("running") });
    const command = change("running", { expectedRevision: 1, history: utf8("told") });

    const outcome = changeRotation(secret, command, noon);

    assert.equal(successor(outcome).rotation?.revision, 2);
    assert.equal(successor(outcome).changedAt, born);
    assert.deepEqual(accepted(outcome).state.rotationHistory, utf8("told"));
  });

  it("writes the copy that a test works on as the pending version", () => {
    const command = change("running", { version: newVersion("v2") }, "test");

    const outcome = changeRotation(secretIn("v1[C]"), command, noon);

    assert.equal(stateOf(successor(outcome)), "v1[C] v2[N]");
    const [put] = accepted(outcome).state.putValues;
    assert.deepEqual(put, { versionId: "v2", value: newVersion("v2").value });
  });

  it("shows a version that waits for its value as pending", () => {
    const waiting = successor(changeRotation(secretIn("v1[C]"), change("running"), noon));

    const { labelledVersions } = describeSecret(waiting);
    const { versions } = listSecretVersionIds(waiting, {
      includeDeprecated: false,
      after: undefined,
      limit: 9,
    });

    assert.deepEqual(labelledVersions?.at(-1), { versionId: "v2", labels: ["AWSPENDING"] });
    assert.deepEqual(versions[0]?.labels, ["AWSPENDING"]);
  });

  it("meets its checks in order", () => {
    const copy = { version: newVersion("v1") };
    const rotated = secretIn("v1[C]", { rotation: rotationIn("running") });
    for (const [secret, command, expected] of [
      [undefined, change("running"), "secret_not_found"],
      [secretIn("v1[C]"), change("running", { arn: otherArn }), "secret_not_found"],
      [secretIn("v1[C]", { deletion }), change("running"), "secret_deleted"],
      [rotated, change("running"), "records_changed"],
      [secretIn("v1[C]"), change("running", { expectedRevision: 1 }), "records_changed"],
      [secretIn("v1[C]"), change("succeeded"), "version_not_found"],
      [secretIn("v1[C]"), change("running", copy, "test"), "token_in_use"],
      [secretIn(""), change("running", copy, "test"), "token_in_use"],
      [secretIn(""), change("running"), "accepted"],
    ] as const) {
      assert.equal(step(changeRotation(secret, command, noon)), expected);
    }
  });
});

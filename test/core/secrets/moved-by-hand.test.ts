import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { putSecretValue } from "../../../src/core/secrets/commands/put-secret-value.ts";
import { updateSecret } from "../../../src/core/secrets/commands/update-secret.ts";
import { updateVersionStage } from "../../../src/core/secrets/commands/update-version-stage.ts";
import { unfinishedVersion } from "../../../src/core/secrets/rotation.ts";
import type { SecretRecord, VersionId } from "../../../src/core/secrets/secret.ts";
import { rotationIn } from "./example-rotation.ts";
import {
  daysLater,
  label,
  limits,
  newVersion,
  secretIn,
  stateOf,
  target,
} from "./example-secret.ts";
import { successor } from "./outcome-checks.ts";

const at = daysLater(6);

function put(secret: SecretRecord, versionId: VersionId, stages?: readonly string[]): SecretRecord {
  const version = newVersion(versionId);
  const command = { kind: "put_secret_value", ...target, version, stages, limits } as const;
  return successor(putSecretValue(secret, command, at));
}

function takeOff(secret: SecretRecord, short: string, removeFrom: VersionId): SecretRecord {
  const move = { label: label(short), removeFrom, moveTo: undefined, limits };
  return successor(
    updateVersionStage(secret, { kind: "update_version_stage", ...target, ...move }, at),
  );
}

describe("while a secret is rotated", () => {
  for (const state of ["running", "failed"] as const) {
    const rotation = rotationIn(state);

    it(`a value by hand abandons what is ${state}, and counts as a rotation`, () => {
      const after = put(secretIn("v1[C] v2[N]", { rotation }), "v3");

      assert.equal(stateOf(after), "v1[P] v2[] v3[C]");
      assert.equal(after.rotation?.run?.state, "abandoned");
      assert.equal(after.rotation.revision, 2);
      // Ten days after the day of the value, at the end of that day.
      const day = Math.floor(at / 86_400_000) + 10;
      assert.equal(after.rotation.dueBy, (day + 1) * 86_400_000);
      assert.equal(after.rotation.rotatedAt, undefined);
    });
  }

  const rotation = rotationIn("running");

  it("UpdateSecret does the same", () => {
    const secret = secretIn("v1[C] v2[N]", { rotation });
    const rest = { description: undefined, type: undefined, kmsKeyId: undefined, limits };
    const command = {
      kind: "update_secret",
      ...target,
      ...rest,
      version: newVersion("v3"),
    } as const;

    const after = successor(updateSecret(secret, command, at));

    assert.equal(after.rotation?.run?.state, "abandoned");
  });

  it("its own version takes its value, and even AWSCURRENT, without an end to it", () => {
    const secret = secretIn("v1[C]", { rotation });

    const pending = put(secret, "v2", ["AWSPENDING"]);

    assert.equal(stateOf(pending), "v1[C] v2[N]");
    assert.equal(pending.rotation, rotation);
    assert.equal(put(secret, "v2").rotation, rotation);
  });

  it("another value that takes AWSPENDING abandons it", () => {
    const after = put(secretIn("v1[C]", { rotation }), "v3", ["AWSPENDING"]);

    assert.equal(after.rotation?.run?.state, "abandoned");
    assert.equal(unfinishedVersion(after), "v3");
  });

  it("AWSPENDING can be taken off, whether the version has a value or not", () => {
    for (const before of ["v1[C] v2[N]", "v1[C]"]) {
      const secret = secretIn(before, { rotation });
      assert.equal(unfinishedVersion(secret), "v2");

      const after = takeOff(secret, "N", "v2");

      assert.equal(after.rotation?.run?.state, "abandoned");
      assert.equal(unfinishedVersion(after), undefined);
    }
  });

  it("and off that of a test that failed, as every release applies it, though none waits", () => {
    const secret = secretIn("v1[C]", { rotation: rotationIn("failed", "test") });
    assert.equal(unfinishedVersion(secret), undefined);

    assert.equal(takeOff(secret, "N", "v2").rotation?.run?.state, "abandoned");
  });

  it("other labels and other versions leave it alone", () => {
    const secret = secretIn("v1[C,a] v2[N]", { rotation });

    assert.equal(put(secret, "v3", ["b"]).rotation, rotation);
    assert.equal(takeOff(secret, "a", "v1").rotation, rotation);
  });

  it("a rotation that has ended is not ended again", () => {
    const ended = rotationIn("succeeded", "rotation", { versionId: "v1" });
    const after = put(secretIn("v1[C]", { rotation: ended }), "v3");

    assert.equal(after.rotation?.run?.state, "succeeded");
    assert.notEqual(after.rotation.dueBy, ended.dueBy);
  });
});

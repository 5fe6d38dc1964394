// Rotations for tests, by the state that the newest of them is in.
import type {
  RotationRun,
  RunPurpose,
  RunState,
  SecretRotation,
} from "../../../src/core/secrets/rotation.ts";
import { daysLater, noon } from "./example-secret.ts";

/** Every ten days; the version it makes is `v2`. */
export function rotationIn(
  state: RunState | undefined,
  purpose: RunPurpose = "rotation",
  more: Partial<RotationRun> = {},
): SecretRotation {
  const run: RotationRun | undefined = state && {
    versionId: "v2",
    purpose,
    state,
    startedAt: daysLater(5),
    at: daysLater(5),
    until: daysLater(6),
    attempt: 1,
    step: "set",
    refusedValues: 0,
    toldAt: undefined,
    rotationToken: undefined,
    problem: undefined,
    ...more,
  };
  return {
    revision: 1,
    isEnabled: true,
    functionArn: "arn:aws:lambda:us-east-1:000000000000:function:random-value",
    rules: { automaticallyAfterDays: 10 },
    partner: undefined,
    principal: new Uint8Array(),
    rotatedAt: undefined,
    dueBy: noon,
    window: undefined,
    run,
  };
}

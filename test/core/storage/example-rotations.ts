// How a secret may be rotated, with every field set to something that can be told from the others.
import { epochMs } from "../../../src/base/ids.ts";
import type { ChangeRotation } from "../../../src/core/secrets/commands/change-rotation.ts";
import type { SecretRotation } from "../../../src/core/secrets/rotation.ts";
import type { NewVersion } from "../../../src/core/secrets/secret.ts";

/** 2026-01-01, noon, and a bit: needs more than 32 bits. */
const noon = epochMs(Date.UTC(2026, 0, 1, 12, 0, 0, 123));

export const rotation: SecretRotation = {
  revision: 2 ** 33 + 1,
  isEnabled: true,
  functionArn: "arn:aws:lambda:us-east-1:000000000000:function:rotate",
  rules: { automaticallyAfterDays: 30, duration: "3h", scheduleExpression: "rate(30 days)" },
  partner: {
    roleArn: "arn:aws:iam::000000000000:role/rotator",
    metadata: [{ key: "adminArn", value: "arn" }],
  },
  principal: Uint8Array.of(0x90, 0x91, 0x92, 0x93, 0x94, 0x95),
  rotatedAt: noon,
  dueBy: epochMs(noon + 4),
  window: { opensAt: epochMs(noon + 3), closesAt: epochMs(noon + 4) },
  run: {
    versionId: "22222222-2222-4222-8222-222222222222",
    purpose: "rotation",
    state: "failed",
    startedAt: noon,
    at: epochMs(noon + 1),
    until: epochMs(noon + 2),
    attempt: 3,
    step: "set",
    refusedValues: 1,
    toldAt: undefined,
    rotationToken: undefined,
    problem: "The database did not answer.",
  },
};

/** With the token that a function elsewhere is given. */
const underWay: SecretRotation = {
  ...rotation,
  run: rotation.run && { ...rotation.run, state: "running", rotationToken: "a-token" },
};

/** Its target may have taken the value. */
const told: SecretRotation = {
  ...underWay,
  run: underWay.run && { ...underWay.run, toldAt: epochMs(noon + 5) },
};

/** Configured once, and turned off before it began. */
const bareRotation: SecretRotation = {
  revision: 1,
  isEnabled: false,
  functionArn: "",
  rules: undefined,
  partner: undefined,
  principal: new Uint8Array(),
  rotatedAt: undefined,
  dueBy: undefined,
  window: undefined,
  run: undefined,
};

type RotationChange = Omit<ChangeRotation, "kind" | "name" | "arn">;

export function rotationChanges(version: NewVersion): readonly RotationChange[] {
  const history = Uint8Array.of(0x71, 0x72, 0x73, 0x74, 0x75);
  return [
    { expectedRevision: 2 ** 33, rotation, version, history },
    { expectedRevision: 0, rotation: bareRotation, version: undefined, history: undefined },
    { expectedRevision: 1, rotation: underWay, version: undefined, history },
    { expectedRevision: 2, rotation: told, version: undefined, history: undefined },
  ];
}

// Key rotation. The new material encrypts from the moment the rotation is applied. Values under
// earlier versions still decrypt, and their data keys are rewrapped in the background.
import { rotationPeriodDays } from "../../../contract/limits.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { Key } from "../../../generated/record-types.ts";
import { keyRefFor, type Keyring } from "../../crypto/keyring.ts";
import { keyArn } from "../../keys/key-name.ts";
import {
  identifyKey,
  keyVersionLimits,
  newestVersion,
  nextVersionNumber,
  mayDo,
} from "../../keys/key-states.ts";
import { defaultKeyAlias } from "../../keys/keyring-record.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { changeKey, requireChangeable, requireOwn, requireUnlinked } from "./change-key.ts";
import type { ApplicationRotation, KeyPlan } from "../extensions.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/**
 * AWS: RotateKeyOnDemand, which here also accepts the default key. Throws `kms_key_state`,
 * `too_many_of_keys`, and `kms_key_of_region` for `destroyRetired` on the default key, whose first
 * version belongs to the region's keyring.
 */
export const rotateKeyOnDemand: Handler<"RotateKeyOnDemand"> = async (call, request) => {
  const { keyId, destroyRetired = false, force } = request;
  const { applicationKeys } = call.deps.extensions;
  const unforced = destroyRetired ? "destruction" : "request";
  let forApplications: ApplicationRotation | undefined;
  const key = await changeKey(call, { action: "RotateKeyOnDemand", keyId }, (plan) => {
    if (destroyRetired) requireOwn(plan.key);
    // As in AWS, the schedule of automatic rotation stays.
    const { periodStart, createdAt } = newestVersion(plan.key) ?? {};
    const keepsSchedule = plan.key.rotationPeriodDays !== undefined;
    const kept = keepsSchedule && { periodStart: periodStart ?? createdAt };
    const after = rotated(plan, {
      keyring: call.keyring,
      destroysRetired: destroyRetired,
      ...kept,
    });
    requireRoomForVersion(plan.key, destroyRetired ? "destroyingRetired" : "keepingRetired");
    forApplications = applicationKeys?.planRotation(plan, force === true ? "force" : unforced);
    return after;
  });
  const version = newestVersion(key)?.version;
  return { keyId: keyArn(call.deps.identity, key.id), version, ...forApplications };
};

function requireRoomForVersion(key: Key, rotation: keyof typeof keyVersionLimits): void {
  const limit = keyVersionLimits[rotation];
  if (key.versions.length < limit) return;
  const canMakeRoom = rotation === "keepingRetired" && !key.aliases.includes(defaultKeyAlias);
  throw refuseCall("too_many_of_keys", {
    limit,
    of: "versions of a key",
    ...(canMakeRoom && { destroyable: key.id }),
  });
}

/** AWS: EnableKeyRotation. */
export const enableKeyRotation: Handler<"EnableKeyRotation"> = async (call, request) => {
  const { keyId, rotationPeriodInDays = rotationPeriodDays.standard } = request;
  await changeKey(call, { action: "EnableKeyRotation", keyId }, (plan) => {
    requireChangeable(plan.key, "rotate");
    return withSchedule(call, plan, rotationPeriodInDays);
  });
  return {};
};

/** AWS: DisableKeyRotation. */
export const disableKeyRotation: Handler<"DisableKeyRotation"> = async (call, { keyId }) => {
  await changeKey(call, { action: "DisableKeyRotation", keyId }, (plan) => {
    requireChangeable(plan.key, "change");
    return withSchedule(call, plan, undefined);
  });
  return {};
};

/** Throws `identities_elsewhere` in a follower, where the source would overwrite the schedule. */
function withSchedule(
  call: OperationCall,
  { key, records }: KeyPlan,
  days: number | undefined,
): Key {
  if (days !== key.rotationPeriodDays) requireUnlinked(call, records, key);
  return { ...key, rotationPeriodDays: days };
}

interface Rotation {
  readonly keyring: Keyring;
  readonly destroysRetired: boolean;
  readonly periodStart?: number | undefined;
}

/**
 * Plans a whole rotation: adds the new version, closes the previous one for encryption, and starts
 * the rewrap scan of all secrets. Throws `kms_key_state`.
 */
export function rotated(
  { key, records, now }: KeyPlan,
  { keyring, destroysRetired, ...schedule }: Rotation,
): Key {
  const before = newestVersion(key);
  if (!mayDo(key, "rotate") || before === undefined) {
    throw refuseCall("kms_key_state", { ...identifyKey(key), state: key.state });
  }
  const { version, sealedMaterial } = keyring.drawMaterial(key.id, nextVersionNumber(key));
  records.put(recordTables.closedKeyVersion, keyRefFor(key.id, before.version), { closedAt: now });
  const underWay = records.get(recordTables.keyRewrap, key.id);
  records.put(recordTables.keyRewrap, key.id, {
    keyId: key.id,
    seenThrough: 0,
    rewrapped: 0,
    failed: 0,
    version,
    destroysRetired: destroysRetired || underWay?.destroysRetired === true,
  });
  return {
    ...key,
    versions: [...key.versions, { version, createdAt: now, sealedMaterial, ...schedule }],
  };
}

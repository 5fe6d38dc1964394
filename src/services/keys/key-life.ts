// The operations on the state of a key: on, off, doomed, spared. Each holds on every node for
// whatever is asked after it was answered.
import { pendingWindowDays } from "../../contract/limits.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import { keyArn } from "../../keys/key-name.ts";
import { doomed, moved } from "../../keys/key-states.ts";
import type { Handler } from "../operation-call.ts";
import { WorkSlices } from "../search/work-slices.ts";
import { accepted, allowedKey, changeKey, requireChangeable, requireOwn } from "./change-key.ts";
import { keySearch } from "./find-key.ts";
import { secretsUnder } from "./secrets-of-key.ts";

/** AWS: EnableKey. */
export const enableKey: Handler<"EnableKey"> = async (call, { keyId }) => {
  await changeKey(call, { action: "EnableKey", keyId }, ({ key }) => {
    requireOwn(key);
    return accepted(moved(key, "enable"));
  });
  return {};
};

/** AWS: DisableKey. */
export const disableKey: Handler<"DisableKey"> = async (call, { keyId }) => {
  await changeKey(call, { action: "DisableKey", keyId }, ({ key }) => {
    requireOwn(key);
    return accepted(moved(key, "disable"));
  });
  return {};
};

/** AWS: CancelKeyDeletion. */
export const cancelKeyDeletion: Handler<"CancelKeyDeletion"> = async (call, { keyId }) => {
  const { id } = await changeKey(call, { action: "CancelKeyDeletion", keyId }, ({ key }) => {
    requireOwn(key);
    return accepted(moved(key, "cancel_deletion"));
  });
  return { keyId: keyArn(call.parts.identity, id) };
};

/** How many secrets a refusal, or the answer, names. */
const namedMost = 20;
/** How many are counted beyond those. */
const countedMost = 1_000;

/**
 * AWS: ScheduleKeyDeletion. Unlike AWS it keeps a key that secrets still have, unless it is told
 * that their values may be lost: throws `kms_key_in_use`.
 */
export const scheduleKeyDeletion: Handler<"ScheduleKeyDeletion"> = async (call, request) => {
  const {
    keyId,
    force = false,
    pendingWindowInDays: windowDays = pendingWindowDays.standard,
  } = request;
  const { parts, caller } = call;
  await parts.group.readBarrier(caller);
  const search = keySearch(parts);
  const found = allowedKey(call, search, { action: "ScheduleKeyDeletion", keyId });
  requireChangeable(found, "schedule_deletion");
  const slices = new WorkSlices(parts.clock, caller.deadlineMs);
  const names = await secretsUnder(parts, found, { slices, most: countedMost });
  const secrets = names.slice(0, namedMost);
  if (names.length > 0 && !force) {
    throw refuseCall("kms_key_in_use", { secrets, unnamed: names.length - secrets.length });
  }

  const { id, state, deletion } = await changeKey(
    call,
    // The key that was looked at, whoever has its alias by now.
    { action: "ScheduleKeyDeletion", keyId: found.id },
    ({ key, now }) => {
      requireOwn(key);
      return accepted(doomed(key, { now, windowDays }));
    },
  );
  return {
    keyId: keyArn(parts.identity, id),
    deletionDate: deletion && epochMs(deletion.scheduledFor),
    keyState: state,
    secrets,
  };
};

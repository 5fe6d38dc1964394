// Enabling, disabling and deleting keys. Each change holds on every node for all requests that
// start after its response.
import { inRegion } from "../../../base/arn.ts";
import { assert } from "../../../base/assert.ts";
import { epochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { pendingWindowDays } from "../../../contract/limits.ts";
import { keyArn } from "../../keys/key-name.ts";
import { doomed, moved } from "../../keys/key-states.ts";
import { copyRegions, isLinkedByRule } from "../../secrets/placement.ts";
import { accepted, changeKey, requireChangeable, requireOwn, needKey } from "./change-key.ts";
import { keySearch } from "./find-key.ts";
import { findDependents } from "./key-dependents.ts";
import { prepareEnabling, withSharedDeletion, withSharedState } from "./shared-state.ts";
import type { Handler } from "../operation-call.ts";
import type { ServiceDeps } from "../deps.ts";
import { WorkSlices } from "../work-slices.ts";
import { nameVisibleTo } from "../listing/visible-secrets.ts";

/** AWS: EnableKey. Throws `kms_enabling_elsewhere`. */
export const enableKey: Handler<"EnableKey"> = async (call, { keyId }) => {
  const planEnabling = await prepareEnabling(call.deps, needKey(keySearch(call.deps), keyId));
  await changeKey(call, { action: "EnableKey", keyId }, (plan) => {
    requireOwn(plan.key);
    return planEnabling(plan, accepted(moved(plan.key, "enable")));
  });
  return {};
};

/** AWS: DisableKey. */
export const disableKey: Handler<"DisableKey"> = async (call, { keyId }) => {
  await changeKey(call, { action: "DisableKey", keyId }, (plan) => {
    requireOwn(plan.key);
    return withSharedState(call.deps, plan, accepted(moved(plan.key, "disable")));
  });
  return {};
};

/** AWS: CancelKeyDeletion. */
export const cancelKeyDeletion: Handler<"CancelKeyDeletion"> = async (call, { keyId }) => {
  const { id } = await changeKey(call, { action: "CancelKeyDeletion", keyId }, ({ key }) => {
    requireOwn(key);
    return accepted(moved(key, "cancel_deletion"));
  });
  return { keyId: keyArn(call.deps.identity, id) };
};

/** The most secrets that an error or a response names. */
const maxNamed = 20;
/** The most secrets that are counted, including the named ones. */
const maxCounted = 1_000;

/**
 * AWS: ScheduleKeyDeletion. Unless it is forced, and unlike AWS, it throws `kms_key_in_use` for a
 * key that secrets still use, and `kms_key_has_data` for one that applications may have used.
 */
export const scheduleKeyDeletion: Handler<"ScheduleKeyDeletion"> = async (call, request) => {
  const {
    keyId,
    force = false,
    pendingWindowInDays: windowDays = pendingWindowDays.standard,
  } = request;
  const { deps, caller } = call;

  const search = keySearch(deps);
  const found = needKey(search, keyId);
  requireChangeable(found, "schedule_deletion");
  const slices = new WorkSlices(deps.clock, caller.deadlineMs);
  const dependents = await findDependents(deps, found, { slices, most: maxCounted });
  const names = dependents.secrets.map(({ name }) => name);
  const secrets = names.filter(nameVisibleTo(call)).slice(0, maxNamed);
  const replicas = secrets.flatMap((name) => ruleReplicasOf(deps, name));
  const { applicationKeys } = deps.extensions;
  if (names.length > 0 && !force) {
    const unnamed = names.length - secrets.length;
    throw refuseCall("kms_key_in_use", {
      secrets,
      unnamed,
      ...(replicas.length > 0 && { replicas }),
      ...(dependents.hasData && { hasData: true }),
    });
  }
  const checkAgain = force ? undefined : await applicationKeys?.requireUnused(found.id);

  const { id, state, deletion } = await changeKey(
    call,
    { action: "ScheduleKeyDeletion", keyId },
    (plan) => {
      const { key, now } = plan;
      // `keyId` is an alias that has moved to another key since the secrets were counted.
      if (key.id !== found.id) throw refuseCall("records_changed", {});
      requireOwn(key);
      checkAgain?.(plan);
      const pending = accepted(doomed(key, { now, windowDays }));
      assert(pending.deletion !== undefined, "a key that is pending deletion has a date");
      const { scheduledFor } = pending.deletion;
      const keyDeletion = { keyId: key.id, aliases: key.aliases, scheduledFor };
      plan.records.actions.push({ keyDeletion });
      return withSharedDeletion(deps, plan, pending);
    },
  );
  return {
    keyId: keyArn(deps.identity, id),
    deletionDate: deletion && epochMs(deletion.scheduledFor),
    keyState: state,
    secrets,
    replicas,
  };
};

/**
 * The ARNs of a secret's replicas that other regions encrypt with their material of the same key.
 */
function ruleReplicasOf({ group, identity }: ServiceDeps, name: string): readonly string[] {
  const secret = group.view.secret(name, "once");
  if (secret === undefined) return [];
  return copyRegions(secret)
    .filter(({ region }) => region !== identity.region && isLinkedByRule(secret, region))
    .map(({ region }) => inRegion(secret.arn, region));
}

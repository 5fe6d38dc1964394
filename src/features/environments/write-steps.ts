// Says whether a command must be checked against environments, and what it would do to its secrets.
import {
  isAsExpected,
  type ChangeSecrets,
  type SecretCommand,
  type Step,
} from "../../core/machine/change-secrets.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { RaftGroup } from "../../core/consensus/raft-group.ts";
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { definedFolder, definitionTag } from "../../contract/environment-definition.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { tryStep } from "../../core/services/secrets/batch-steps.ts";
import type { ChangeRecords, RecordWrite } from "../../core/machine/change-records.ts";
import type { PlaceSecrets } from "../../core/machine/place-secrets.ts";
import type { Command } from "../../core/machine/command.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { copyRegions } from "../../core/secrets/placement.ts";
import { exemptOperations } from "../../contract/protection-exemptions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { findDependents, type DependentSecret } from "../../core/services/keys/key-dependents.ts";
import type { SecretRotation } from "../../core/secrets/rotation.ts";

export type SecretWrite = SecretCommand | ChangeSecrets;
export type Write = SecretWrite | ChangeRecords | PlaceSecrets;

export interface PlannedWrite {
  readonly secrets: ReadonlyMap<string, PlannedSecret>;
  /** If a write changes keys or aliases, `secrets` has the unchanged secrets that use them. */
  readonly keyWrites?: readonly RecordWrite[];
}

/**
 * Returns the command if it changes anything that a read of an environment uses. Replication and
 * the key job write placements and keys too, but only on behalf of a decision that was checked
 * when some operation made it.
 */
export function asWrite({ group, operation }: ServiceDeps, command: Command): Write | undefined {
  if ("arn" in command || command.kind === "change_secrets") return command;
  if (operation === undefined) return undefined;
  if (command.kind === "change_records") return command.writes.some(isOfKey) ? command : undefined;
  if (command.kind !== "place_secrets") return undefined;
  const planned = planPlacements(group.view, command);
  return [...planned.values()].some((each) => listLostReplicas(each).length > 0)
    ? command
    : undefined;
}

function isOfKey({ table }: RecordWrite): boolean {
  return table === recordTables.key.name || table === recordTables.keyAlias.name;
}

export function isSecretWrite(write: Write): write is SecretWrite {
  return write.kind !== "change_records" && write.kind !== "place_secrets";
}

/** Says what a write touches, which decides the environments that it may reach. */
export interface Footprint {
  readonly names: readonly string[];
  readonly steps: readonly Step[];
  readonly changesKeys?: true;
}

export function footprintOf(write: Write): Footprint {
  if ("arn" in write) return { names: [write.name], steps: [write] };
  if (write.kind === "change_records") return { names: [], steps: [], changesKeys: true };
  const steps = write.kind === "change_secrets" ? write.secrets.flatMap((each) => each.steps) : [];
  return { names: write.secrets.map(({ name }) => name), steps };
}

/** Returns the regions in which a secret would no longer have a replica. */
export function listLostReplicas({ before, after }: PlannedSecret): readonly string[] {
  if (before === undefined || after === undefined) return [];
  const kept = copyRegions(after).map(({ region }) => region);
  return copyRegions(before).flatMap(({ region }) => (kept.includes(region) ? [] : region));
}

export function isExemptOperation({ operation }: ServiceDeps): boolean {
  return operation !== undefined && exemptOperations.has(operation);
}

/** Returns whether protection never rejects these steps, whichever operation makes them. */
export function areExempt(view: StateView, steps: readonly Step[]): boolean {
  return steps.length > 0 && !steps.some((step) => isChecked(view, step));
}

/**
 * Returns whether a step is checked. Changes of access and the steps of a rotation are not, because
 * nothing may hold up a revocation, or keep a database's new password from becoming current.
 */
export function isChecked(view: StateView, step: Step): boolean {
  switch (step.kind) {
    case "change_rotation":
      return isChosen(step.rotation, view.secret(step.name)?.rotation);
    case "put_resource_policy":
    case "delete_resource_policy":
    case "backdate_secret":
      return false;
    case "tag_resource":
      // If a tag puts a definition into effect, the write also has the step `accept_definition`.
      return false;
    case "untag_resource":
      return definedFolder(step.name) !== undefined && step.tagKeys.includes(definitionTag);
    case "update_secret":
      return step.version !== undefined || step.kmsKeyId !== undefined;
    case "put_secret_value": {
      // A leased secret stores its revoked logins as a value, which no environment reads.
      const secret = view.secret(step.name);
      return !secret || (hasStoredValue(secret) && !isBeingRotated(secret, step.version.versionId));
    }
    case "update_version_stage":
      return !isBeingRotated(view.secret(step.name), step.moveTo ?? step.removeFrom);
    case "create_secret":
    case "delete_secret":
    case "restore_secret":
    case "accept_definition":
      return true;
  }
}

/** Returns whether a rotation is being enabled, or gets another function. */
function isChosen(rotation: SecretRotation, before: SecretRotation | undefined): boolean {
  const isKept = before?.isEnabled === true && before.functionArn === rotation.functionArn;
  return rotation.isEnabled && !isKept;
}

function isBeingRotated(secret: SecretRecord | undefined, versionId: string | undefined): boolean {
  const run = secret?.rotation?.run;
  return run?.state === "running" && run.versionId === versionId;
}

/**
 * Applies a write to the present records, and stores nothing. If the state machine would reject it,
 * this function throws that error. For a batch it throws `records_changed`, so that the batch is
 * planned again, which names the secret and the reason.
 */
export function planSteps(
  group: RaftGroup,
  write: SecretWrite,
): ReadonlyMap<string, PlannedSecret> {
  const isBatch = write.kind === "change_secrets";
  if (isBatch && !write.secrets.every((each) => isAsExpected(group.view.secret(each.name), each))) {
    throw refuseCall("records_changed", {});
  }
  const planned = new Map<string, PlannedSecret>();
  let added = 0;
  for (const { name, steps } of isBatch ? write.secrets : [{ name: write.name, steps: [write] }]) {
    const before = group.view.secret(name);
    let after = before;
    for (const step of steps) {
      const outcome = tryStep(group, after, step, added);
      if (!outcome.ok) {
        throw isBatch ? refuseCall("records_changed", {}) : new RefusedError(outcome.refusal);
      }
      after = outcome.state.secret;
    }
    added += Number(after !== undefined) - Number(before !== undefined);
    planned.set(name, { before, after, steps });
  }
  return planned;
}

export function planPlacements(
  view: StateView,
  { secrets }: PlaceSecrets,
): ReadonlyMap<string, PlannedSecret> {
  const planned = new Map<string, PlannedSecret>();
  for (const { name, change } of secrets) {
    if (change.kind !== "placed") continue;
    const before = view.secret(name);
    if (before === undefined) continue;
    planned.set(name, { before, after: { ...before, placement: change.placement }, steps: [] });
  }
  return planned;
}

/** Finds the secrets that use the keys which a command changes, and that `isWanted` selects. */
export async function planKeyWrites(
  { deps, caller }: OperationCall,
  { writes }: ChangeRecords,
  isWanted: (name: string) => boolean,
): Promise<PlannedWrite> {
  const { view } = deps.group;
  const search = {
    slices: new WorkSlices(deps.clock, caller.deadlineMs),
    most: Infinity,
    isWanted: ({ name, isDeleted }: DependentSecret) => !isDeleted && isWanted(name),
  };
  const secrets = new Map<string, PlannedSecret>();
  // A change of an alias also writes the keys that lose or gain it.
  for (const { table, id, content } of writes) {
    if (table !== recordTables.key.name || content === undefined) continue;
    const key = recordTables.key.decode(content);
    const aliasesNow = readRecord(view, recordTables.key, id)?.aliases ?? [];
    const aliases = [...new Set([...aliasesNow, ...key.aliases])];
    for (const { name } of (await findDependents(deps, { ...key, aliases }, search)).secrets) {
      const secret = view.secret(name);
      secrets.set(name, { before: secret, after: secret, steps: [] });
    }
  }
  return { secrets, keyWrites: writes.filter(isOfKey) };
}

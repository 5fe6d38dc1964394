// The commands that change a secret, alone or as the steps of an atomic batch.
import { assert } from "../../base/assert.ts";
import type { EpochMs } from "../../base/ids.ts";
import { aboutSecret, accept, refuse, type Outcome } from "../../contract/errors/errors.ts";
import { backdateSecret, type BackdateSecret } from "../secrets/commands/backdate-secret.ts";
import { changeRotation } from "../secrets/commands/change-rotation.ts";
import { createSecret } from "../secrets/commands/create-secret.ts";
import { deleteSecret, restoreSecret } from "../secrets/commands/delete-secret.ts";
import { putSecretValue } from "../secrets/commands/put-secret-value.ts";
import { deleteResourcePolicy, putResourcePolicy } from "../secrets/commands/resource-policy.ts";
import { tagResource, untagResource } from "../secrets/commands/tag-resource.ts";
import { updateSecret } from "../secrets/commands/update-secret.ts";
import { updateVersionStage } from "../secrets/commands/update-version-stage.ts";
import { explicitCopies, isReplica, nextDocument } from "../secrets/placement.ts";
import {
  currentLabel,
  type SecretChange,
  type SecretRecord,
  type SecretTarget,
} from "../secrets/secret.ts";
import { acceptDefinition, type AcceptDefinition } from "../secrets/commands/accept-definition.ts";
import type { AppliedAndCounted } from "./applied.ts";
import { changeRecords, type ChangeRecords } from "./change-records.ts";
import { changedRows, countersAfter, historyRows, type FoundSecret } from "./changed-rows.ts";
import type { Command, Reply } from "./command.ts";
import { dataKeyRows, isSealedInTime } from "./data-keys.ts";
import { enqueue, type QueuedRecord } from "./journal.ts";
import type { Counters, RowChange, StateView } from "./state-view.ts";

export type SecretCommand = Extract<Command, SecretTarget>;
export type Step = SecretCommand | BackdateSecret | AcceptDefinition;

/** From feature level 13. */
export interface ChangeSecrets {
  readonly kind: "change_secrets";
  /** At most one item for each secret name. */
  readonly secrets: readonly BatchedSecret[];
  /** Stored with the changes, so that a retry is recognized and gets the same response. */
  readonly receipt: QueuedRecord;
  /** From feature level 16: records that change together with the secrets. */
  readonly records?: Pick<ChangeRecords, "expected" | "writes">;
}

export interface BatchedSecret {
  readonly name: string;
  /** The ARN of the secret with this name at planning time; empty if there was none. */
  readonly expectedArn: string;
  /** The version labeled AWSCURRENT; empty if there is none. Undefined skips the check. */
  readonly expectedVersionId: string | undefined;
  readonly expectedChangedAt: number | undefined;
  readonly steps: readonly Step[];
}

export const receiptTable = "journal-batch";

export function applyToSecret(
  view: StateView,
  command: SecretCommand,
  counters: Counters,
): AppliedAndCounted {
  const { name } = command;
  const before = view.secret(name);
  const outcome = applyStep(view, before, command, counters);
  if (!outcome.ok) return { changes: [], counters, outcome };
  const written = rowsOf({ view, counters }, { name, before }, outcome.state, [command]);
  const { changes } = written;
  return { changes, counters: written.counters, outcome: accept(undefined, outcome.reply) };
}

/**
 * All or nothing. A secret's steps become one change, so that watchers and replicas never see a
 * state in between. Rejects with `records_changed` if an expectation fails or the receipt exists:
 * the proposer then plans again and reports why.
 */
export function changeSecrets(
  view: StateView,
  { secrets, receipt, records }: ChangeSecrets,
  counters: Counters,
): AppliedAndCounted {
  const isPlanValid =
    view.record({ table: receiptTable, id: receipt.id }) === undefined &&
    new Set(secrets.map(({ name }) => name)).size === secrets.length &&
    secrets.every((each) => isAsExpected(view.secret(each.name), each));
  if (!isPlanValid) return { changes: [], counters, outcome: refuse("records_changed", {}) };

  const recorded = records && changeRecords(view, { kind: "change_records", ...records }, counters);
  if (recorded?.outcome.ok === false) return recorded;

  const changes = [...enqueue(view, receiptTable, [receipt]), ...(recorded?.changes ?? [])];
  let counted = recorded?.counters ?? counters;
  for (const { name, steps } of secrets) {
    const before = view.secret(name);
    let change: SecretChange = { secret: before, putValues: [], dropValues: [] };
    for (const step of steps) {
      const outcome = applyStep(view, change.secret, step, counted);
      if (!outcome.ok) {
        const refusal = aboutSecret(outcome.refusal, name);
        return { changes: [], counters, outcome: { ok: false, refusal } };
      }
      change = merged(change, outcome.state);
    }
    const written = rowsOf({ view, counters: counted }, { name, before }, change, steps);
    changes.push(...written.changes);
    counted = written.counters;
  }
  return { changes, counters: counted, outcome: accept(undefined, {}) };
}

export function isAsExpected(
  secret: SecretRecord | undefined,
  { expectedArn, expectedVersionId, expectedChangedAt }: BatchedSecret,
): boolean {
  const versionId = secret?.labels.get(currentLabel) ?? "";
  return (
    (secret?.arn ?? "") === expectedArn &&
    (expectedVersionId === undefined || expectedVersionId === versionId) &&
    (expectedChangedAt === undefined || expectedChangedAt === secret?.changedAt)
  );
}

/** Runs one step at time `counters.lastAt`. It writes nothing, so batch planning also uses it. */
export function applyStep(
  view: StateView,
  secret: SecretRecord | undefined,
  step: Step,
  counters: Counters,
): Outcome<SecretChange, Reply> {
  if (!isSealedInTime(view, step)) return refuse("records_changed", {});
  return fencingError(secret, step) ?? handlerOf(step)(secret, step, counters.lastAt, counters);
}

function merged(first: SecretChange, second: SecretChange): SecretChange {
  const kept = first.putValues.filter(({ versionId }) => !second.dropValues.includes(versionId));
  // A pruned version's ID may be used again by a later step.
  const dropped = first.dropValues.filter((id) => second.secret?.versions.has(id) !== true);
  return {
    ...first,
    ...second,
    putValues: [...kept, ...second.putValues],
    dropValues: [...dropped, ...second.dropValues],
  };
}

function rowsOf(
  { view, counters }: { readonly view: StateView; readonly counters: Counters },
  found: FoundSecret,
  planned: SecretChange,
  steps: readonly Step[],
): { readonly changes: readonly RowChange[]; readonly counters: Counters } {
  const { before } = found;
  const change = nextDocument(before, planned, counters.lastAt);
  const { secret: after } = change;
  const changed = changedRows(found, change, counters.lastAt);
  const history = historyRows(change, countersAfter(counters, before, after));
  const update = after === before ? undefined : steps.find((step) => step.kind === "update_secret");
  const changes = changed.concat(dataKeyRows(view, after, update?.dataKeys ?? []), history.changes);
  return { changes, counters: history.counters };
}

type Handler<C> = (
  secret: SecretRecord | undefined,
  command: C,
  at: EpochMs,
  counters: Counters,
) => Outcome<SecretChange, Reply>;

const handlers: {
  readonly [Kind in Step["kind"]]: Handler<Extract<Step, { kind: Kind }>>;
} = {
  create_secret: createSecret,
  put_secret_value: putSecretValue,
  update_secret: updateSecret,
  update_version_stage: updateVersionStage,
  delete_secret: deleteSecret,
  restore_secret: restoreSecret,
  tag_resource: tagResource,
  untag_resource: untagResource,
  put_resource_policy: putResourcePolicy,
  delete_resource_policy: deleteResourcePolicy,
  change_rotation: changeRotation,
  backdate_secret: backdateSecret,
  accept_definition: acceptDefinition,
};

function handlerOf({ kind }: Step): Handler<Step> {
  assert(Object.hasOwn(handlers, kind), "the kind of a command is known");
  return handlers[kind] as Handler<Step>;
}

// Fencing is checked in apply, so that a command planned before another region took over cannot
// succeed after it.

/**
 * Rejects with `replica_read_only` if another region is the primary, and with `secret_has_replicas`
 * for the deletion of a secret that has replicas.
 */
function fencingError(
  secret: SecretRecord | undefined,
  command: Step,
): ReturnType<typeof refuse> | undefined {
  // CreateSecret never changes an existing secret; its own handler reports the conflict.
  if (secret === undefined) return undefined;
  if (secret.arn !== command.arn) return undefined;
  if (command.kind === "create_secret") return undefined;
  if (isReplica(secret)) return refuse("replica_read_only", {});
  const regions = explicitCopies(secret).map(({ region }) => region);
  if (command.kind !== "delete_secret" || regions.length === 0) return undefined;
  return refuse("secret_has_replicas", { name: secret.name, arn: secret.arn, regions });
}

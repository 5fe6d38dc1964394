// Applies one committed command, returning the rows to write and one outcome. It is deterministic:
// it depends only on the view and the command.
import { assert, unreachable } from "../base/assert.ts";
import type { EpochMs } from "../base/ids.ts";
import { accept, refuse, type Outcome } from "../contract/errors/errors.ts";
import type { Applied, AppliedAndCounted } from "./applied.ts";
import { changeRecords, type ChangeRecords } from "./change-records.ts";
import { changedRows, countersAfter, historyRows } from "./changed-rows.ts";
import type { Command, Envelope, Reply, CommandKind } from "./command.ts";
import { dataKeyRows, isSealedInTime, mayReplace } from "./data-keys.ts";
import { applyToKeys, isOfKeys, type KeysCommand } from "./keyring-commands.ts";
import { applyToMembers, isOfMembers, type MembershipCommand } from "./membership.ts";
import { placeSecrets, type PlaceSecrets } from "./place-secrets.ts";
import type { Counters, RowChange, StateView } from "./state-view.ts";
import { changeRotation } from "../secrets/commands/change-rotation.ts";
import { createSecret } from "../secrets/commands/create-secret.ts";
import {
  deleteSecret,
  restoreSecret,
  purgeSecret,
  type PurgeSecrets,
} from "../secrets/commands/delete-secret.ts";
import { noteAccess, type NoteAccesses } from "../secrets/commands/note-accesses.ts";
import { deleteResourcePolicy, putResourcePolicy } from "../secrets/commands/resource-policy.ts";
import { putSecretValue } from "../secrets/commands/put-secret-value.ts";
import { rewrapSecret, type RewrapDataKeys } from "../secrets/commands/rewrap-data-keys.ts";
import { tagResource, untagResource } from "../secrets/commands/tag-resource.ts";
import { updateSecret } from "../secrets/commands/update-secret.ts";
import { updateVersionStage } from "../secrets/commands/update-version-stage.ts";
import { nextDocument, isReplica, explicitCopies } from "../secrets/placement.ts";
import type { SecretChange, SecretRecord, SecretTarget } from "../secrets/secret.ts";

/**
 * Time never goes back: a command is applied at its own timestamp or the latest earlier one,
 * whichever is later, so a leader with a slow clock cannot undo a day. Every command advances that
 * time, including a rejected one. Rejections and retries write only the counters. No content of a
 * command makes this throw. An unknown *kind* does, which halts the node: it must never skip what
 * others apply.
 */
export function applyCommand(view: StateView, { at, command }: Envelope): Applied {
  const before = view.counters();
  const now = { ...before, lastAt: at > before.lastAt ? at : before.lastAt };
  const { changes, outcome, counters } = applyAt(view, command, now);
  return { changes: changes.concat(countersRow(before, counters)), outcome };
}

/** `counters` are those before the command, with the time that it is applied at. */
function applyAt(view: StateView, command: Command, counters: Counters): AppliedAndCounted {
  if (command.kind === "place_secrets") return placeSecrets(view, command, counters);
  if (command.kind === "change_records") return changeRecords(view, command, counters);
  if (isOfKeys(command)) return { ...applyToKeys(view, command), counters };
  if (isOfMembers(command)) return { ...applyToMembers(view, command, counters.lastAt), counters };
  if (isOfMany(command)) return applyToMany(view, command, counters);
  return applyToSecret(view, command, counters);
}

type SecretCommand = Exclude<
  Command,
  KeysCommand | ChangeRecords | PlaceSecrets | MembershipCommand | ManyCommand
>;

function applyToSecret(
  view: StateView,
  command: SecretCommand,
  counters: Counters,
): AppliedAndCounted {
  if (!isSealedInTime(view, command)) {
    return { changes: [], counters, outcome: refuse("records_changed", {}) };
  }
  const { name } = command;
  const before = view.secret(name);
  const outcome =
    fencingError(before, command) ?? handlerOf(command)(before, command, counters.lastAt, counters);
  if (!outcome.ok) return { changes: [], counters, outcome };

  const change = nextDocument(before, outcome.state, counters.lastAt);
  const { secret: after } = change;
  const changed = changedRows({ name, before }, change, counters.lastAt);
  const told = historyRows(change, countersAfter(counters, before, after));
  const dataKeys = command.kind === "update_secret" && after !== before ? command.dataKeys : [];
  return {
    changes: changed.concat(dataKeyRows(view, after, dataKeys ?? []), told.changes),
    counters: told.counters,
    outcome: accept(undefined, outcome.reply),
  };
}

type Handler<C> = (
  secret: SecretRecord | undefined,
  command: C,
  at: EpochMs,
  counters: Counters,
) => Outcome<SecretChange, Reply>;

const handlers: {
  readonly [Kind in SecretCommand["kind"]]: Handler<Extract<SecretCommand, { kind: Kind }>>;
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
};

function handlerOf({ kind }: SecretCommand): Handler<SecretCommand> {
  assert(Object.hasOwn(handlers, kind), "the kind of a command is known");
  return handlers[kind] as Handler<SecretCommand>;
}

function countersRow(before: Counters, counters: Counters): readonly RowChange[] {
  const isSame =
    before.lastAt === counters.lastAt &&
    before.nextOrder === counters.nextOrder &&
    before.secretCount === counters.secretCount &&
    before.recordRevision === counters.recordRevision;
  return isSame ? [] : [{ row: "counters", counters }];
}

// Commands on many secrets make the same change to each, in order. They never fail: a secret that
// the change does not fit is skipped.

export type ManyCommand = NoteAccesses | PurgeSecrets | RewrapDataKeys;

const manyKinds: ReadonlySet<Command["kind"]> = new Set<ManyCommand["kind"]>([
  "note_accesses",
  "purge_secrets",
  "rewrap_data_keys",
]);

function isOfMany(command: Command): command is ManyCommand {
  return manyKinds.has(command.kind);
}

function applyToMany(view: StateView, command: ManyCommand, counters: Counters): AppliedAndCounted {
  const start = { view, counters };
  switch (command.kind) {
    case "note_accesses": {
      const { day, reads } = command;
      const changed = changeEach(start, reads, (secret, read) => noteAccess(secret, read, day));
      return { ...changed, outcome: accept(undefined, {}) };
    }
    case "purge_secrets": {
      const { lastAt } = counters;
      const changed = changeEach(start, command.targets, (secret, target) =>
        purgeSecret(secret, target, lastAt),
      );
      return { ...changed, outcome: accept(undefined, { purged: changed.changedCount }) };
    }
    case "rewrap_data_keys":
      return rewrapEach(start, command);
    default:
      return unreachable(command, "command kind");
  }
}

/** Only where the value is still the one whose data key was rewrapped. */
function rewrapEach(start: ManyStart, { secrets }: RewrapDataKeys): AppliedAndCounted {
  const { view } = start;
  const values: RowChange[] = [];
  const changed = changeEach(start, secrets, (secret, target) => {
    const dataKeys = target.dataKeys.filter((each) => mayReplace(view, target.name, each));
    const change = rewrapSecret(secret, target, dataKeys);
    if (change !== undefined) values.push(...dataKeyRows(view, change.secret, dataKeys));
    return change;
  });
  return {
    changes: [...changed.changes, ...values],
    counters: changed.counters,
    outcome: accept(undefined, { rewrapped: values.length }),
  };
}

interface ManyStart {
  readonly view: StateView;
  readonly counters: Counters;
}

interface ChangedMany extends Pick<AppliedAndCounted, "changes" | "counters"> {
  readonly changedCount: number;
}

/** A secret that is named twice is seen as the first change left it. */
function changeEach<Target extends SecretTarget>(
  { view, counters }: ManyStart,
  targets: readonly Target[],
  change: (secret: SecretRecord | undefined, target: Target) => SecretChange | undefined,
): ChangedMany {
  const left = new Map<string, SecretRecord | undefined>();
  const changes: RowChange[] = [];
  let counted = counters;
  let changedCount = 0;
  for (const target of targets) {
    const { name } = target;
    const before = left.has(name) ? left.get(name) : view.secret(name);
    const changed = change(before, target);
    if (changed === undefined) continue;
    left.set(name, changed.secret);
    changes.push(...changedRows({ name, before }, changed, counters.lastAt));
    counted = countersAfter(counted, before, changed.secret);
    changedCount += 1;
  }
  return { changes, counters: counted, changedCount };
}

// Fencing is checked in apply, so that a command planned before another region took over cannot
// succeed after it.

/**
 * Rejects with `replica_read_only` if another region is the primary, and with `secret_has_replicas`
 * for the deletion of a secret that has replicas.
 */
function fencingError(
  secret: SecretRecord | undefined,
  command: SecretTarget & { readonly kind: CommandKind },
): ReturnType<typeof refuse> | undefined {
  // CreateSecret changes no existing secret, and reports that itself.
  if (secret === undefined) return undefined;
  if (secret.arn !== command.arn) return undefined;
  if (command.kind === "create_secret") return undefined;
  if (isReplica(secret)) return refuse("replica_read_only", {});
  const regions = explicitCopies(secret).map(({ region }) => region);
  if (command.kind !== "delete_secret" || regions.length === 0) return undefined;
  return refuse("secret_has_replicas", { name: secret.name, arn: secret.arn, regions });
}

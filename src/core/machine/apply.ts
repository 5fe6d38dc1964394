// Applies one committed command, returning the rows to write and one outcome. It is deterministic:
// it depends only on the view and the command.
import { unreachable } from "../../base/assert.ts";
import { accept } from "../../contract/errors/errors.ts";
import { actionEventRows } from "./action-events.ts";
import type { Applied, AppliedAndCounted } from "./applied.ts";
import { changeRecords } from "./change-records.ts";
import { applyToSecret, changeSecrets } from "./change-secrets.ts";
import { changedRows, countersAfter } from "./changed-rows.ts";
import type { Command, Envelope } from "./command.ts";
import { dataKeyRows, mayReplace } from "./data-keys.ts";
import { recordHistory } from "./history.ts";
import { applyToKeys, isOfKeys } from "./keyring-commands.ts";
import { applyToMembers, isOfMembers } from "./membership.ts";
import { placeSecrets } from "./place-secrets.ts";
import type { Counters, RowChange, StateView } from "./state-view.ts";
import { purgeSecret, type PurgeSecrets } from "../secrets/commands/delete-secret.ts";
import { noteAccess, type NoteAccesses } from "../secrets/commands/note-accesses.ts";
import { rewrapSecret, type RewrapDataKeys } from "../secrets/commands/rewrap-data-keys.ts";
import type { SecretChange, SecretRecord, SecretTarget } from "../secrets/secret.ts";

/**
 * State time never decreases: a command is applied at the later of its own timestamp and the
 * previous state time, so a leader with a slow clock cannot move dates back. Every command advances
 * that time, even a rejected one. Rejections and retries write only the counters. No content of a
 * command makes this throw. An unknown *kind* does, which halts the node: it must never skip what
 * others apply.
 */
export function applyCommand(view: StateView, envelope: Envelope): Applied {
  const { at, command } = envelope;
  const before = view.counters();
  const now = at > before.lastAt ? { ...before, lastAt: at } : before;
  const { changes, outcome, counters } = applyAt(view, command, now);
  const history = recordHistory(view, changes, envelope, now.lastAt);
  const events = actionEventRows(view, command, changes);
  return { changes: changes.concat(history, events, countersRow(before, counters)), outcome };
}

/** `counters` are those before the command, except that `lastAt` is already its apply time. */
function applyAt(view: StateView, command: Command, counters: Counters): AppliedAndCounted {
  if (command.kind === "place_secrets") return placeSecrets(view, command, counters);
  if (command.kind === "change_records") return changeRecords(view, command, counters);
  if (command.kind === "change_secrets") return changeSecrets(view, command, counters);
  if (isOfKeys(command)) return { ...applyToKeys(view, command), counters };
  if (isOfMembers(command)) return { ...applyToMembers(view, command, counters.lastAt), counters };
  if (isOfMany(command)) return applyToMany(view, command, counters);
  return applyToSecret(view, command, counters);
}

function countersRow(before: Counters, counters: Counters): readonly RowChange[] {
  const isSame =
    before.lastAt === counters.lastAt &&
    before.nextOrder === counters.nextOrder &&
    before.secretCount === counters.secretCount &&
    before.recordRevision === counters.recordRevision;
  return isSame ? [] : [{ row: "counters", counters }];
}

// Commands on many secrets make the same change to each, in order. They never fail: they skip any
// secret to which the change does not apply.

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
      const changes = changed.changes.map((each): RowChange =>
        each.row === "secret" ? { ...each, changesOnlyReadDates: true } : each,
      );
      return { ...changed, changes, outcome: accept(undefined, {}) };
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

/** Replaces a data key only if the stored value is still the one that it was rewrapped for. */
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

/** If a secret is listed twice, the second change sees the result of the first. */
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

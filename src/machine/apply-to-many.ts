// Commands that concern many secrets: the same small change to each, in the order they are named.
// They refuse nothing: what does not fit a secret leaves that one alone.
import { unreachable } from "../base/assert.ts";
import { accept } from "../contract/errors/errors.ts";
import { noteAccess, type NoteAccesses } from "../secrets/commands/note-accesses.ts";
import { purgeSecret, type PurgeSecrets } from "../secrets/commands/purge-secrets.ts";
import { rewrapSecret, type RewrapDataKeys } from "../secrets/commands/rewrap-data-keys.ts";
import type { SecretChange, SecretRecord, SecretTarget } from "../secrets/secret.ts";
import type { AppliedAndCounted } from "./applied.ts";
import { changedRows, countersAfter } from "./changed-rows.ts";
import type { Command } from "./command.ts";
import { dataKeyRows, mayReplace } from "./data-keys.ts";
import type { Counters, RowChange, StateView } from "./state-view.ts";

export type ManyCommand = NoteAccesses | PurgeSecrets | RewrapDataKeys;

const manyKinds: ReadonlySet<Command["kind"]> = new Set<ManyCommand["kind"]>([
  "note_accesses",
  "purge_secrets",
  "rewrap_data_keys",
]);

export function isOfMany(command: Command): command is ManyCommand {
  return manyKinds.has(command.kind);
}

export function applyToMany(
  view: StateView,
  command: ManyCommand,
  counters: Counters,
): AppliedAndCounted {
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

/** Only where the value is still the one whose data key was sealed again. */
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

/** A secret that is named twice is met as the first time left it. */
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

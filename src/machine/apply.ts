// One committed command in, rows to write and one outcome out. Every node that applies the same log
// comes to the same rows: no clock, no chance, nothing but the view and the command.
import { assert } from "../base/assert.ts";
import type { EpochMs } from "../base/ids.ts";
import { accept, refuse, type Outcome } from "../contract/errors/errors.ts";
import { changeRotation } from "../secrets/commands/change-rotation.ts";
import { createSecret } from "../secrets/commands/create-secret.ts";
import { deleteResourcePolicy } from "../secrets/commands/delete-resource-policy.ts";
import { deleteSecret } from "../secrets/commands/delete-secret.ts";
import { putResourcePolicy } from "../secrets/commands/put-resource-policy.ts";
import { putSecretValue } from "../secrets/commands/put-secret-value.ts";
import { restoreSecret } from "../secrets/commands/restore-secret.ts";
import { tagResource } from "../secrets/commands/tag-resource.ts";
import { untagResource } from "../secrets/commands/untag-resource.ts";
import { updateSecret } from "../secrets/commands/update-secret.ts";
import { updateVersionStage } from "../secrets/commands/update-version-stage.ts";
import { nextDocument } from "../secrets/placement.ts";
import type { SecretChange, SecretRecord } from "../secrets/secret.ts";
import type { Applied, AppliedAndCounted } from "./applied.ts";
import type { Command, Envelope, Reply } from "./command.ts";
import { applyToMany, isOfMany, type ManyCommand } from "./apply-to-many.ts";
import { changedRows, countersAfter, historyRows } from "./changed-rows.ts";
import { changeRecords, type ChangeRecords } from "./change-records.ts";
import { placeSecrets, type PlaceSecrets } from "./place-secrets.ts";
import { refusalByPlace } from "./region-fence.ts";
import { dataKeyRows, isSealedInTime } from "./data-keys.ts";
import { applyToMembers, isOfMembers, type MembershipCommand } from "./membership.ts";
import { applyToKeys, isOfKeys, type KeysCommand } from "./keyring-commands.ts";
import type { Counters, RowChange, StateView } from "./state-view.ts";

/**
 * Applies one command.
 *
 * Time never goes back: a command is applied at its own stamp or at the latest one before it,
 * whichever is later, so a new leader with a slow clock cannot undo a day. Every command moves that
 * time on, a refused one too: what it was refused at is history like anything else. Besides the
 * counters a refusal and a retry write nothing.
 *
 * Total: no content of a command makes it throw. A *kind* that this build does not know does, and
 * that halts the node, which must never skip what others apply.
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
    refusalByPlace(before, command) ??
    handlerOf(command)(before, command, counters.lastAt, counters);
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

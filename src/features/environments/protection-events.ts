// Finds what webhooks must announce about a write: that it overrides the protection of an
// environment, or ends its protection or its review. Deleting a protected definition overrides and
// ends its protection.
import { withActionEvents } from "../../core/services/action-events.ts";
import type { ActionDefinition } from "../../generated/record-types.ts";
import type { Command } from "../../core/machine/command.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { ProtectionOutcome, RaftGroup } from "../../core/consensus/raft-group.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { Step } from "../../core/machine/change-secrets.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { concernsDefinition, definitionName } from "../../contract/environment-definition.ts";
import { folderOf } from "../../contract/references.ts";
import { findReviewEnd } from "./required-review.ts";
import { tryStep } from "../../core/services/secrets/batch-steps.ts";

/** Returns the command with its events. Call it in the turn of the event loop that proposes it. */
export function withProtectionEvents<C extends Command>(
  call: Pick<OperationCall, "deps" | "caller">,
  command: C,
  protection: ProtectionOutcome | undefined,
): C {
  const { group } = call.deps;
  const overridden = (protection?.overriddenEnvironments ?? []).flatMap(
    (folder) => group.view.secret(definitionName(folder)) ?? [],
  );
  return withActionEvents(call, command, [
    ...overridden.map((each) => ({
      protectionOverridden: identify(each),
      reason: protection?.overrideReason,
    })),
    ...findShortened(call, command).map((each) => ({ reviewEnded: identify(each) })),
    ...findEnded(group, command).map((each) => ({ protectionEnded: identify(each) })),
  ]);
}

/**
 * Returns the definitions that protect an environment now, and would not after the command. The
 * outcome decides, so turning protection off, a deletion and the removal of the tag all count.
 */
function findEnded(group: RaftGroup, command: Command): readonly SecretRecord[] {
  return listChanges(command).flatMap(({ name, steps }) => {
    const before = concernsDefinition(name) ? group.view.secret(name) : undefined;
    if (before === undefined || !protects(before)) return [];
    let after: SecretRecord | undefined = before;
    for (const step of steps) {
      const outcome = tryStep(group, after, step);
      if (!outcome.ok) return [];
      after = outcome.state.secret;
    }
    return after !== undefined && protects(after) ? [] : [before];
  });
}

/** Returns the definitions whose review the command ends or shortens. */
function findShortened({ deps }: Pick<OperationCall, "deps">, command: Command): SecretRecord[] {
  const { view } = deps.group;
  return listChanges(command).flatMap(({ name, steps }) => {
    const wanted = steps.findLast((step) => step.kind === "accept_definition")?.definition
      .reviewUntil;
    const isShorter =
      wanted !== undefined && wanted < findReviewEnd(view, folderOf(name), deps.clock.now());
    return isShorter ? (view.secret(name) ?? []) : [];
  });
}

/** A change of keys or of replicas changes no definition. */
function listChanges(
  command: Command,
): readonly { readonly name: string; readonly steps: readonly Step[] }[] {
  if (command.kind === "change_secrets") return command.secrets;
  return "arn" in command ? [{ name: command.name, steps: [command] }] : [];
}

function protects(secret: SecretRecord): boolean {
  return secret.definition?.isProtected === true && definesEnvironment(secret);
}

function identify({ name, arn, tags = [] }: SecretRecord): ActionDefinition {
  return { name, arn, tags: [...tags] };
}

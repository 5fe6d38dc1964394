// The words for what a new environment takes over because of its name.
import { commandLine } from "../../../contract/commands/remedy.ts";
import type { BatchEffect, Leftovers } from "../../../generated/public-contract.ts";

/** None of this needs a decision, because tokens and grants often come before their environment. */
export function describeLeftovers(effect: BatchEffect | undefined): readonly string[] {
  const all = (effect?.environments ?? []).flatMap(({ leftovers }) => leftovers);
  return all.flatMap((each) =>
    [describeTokens, describeGrants, describeDeleted, describeProtection].flatMap((describe) =>
      describe(each),
    ),
  );
}

function describeTokens({ folder, serviceTokens, otherServiceTokens }: Leftovers): string[] {
  const all = withHidden(serviceTokens, otherServiceTokens);
  return all === "" ? [] : [`${folder} already has service tokens: ${all}.`];
}

function describeDeleted({ folder, hasDeletedSecrets }: Leftovers): string[] {
  if (hasDeletedSecrets !== true) return [];
  return [
    `${folder} has deleted secrets, and a variable of the same name gets their earlier values as its history.`,
  ];
}

function describeProtection({ folder, isProtected }: Leftovers): string[] {
  if (isProtected !== true) return [];
  const ending = commandLine("env update", folder, { noProtect: true });
  return [`${folder} was protected when it was deleted, and will be again. To end that: ${ending}`];
}

function describeGrants({ folder, grants, otherGrants }: Leftovers): string[] {
  const all = withHidden(grants, otherGrants);
  return all === "" ? [] : [`${folder} already has grants: ${all}.`];
}

function withHidden(names: readonly string[], others = 0): string {
  const rest = names.length > 0 ? `${others} more` : `${others} that you may not see`;
  return (others > 0 ? [...names, rest] : names).join(", ");
}

// Completes a plan whose new values refer to secrets outside the environment.
//
// Suppose that a user sets SMTP_URL to a value with `{{holdfast:keys/MAIL}}`. The plan must
// add `keys/MAIL` to the definition's `uses`, or the server would not follow the reference.
import type { Plan, Step } from "./changes.ts";
import { definitionName, definitionText } from "../../../contract/environment-definition.ts";
import { batchLimits } from "../../../contract/batch-limits.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { BatchEffect } from "../../../generated/public-contract.ts";
import { referencesIn } from "./links.ts";
import type { LoadedFolder } from "./load.ts";
import { emptyDefinition, type Change } from "./read-definitions.ts";
import type { Content } from "./variables.ts";

/** Returns the secrets outside `folders` to which a value refers by name. ARNs are left out. */
export function outsideReferences(
  value: Content | undefined,
  folders: readonly string[],
): string[] {
  if (typeof value !== "string") return [];
  const ignoredPrefixes = ["./", "arn:", ...folders];
  const ids = referencesIn(value).map(({ secretId }) => secretId);
  return ids.filter((id) => !ignoredPrefixes.some((prefix) => id.startsWith(prefix)));
}

/**
 * Extends a plan so that the same batch stores the implicit definition, if any, and adds outside
 * secrets to `uses`. `typed` maps each variable to the outside secrets whose names the user has
 * just typed. Before it applies the plan, the caller must pass its effect to `refuseDeclaration`.
 */
export function withDefinition(
  plan: Plan,
  home: LoadedFolder,
  implicit: Change | undefined,
  typed: ReadonlyMap<string, readonly string[]>,
): Plan {
  const before = implicit ? emptyDefinition : home.definition;
  if (before === undefined) return plan;
  const declared = new Set<string>();
  const steps = plan.steps.map((step): Step => {
    const added = typed.get(step.name)?.filter((name) => !before.uses.includes(name)) ?? [];
    if (added.length === 0 || step.action === "cannot") return step;
    for (const name of added) declared.add(name);
    const note = `the environment now uses ${added.join(", ")}, which its readers must be allowed to read`;
    const action = step.action === "unchanged" ? "update" : step.action;
    return { ...step, action, notes: [...step.notes, note] };
  });
  // One more change must not split a full batch, which would then not be atomic.
  const defines =
    implicit !== undefined &&
    plan.changes.some(({ action }) => action !== "delete") &&
    plan.changes.length !== batchLimits.changes;
  if (declared.size === 0 && !defines) return plan;
  const definition = { ...before, uses: [...before.uses, ...declared] };
  const { action, tags } = implicit ?? { action: "update" };
  const change = {
    name: definitionName(home.prefix),
    action,
    tags,
    expectedVersionId: home.definitionVersionId,
    versions: [{ secretString: definitionText(definition) }],
  };
  return { steps, changes: [change, ...plan.changes], definition, declared: [...declared] };
}

/**
 * Says why the plan may not declare its references, or returns undefined if it may. Another person
 * could have stored a reference to a secret that they cannot read, and a declaration would make it
 * resolve. The effect counts a secret as a new source only if no stored value refers to it.
 */
export function refuseDeclaration(
  { declared = [], changes }: Plan,
  home: string,
  effect: BatchEffect | undefined,
): { readonly problem: string; readonly remedy: string } | undefined {
  const own = effect?.environments.find(({ folders }) => folders.join() === home);
  const isChecked = own !== undefined && !own.uncheckedValues && !own.omittedVariables;
  const use = declared.filter(
    (name) => !isChecked || !own.newSources.some(({ source }) => source === name),
  );
  if (use.length === 0) return undefined;
  const problem = isChecked
    ? `A stored value of ${home} already refers to ${use.join(", ")}`
    : `It is not known whether a stored value of ${home} already refers to ${use.join(", ")}`;
  const command = quotedCommand(
    changes[0]?.action === "create" ? "env create" : "env update",
    home,
    { use },
  );
  return {
    problem,
    remedy: `If everyone who may write ${home} may have that value, first run ${command}.`,
  };
}

// Completes a plan whose new values refer to secrets outside the environment.
//
// Suppose that a user sets SMTP_URL to a value that contains `{{holdfast:keys/MAIL}}`. The plan
// must reject the value if `keys/MAIL` does not exist, because a mistyped name would stop `run` for
// every reader. The plan must also add `keys/MAIL` to the definition's `uses`, or the server would
// not follow the reference.
import type { Plan, Step } from "./changes.ts";
import { definitionName, definitionText } from "../../../contract/environment-definition.ts";
import { referencesIn } from "./links.ts";
import type { LoadedFolder } from "./load.ts";
import type { Content } from "./variables.ts";

/** Says whether a secret exists. `hidden` means that the caller is not allowed to find out. */
export type Presence = "found" | "missing" | "hidden";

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
 * Rejects a step if its value refers to a missing secret, and adds a note if it refers to a hidden
 * one. The caller looks up the names from `outsideReferences`, and passes the results in
 * `presences`.
 */
export function withOutsideChecked(
  step: Step,
  value: Content | undefined,
  presences: ReadonlyMap<string, Presence | undefined>,
): Step {
  if (["cannot", "unchanged"].includes(step.action)) return step;
  const ids = outsideReferences(value, []);
  const missing = ids.find((id) => presences.get(id) === "missing");
  if (missing !== undefined) {
    const notes = [`it refers to ${missing}, which does not exist`];
    return { name: step.name, action: "cannot", notes, obstacle: "reference" };
  }
  const hidden = ids.find((id) => presences.get(id) === "hidden");
  if (hidden === undefined) return step;
  return { ...step, notes: [...step.notes, `it refers to ${hidden}, which you cannot see`] };
}

/**
 * Extends a plan so that the same batch adds outside secrets to the definition's `uses`. `typed`
 * maps each variable to the outside secrets whose names the user has just typed.
 *
 * Never pass a name that was already in a stored value. Another person could have stored a
 * reference to a secret that they cannot read, and this user would unknowingly authorize it.
 */
export function withUses(
  plan: Plan,
  { prefix, definition, definitionVersionId }: LoadedFolder,
  typed: ReadonlyMap<string, readonly string[]>,
): Plan {
  if (definition === undefined) return plan;
  const uses = new Set(definition.uses);
  const steps = plan.steps.map((step): Step => {
    const added = typed.get(step.name)?.filter((name) => !definition.uses.includes(name)) ?? [];
    if (added.length === 0 || step.action === "cannot") return step;
    for (const name of added) uses.add(name);
    const note = `the environment now uses ${added.join(", ")}, which its readers must be allowed to read`;
    const action = step.action === "unchanged" ? "update" : step.action;
    return { ...step, action, notes: [...step.notes, note] };
  });
  if (uses.size === definition.uses.length) return plan;
  const wanted = { ...definition, uses: [...uses] };
  const change = {
    name: definitionName(prefix),
    action: "update",
    expectedVersionId: definitionVersionId,
    versions: [{ secretString: definitionText(wanted) }],
  } as const;
  return { steps, changes: [change, ...plan.changes], definition: wanted };
}

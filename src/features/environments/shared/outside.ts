// References to secrets outside an environment. A mistyped one would stop `run` for everyone.
import type { Plan, Step } from "./changes.ts";
import { definitionName, definitionText } from "../../../contract/environment-definition.ts";
import { referencesIn } from "./links.ts";
import type { LoadedFolder } from "./load.ts";
import type { Content } from "./variables.ts";

export type Presence = "found" | "missing" | "hidden";

export function outsideReferences(
  value: Content | undefined,
  folders: readonly string[],
): string[] {
  const ids = typeof value === "string" ? referencesIn(value).map(({ secretId }) => secretId) : [];
  return ids.filter((id) => !["./", "arn:", ...folders].some((each) => id.startsWith(each)));
}

/** `presences` has the outcome for each of `outsideReferences`. */
export function withOutsideChecked(
  step: Step,
  value: Content | undefined,
  presences: ReadonlyMap<string, Presence | undefined>,
): Step {
  if (["cannot", "unchanged"].includes(step.action)) return step;
  const first = (presence: Presence): string | undefined =>
    outsideReferences(value, []).find((id) => presences.get(id) === presence);
  const [missing, hidden] = [first("missing"), first("hidden")];
  if (missing !== undefined) {
    const notes = [`it refers to ${missing}, which does not exist`];
    return { name: step.name, action: "cannot", notes, obstacle: "reference" };
  }
  if (hidden === undefined) return step;
  return { ...step, notes: [...step.notes, `it refers to ${hidden}, which you cannot see`] };
}

/**
 * Adds to the definition's `uses`, in the same batch. `typed` has, by variable, the outside secrets
 * that the caller has just typed. One that another person has stored must never be among them.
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

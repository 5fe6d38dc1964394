// References to secrets outside an environment. A mistyped one would stop `run` for everyone.
import type { Step } from "./changes.ts";
import { referencesIn } from "./links.ts";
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

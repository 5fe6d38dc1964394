// How the command line and the console describe the orphans of an environment.
import type { AdoptedChange, OrphanEntry } from "../../../generated/public-contract.ts";
import { definitionName } from "../../../contract/environment-definition.ts";

export interface OrphanGroup {
  readonly prefix: string;
  /** How many variables have orphans, who wrote them, and when. */
  readonly summary: string;
}

/** A server before 0.7.0 names no groups. */
export function orphanGroups(orphans: readonly OrphanEntry[]): readonly OrphanGroup[] {
  return [...new Set(orphans.flatMap(({ group }) => group ?? []))].map((prefix) => {
    const own = orphans.filter(({ group }) => group === prefix);
    const names = new Set(own.map(({ name }) => name));
    const definition = names.delete(definitionName(prefix)) ? ["the definition"] : [];
    const variables =
      names.size > 0 ? [`${names.size} variable${names.size === 1 ? "" : "s"}`] : [];
    const authors = new Set(own.map(({ writtenBy = "an unknown author" }) => writtenBy));
    const last = own.reduce((at, { writtenAt = 0 }) => Math.max(at, writtenAt), 0);
    const what = [...variables, ...definition].join(" and ");
    const summary = `${what}, by ${[...authors].join(", ")}, last at ${new Date(last).toISOString()}`;
    return { prefix, summary };
  });
}

/** The secrets whose later changes an adoption replaces, for each of which it needs consent. */
export function changedSince(
  changes: readonly Partial<Record<keyof AdoptedChange, unknown>>[],
): string[] {
  return changes.flatMap((each) => (each.changedSince ? String(each.name) : []));
}

export function adoptedLine({ name, kind, changedSince: isChanged }: AdoptedChange): string {
  return `${kind} ${name}${isChanged ? " (it has changed since the write was lost)" : ""}`;
}

export function relatedWarning(related: readonly string[]): string | undefined {
  if (related.length === 0) return undefined;
  return `The same author changed ${related.join(", ")} at the same time, probably in the same batch. Decide on them together, or half of that change takes effect.`;
}

// Describes orphans in the same words for the command line and the console. An orphan is an
// unreplicated write that was retained after a failover. The server puts each orphan into a group,
// which is usually its environment.
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { AdoptedChange, OrphanEntry } from "../../../generated/public-contract.ts";
import { definitionName } from "../../../contract/environment-definition.ts";

export interface OrphanGroup {
  readonly prefix: string;
  /** The summary says how many variables have orphans, who wrote them, and when. */
  readonly summary: string;
}

export function orphanGroups(orphans: readonly OrphanEntry[]): readonly OrphanGroup[] {
  const prefixes = new Set(orphans.flatMap(({ group }) => group ?? []));
  return [...prefixes].map((prefix) => {
    const inGroup = orphans.filter(({ group }) => group === prefix);
    return { prefix, summary: summarizeGroup(prefix, inGroup) };
  });
}

function summarizeGroup(prefix: string, orphans: readonly OrphanEntry[]): string {
  const names = new Set(orphans.map(({ name }) => name));
  const hasDefinition = names.has(definitionName(prefix));
  const variables = hasDefinition ? names.size - 1 : names.size;
  const contents: string[] = [];
  if (variables > 0) contents.push(`${variables} variable${variables === 1 ? "" : "s"}`);
  if (hasDefinition) contents.push("the definition");

  const authors = new Set(orphans.map(({ writtenBy = "an unknown author" }) => writtenBy));
  const lastWrittenAt = orphans.reduce((last, { writtenAt = 0 }) => Math.max(last, writtenAt), 0);
  const time = new Date(lastWrittenAt).toISOString();
  return `${contents.join(" and ")}, by ${[...authors].join(", ")}, last at ${time}`;
}

/**
 * Returns the names of the secrets that have changed since their writes were lost. Adopting the
 * orphans, which means applying the lost writes, would overwrite those later changes. The server
 * therefore rejects the adoption unless the request lists each of these names in `forced`.
 */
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

export function findAdoptionHazards(changes: Parameters<typeof changedSince>[0]): Hazard[] {
  return changedSince(changes).map((name) => hazard("orphans_changed_since", { name }));
}

// Finds the secrets that a sync would send where its owner may not expect them. An owner must
// accept each in a plan, because anyone who may write one variable can bring them about.
//
// For example, a sync leaves out PAY_KEY, and a writer sets TITLE to `{{holdfast:./PAY_KEY}}`.
import { isSelected } from "../../core/services/access/sync-records.ts";
import type { SyncedVariable } from "../../core/services/extensions.ts";
import type { Sync, SyncStatus } from "../../generated/record-types.ts";
import { parseDestination } from "./destinations/table.ts";

export interface Exposure {
  /** Names the variable and the stored value that it would reveal. A consent stores this. */
  readonly id: string;
  readonly name: string;
  readonly reason: "left out" | "public";
  /** When the variable was created, or last got other references. */
  readonly since: number;
  readonly hasReferences: boolean;
}

type Selection = Pick<Sync, "destination" | "only" | "except">;

export function findExposures(sync: Selection, variables: readonly SyncedVariable[]): Exposure[] {
  const { kind } = parseDestination(sync.destination);
  const origins = variables
    .filter(({ name }) => !isSelected(sync, name))
    .flatMap(({ parts, overridden }) => [
      ...overridden,
      ...parts.map(({ secret, key }) => ({ name: secret.name, key })),
    ]);
  const leftOut = Map.groupBy(origins, ({ name }) => name);
  const selected = variables.filter(({ name }) => isSelected(sync, name));
  const copied = new Set(selected.map(({ parts: [own] }) => own?.id));
  // A reference to another copied variable reveals nothing that this variable does not.
  const isLeftOut = ({ id, secret, key }: SyncedVariable["parts"][number], at: number): boolean =>
    (at === 0 || !copied.has(id)) &&
    (leftOut.get(secret.name) ?? []).some((each) => (each.key ?? key) === (key ?? each.key));
  return selected
    .filter(({ value }) => value !== "")
    .flatMap(({ name, parts }) => {
      const reason = kind.isPublic?.(name) === true ? "public" : "left out";
      const dates = parts.map(
        ({ secret, versionId, refers }) =>
          (refers ? secret.versions.get(versionId)?.createdAt : undefined) ?? secret.createdAt,
      );
      const facts = { name, reason, since: Math.max(...dates) } as const;
      return parts
        .filter((part, at) => !part.isSetting && (reason === "public" || isLeftOut(part, at)))
        .map(({ id }) => ({ ...facts, id: `${name} ${id}`, hasReferences: parts.length > 1 }));
    });
}

/**
 * Returns the names of `--except` that a rename may have removed. Those that were already missing
 * when the sync was last current do not count, and a suspicion lasts until it is current again.
 */
export function findVanished(
  { except }: Selection,
  variables: readonly string[],
  { missing, vanished }: Pick<SyncStatus, "missing" | "vanished">,
): string[] {
  return except.filter(
    (name) => vanished.includes(name) || !(variables.includes(name) || missing.includes(name)),
  );
}

/** Returns the environment's date of change in the last accepted plan. */
export function findAcceptedAt({ consent, resumedAt }: Sync): number {
  return consent?.at ?? resumedAt;
}

/**
 * A consent from below feature level 20 lists no exposures, and covers those that existed at its
 * time. Any consent also covers a variable without references that existed at its time, even if a
 * left-out variable later refers to that variable.
 */
export function findUnaccepted(sync: Sync, exposures: readonly Exposure[]): Exposure[] {
  const { exposed = [], at } = sync.consent ?? {};
  return exposures.filter(({ id, reason, since, hasReferences }) => {
    const isAcceptedByDate = at === undefined || (reason === "left out" && !hasReferences);
    return !exposed.includes(id) && !(isAcceptedByDate && since <= findAcceptedAt(sync));
  });
}

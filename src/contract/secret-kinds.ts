// The kinds of secret whose value is produced for each reader, by their owning service. The core
// asks what a secret can do; the feature that serves a kind supplies its behaviour.
import { leaseService, parseLeaseVersion, leasedName } from "./leases.ts";
import { leasedReason } from "./skip-leased.ts";
import { quotedCommand } from "./commands/remedy.ts";

export interface ProducedKind {
  /** The error of an operation that needs a stored value. */
  readonly error: "secret_leased";
  /** Why a tool cannot copy its value, and what to do instead. */
  readonly withoutValue: string;
  /**
   * The versions to drop once one is added, given all in their order. Part of the state machine.
   */
  readonly outdated: (versionIds: readonly string[]) => readonly string[];
}

export const producedKinds: ReadonlyMap<string | undefined, ProducedKind> = new Map([
  [
    leaseService,
    {
      error: "secret_leased",
      withoutValue: `${leasedReason}. Create it again with ${quotedCommand("lease create")}`,
      outdated: pastPeriods,
    },
  ],
]);

/** A leased secret keeps its last 20 versions, and the last one of each of its last 20 periods. */
function pastPeriods(ids: readonly string[]): readonly string[] {
  const lastOfPeriod = new Map(ids.map((id) => [parseLeaseVersion(id)?.expiresAt, id]));
  const kept = [...lastOfPeriod.values()].slice(-20);
  return ids.slice(0, -20).filter((id) => !kept.includes(id));
}

/** Why a database user with this name must not be rotated, if it must not. */
export function reservedUserReason(name: string): string | undefined {
  // Anywhere in the name: a server may strip quotes or spaces, or cut off the end.
  return leasedName.test(name) ? "is a leased login, which ends with its lease" : undefined;
}

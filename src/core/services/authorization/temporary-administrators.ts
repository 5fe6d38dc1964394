// Decides when a bootstrap or recovery credential expires. Neither is stored. Its ID states its
// terms, so the leader can apply them to a call that another node has authenticated and forwarded.
import type { EpochMs } from "../../../base/ids.ts";
import type { Principal } from "../../access/principal.ts";
import type { KnownPrincipals } from "./known-principals.ts";

/** How long a token of `cluster make-administrator` is valid. */
export const administratorLifetimeMs = 60 * 60 * 1_000;

/** Both times are in ISO 8601. */
export interface OneTimeTerms {
  readonly createdAt?: string | undefined;
  readonly until?: string | undefined;
}

const oneTimeForm = /^one-time(?: from (?<from>\S+))?(?: until (?<until>\S+))?$/;
const recoveryPrefix = "recovery until ";

/**
 * The ID of the one-time credential in an administrator file. It is valid until another
 * administrator takes over, or until `until` if that is earlier.
 *
 * A takeover before `createdAt` does not count. For example, a file that is made in June for a
 * region whose administrator took over in March is meant to restore the operator's access.
 */
export function oneTimeCredential({ createdAt, until }: OneTimeTerms): string {
  const start = createdAt === undefined ? "" : ` from ${createdAt}`;
  const end = until === undefined ? "" : ` until ${until}`;
  return `one-time${start}${end}`;
}

/** The ID of a token from a node's operator socket. Only time ends it. */
export function recoveryCredential(until: string): string {
  return `${recoveryPrefix}${until}`;
}

export function hasRecoveryCredential({ kind, credential }: Principal): boolean {
  return kind === "administrator" && credential?.startsWith(recoveryPrefix) === true;
}

/** Whether the credential is one of the two above, and has expired or been superseded. */
export function isTemporaryCredentialSpent(
  { credential }: Principal,
  known: Pick<KnownPrincipals, "administratorReplacedAt">,
  now: EpochMs,
): boolean {
  if (credential === undefined) return false;
  if (credential.startsWith(recoveryPrefix)) {
    return Date.parse(credential.slice(recoveryPrefix.length)) <= now;
  }
  const terms = oneTimeForm.exec(credential)?.groups;
  if (terms === undefined) return false;
  const { from, until } = terms;
  if (until !== undefined && Date.parse(until) <= now) return true;
  const replacedAt = known.administratorReplacedAt();
  return replacedAt !== undefined && (from === undefined || replacedAt >= Date.parse(from));
}

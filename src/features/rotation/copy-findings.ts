// Decides whether each occurrence of a credential that remaining-copies.ts finds is a copy, and
// writes the finding for the rotation check. A copy holds the rotated credential itself instead of
// a reference to it, and so stops working after a rotation.
//
// An equal password is not always a copy. If the rotated login is `app` at the host `db`, then
// postgres://app:PASSWORD@db/shop is a copy and fails the check. The same URL with the host
// `reports` gets only a warning, unless a rotation generated that password. A finding names
// secrets, and never quotes a value.
//
// An occurrence is an objection only if it is certainly a copy, and its password works now. It is
// certain if the account is the same, or if the password cannot be equal by chance. The previous
// password works if two users alternate. The `verdict` of a finding is the one for a login that an
// earlier release set up, and objections.ts decides it for the others.
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { canonicalHost, engineAtPort, minDistinctLength } from "../environments/api.ts";
import type { Endpoint } from "../../contract/login-grammar.ts";
import type { JudgedFinding } from "./subject.ts";

/** The secret whose rotation is being checked. */
export interface RotatedSecret {
  readonly secret: SecretRecord;
  /** The passwords or tokens in the version AWSCURRENT. */
  readonly current: readonly string[];
  /** The passwords or tokens in the version AWSPREVIOUS. */
  readonly previous: readonly string[];
  /** The database's host. It is empty if the secret is not a database login. */
  readonly host: string;
  readonly port: number | undefined;
  /** Lists the database's other addresses, such as a connection pooler's. */
  readonly aliases: readonly Endpoint[];
  /** This is true once the login has been rotated, because nobody then chose its password. */
  readonly isGenerated: boolean;
  /** The user's name without the suffix `_clone`. It is empty if the secret names no user. */
  readonly user: string;
  /** Whether rotations switch between two users, such as `app` and `app_clone`. */
  readonly alternates: boolean;
}

/** A secret, or a field of a secret, that contains the credential itself and not a reference. */
export interface Occurrence {
  readonly secretName: string;
  /** Whether the secret has the current credential, as opposed to the previous one. */
  readonly isCurrent: boolean;
  /** Whether the secret is in the same folder as the rotated secret. */
  readonly isInSameFolder: boolean;
  /** Whether the rotated login's host appears anywhere in the secret's value. */
  readonly mentionsHost: boolean;
  /** Whether the rotated login's user appears anywhere in the secret's value. */
  readonly mentionsUser: boolean;
}

/** Says whether a login is for the same server and user as the rotated secret. */
export type AccountMatch = "same" | "other" | "unknown";

export function withoutCloneSuffix(user: string): string {
  return user.replace(/_clone$/i, "");
}

export function matchAccount(
  endpoints: readonly Endpoint[],
  user: string | undefined,
  rotated: RotatedSecret,
): AccountMatch {
  if (endpoints.length === 0) return "unknown";
  const isSameServer = endpoints.some(({ host, port }) =>
    [rotated, ...rotated.aliases].some(
      (known) =>
        canonicalHost(host) === canonicalHost(known.host) && mayBeSamePort(port, known.port),
    ),
  );
  // A login with an absent or empty user is assumed to be for the rotated user.
  const name = user && withoutCloneSuffix(user);
  const isSameUser = !name || name === rotated.user;
  return isSameServer && isSameUser ? "same" : "other";
}

/** An omitted port matches the default port of any kind of database, such as 5432 or 3306. */
function mayBeSamePort(one: number | undefined, other: number | undefined): boolean {
  if (one === other) return true;
  const isOneOmitted = !one || !other;
  return isOneOmitted && engineAtPort(one ?? other) !== undefined;
}

/**
 * Decides whether the occurrence at `location`, such as `job/config#url`, is a copy. `matches`
 * describes the logins that take their password from there, and is empty if no login does.
 */
export function judgeOccurrence(
  location: string,
  occurrence: Occurrence,
  matches: ReadonlySet<AccountMatch>,
  rotated: RotatedSecret,
): JudgedFinding {
  const { secretName, isCurrent, isInSameFolder, mentionsHost, mentionsUser } = occurrence;
  const objection = { code: "copy", acceptAs: secretName, secret: secretName } as const;
  if (matches.has("other") && !matches.has("same")) {
    // What looks like another server may be a connection pooler or a replica of the rotated
    // database, where a rotation would break this login. If the login has the current password, the
    // finding is therefore a warning, which has the verdict `untried`.
    const sentence = `${location} has the same password for another server or user, and will keep it.`;
    if (!isCurrent) return { verdict: "works", sentence };
    if (!rotated.isGenerated) return { verdict: "untried", copy: secretName, sentence };
    const advice = `If it reaches this database, replace the password with ${suggestReferences(rotated)}.`;
    return { verdict: "untried", copy: secretName, sentence: `${sentence} ${advice}`, objection };
  }
  const isCopy = matches.has("same") || isInSameFolder || (mentionsHost && mentionsUser);
  if (!isCopy) {
    const sentence = `${location} has the same password, for an unknown server. If it is this one, replace it with ${suggestReferences(rotated)}.`;
    // A long password does not match by chance.
    const isCertain =
      isCurrent && rotated.current.some(({ length }) => length >= minDistinctLength);
    if (!isCertain) return { verdict: "untried", sentence };
    return { verdict: "untried", sentence, copy: secretName, risk: secretName, objection };
  }
  const what = isCurrent
    ? "a copy of the credential, which stops working after a rotation"
    : "the credential from before the last rotation";
  const sentence = `${location} holds ${what}. Replace it with ${suggestReferences(rotated)}.`;
  // If two users alternate, the previous password still works, and the next rotation changes it.
  const stillWorks = isCurrent || rotated.alternates;
  return { verdict: "fails", copy: secretName, sentence, ...(stillWorks && { objection }) };
}

function suggestReferences({ secret: { name }, alternates }: RotatedSecret): string {
  const user = alternates ? `, and its user with {{holdfast:${name}#username}}` : "";
  return `a reference, such as {{holdfast:${name}#password}} (in a URL, {{holdfast:${name}#password|url}})${user}`;
}

export function fixedUserFinding(location: string, { secret }: RotatedSecret): JudgedFinding {
  const secretName = location.replace(/#[^]*/, "");
  return {
    verdict: "fails",
    copy: secretName,
    objection: { code: "fixed_user", acceptAs: secretName, secret: secretName },
    sentence: `${location} has a fixed user, but each rotation changes the user too. Replace the user with {{holdfast:${secret.name}#username}}.`,
  };
}

export function gapFinding(why: string): JudgedFinding {
  return { ...denialFinding(why), isCutShort: true };
}

/** An owner rarely may read every secret of the region, so this gap is no hazard. */
export function denialFinding(why: string): JudgedFinding {
  return { verdict: "untried", sentence: `Copies of the credential may be missed: ${why}.` };
}

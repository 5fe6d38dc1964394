// What a principal is at this moment: the policies that have a say about it, or that it has lost
// what it signed in with.
import { remembering } from "../../base/remembering.ts";
import type { FactTag } from "../../access/access-facts.ts";
import type { AttachedPolicy } from "../../access/decide.ts";
import { compilePolicy, type CompiledPolicy } from "../../access/compiled-policy.ts";
import type { Principal } from "../../access/principal.ts";
import type { Session, SessionRole } from "../../access/session.ts";
import { assert } from "../../base/assert.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { AccessTag } from "../../generated/record-types.ts";
import type { KnownPrincipal, KnownPrincipals } from "./known-principals.ts";

export interface Standing {
  readonly identity: readonly AttachedPolicy[];
  readonly boundary: AttachedPolicy | undefined;
  readonly tags: readonly FactTag[];
  /** What a session was limited to when it was begun. */
  readonly session?: AttachedPolicy | undefined;
  /** Of a session, its role's. */
  readonly roleArn?: string | undefined;
}

/**
 * `revoked`: it lost what it signed in with. `expired`: that was good for a while only. `unknown`:
 * of a kind that only a newer release has.
 */
export type NoStanding = "expired" | "revoked" | "unknown";

/** By which a value would leave the region, or somebody would be somebody else. */
export const neverImplied = [
  "secretsmanager:GetSecretValue",
  "secretsmanager:BatchGetSecretValue",
  "holdfast:GetOrphan",
  "sts:AssumeRole",
];

/**
 * The administrator of the configuration file has one policy, which allows everything but to read
 * values. As with anybody else, a policy of a secret may still deny.
 */
const administrator = { name: "Administrator", policy: allowingAllBut(neverImplied) };

export function standingOf(
  principal: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): Standing | NoStanding {
  switch (principal.kind) {
    case "administrator":
      return isSpent(principal, known, now) ? "revoked" : asAdministrator(principal, known);
    case "session":
      return inSession(principal, known, now);
    case "user":
      return asUser(principal, known, now);
    // What a node may is asked before, and a newer release has kinds that are not known here.
    case "node":
    default:
      return "unknown";
  }
}

function asUser(principal: Principal, known: KnownPrincipals, now: EpochMs): Standing | NoStanding {
  const { credential, userId } = principal;
  const id = credential === undefined ? idOf(principal.arn) : known.holderOf(credential, now);
  const found = id === undefined ? undefined : known.principal(id);
  if (found === undefined || found.record.uniqueId !== userId) return "revoked";
  if (found.record.disabled) return "revoked";
  const { identity, boundary, record } = found;
  return { identity, boundary, tags: record.tags };
}

/**
 * Whoever shall read values with these credentials is granted it as a user of the same name: the
 * policies of that user count too. One under a permissions boundary grants nothing.
 */
function asAdministrator(principal: Principal, known: KnownPrincipals): Standing {
  const granted = known.principal(idOf(principal.arn));
  const counts = granted?.record.disabled === false && granted.boundary === undefined;
  const identity = [administrator, ...(counts ? granted.identity : [])];
  return { identity, boundary: undefined, tags: [] };
}

/**
 * Of a session, what its role is now. What a record names for later outlives the session, as long
 * as there is the role: it may still no more than the session did.
 */
function inSession(
  { credential, session }: Principal,
  known: KnownPrincipals,
  now: EpochMs,
): Standing | NoStanding {
  const role = session && stillThere(session.role, known);
  if (session === undefined || role === undefined) return "revoked";
  const end = credential === undefined ? undefined : endOf(session, known, now);
  if (end !== undefined) return end;
  const { policy, tags = [] } = session;
  return {
    identity: role.identity,
    boundary: role.boundary,
    tags: mergedTags(role.record.tags, tags),
    session: policy === undefined ? undefined : known.compiled("session policy", policy, "session"),
    roleArn: role.record.arn,
  };
}

/** Those of the session take the place of those of the role with the same key. */
function mergedTags(ofRole: readonly AccessTag[], given: readonly FactTag[]): readonly FactTag[] {
  const replaced = new Set(given.map(({ key }) => key?.toLowerCase()));
  return [...ofRole.filter(({ key }) => !replaced.has(key.toLowerCase())), ...given];
}

/** Whether its time is over, or it was ended before, with its role's others or who began it. */
export function endOf(
  { expiresAt, role, begunBy = [] }: Session,
  known: KnownPrincipals,
  now: EpochMs,
): "expired" | "revoked" | undefined {
  const isAsThen = (then: SessionRole): boolean => {
    const found = stillThere(then, known);
    return found !== undefined && (found.record.sessionsEnded ?? 0) === then.sessionsEnded;
  };
  if (expiresAt <= now) return "expired";
  return [role, ...begunBy].every(isAsThen) ? undefined : "revoked";
}

function stillThere(
  { id, uniqueId }: Pick<SessionRole, "id" | "uniqueId">,
  known: KnownPrincipals,
): KnownPrincipal | undefined {
  const found = known.principal(id);
  const isSame = found?.record.uniqueId === uniqueId && !found.record.disabled;
  return isSame ? found : undefined;
}

/**
 * What the administrator of the configuration file signs in with, if only for the start: until
 * somebody else has taken over, or the time that is said in ISO 8601.
 */
export function oneTimeCredential(until: string | undefined): string {
  return until === undefined ? "one-time" : `one-time until ${until}`;
}

/** Whether it was for the start only, and that is over. */
export function isSpent({ credential }: Principal, known: KnownPrincipals, now: EpochMs): boolean {
  if (credential === undefined) return false;
  const [isOneTime, until] = /^one-time(?: until (.+))?$/.exec(credential) ?? [];
  if (isOneTime === undefined) return false;
  return known.isAdministratorReplaced() || (until !== undefined && Date.parse(until) <= now);
}

/** Of whom a record names that was written for later: whatever it signed in with then. */
const idOf = remembering((arn) => arn.slice(arn.lastIndexOf(":") + 1));

function allowingAllBut(actions: readonly string[]): CompiledPolicy {
  const statement = { Effect: "Allow", NotAction: actions, Resource: "*" };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), "identity");
  assert(compilation.ok, "the administrator's policy is one");
  return compilation.policy;
}

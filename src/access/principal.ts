// Who asks. A principal is what authentication proves; what it may do is decided elsewhere.
import type { FactTag } from "./access-facts.ts";
import type { EpochMs } from "../base/ids.ts";

export interface Principal {
  /** Such as `arn:aws:iam::000000000000:user/administrator`. */
  readonly arn: string;
  /** The account of the region, twelve digits. */
  readonly account: string;
  /**
   * `administrator`: the one of the configuration file. `user`: one that the region's records know.
   * `session`: somebody who acts as a role for a while; `session` says as which. `node`: a node of
   * the region by itself, of which no public wire knows.
   */
  readonly kind: "administrator" | "node" | "session" | "user";
  /** Never given to another, however often the name is. Absent where the name is not in records. */
  readonly userId?: string | undefined;
  /**
   * The public id of what it signed in with. It is looked up again behind the read barrier, when it
   * is decided what the principal may: what was taken back meanwhile is good nowhere any more.
   * Absent where a record names somebody for later, such as who configured a rotation.
   */
  readonly credential?: string | undefined;
  /** Of the kind `session` only, and always there. */
  readonly session?: Session | undefined;
  /** The region that the request was signed for, if this region only stands in for it. */
  readonly signedFor?: string | undefined;
}

/** Whose share a caller takes of what is limited: all sessions of a role have one. */
export function shareOf({ arn, session }: Principal): string {
  return session?.role.id ?? arn;
}

// A session: somebody who acts as a role for a while. What it may is what the role may, and no more
// than its own policy allows, if it has one.

export interface Session {
  /** Such as `ci-run-4711`: whoever began it chose it. The last part of the caller's ARN. */
  readonly name: string;
  readonly role: SessionRole;
  /** As `aws:TokenIssueTime` tells it. */
  readonly issuedAt: EpochMs;
  readonly expiresAt: EpochMs;
  /** The text of a policy that limits what the role's policies allow. Absent: nothing does. */
  readonly policy?: string | undefined;
  /** `aws:PrincipalTag/<key>`; each takes the place of the role's tag of the same key. */
  readonly tags?: readonly FactTag[] | undefined;
  /**
   * Principals of the region by whom it was begun, if it was by any: a user, or the role of a
   * session and whoever began that one. It ends when one of them is disabled or removed, too.
   */
  readonly begunBy?: readonly SessionRole[] | undefined;
}

/** A principal as it was when the session began. */
export interface SessionRole {
  /** What the region's records find it by, such as `role/deployer`. */
  readonly id: string;
  /** Never given to another, however often the name is. */
  readonly uniqueId: string;
  /** How often all sessions of the role had been ended by then. */
  readonly sessionsEnded: number;
}

/** Who calls in a session, as AWS names it in policies and in CloudTrail. */
export function sessionCaller(
  account: string,
  { name, role }: Pick<Session, "name" | "role">,
): { readonly arn: string; readonly userId: string } {
  const roleName = role.id.slice(role.id.indexOf("/") + 1);
  return {
    arn: `arn:aws:sts::${account}:assumed-role/${roleName}/${name}`,
    userId: `${role.uniqueId}:${name}`,
  };
}

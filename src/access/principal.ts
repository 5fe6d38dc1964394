// Who asks. A principal is what authentication proves; what it may do is decided elsewhere.
import type { Session } from "./session.ts";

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

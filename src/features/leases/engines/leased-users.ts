// What leases need of a session with a database. Every method is safe to repeat.
import type { Credential } from "../../rotation/api.ts";

export interface LeasedUser extends Credential {
  /** In epoch milliseconds. */
  readonly expiresAt: number;
}

/** What dropping users cannot end. */
export interface Survey {
  /** The servers that replicate this one. Their sessions cannot be ended from here. */
  readonly replicas: number;
  /** The users whose objects would stop working without them. `drop` locks and keeps them. */
  readonly definers: readonly Definer[];
  /** The names of the scheduled events that run as the role. A holder may have made one. */
  readonly events: readonly string[];
}

export interface Definer {
  readonly username: string;
  readonly isLocked: boolean;
  /** A message that names its objects, and how to free the user of them. */
  readonly remedy: string;
}

/** All but `tryAsUser` need the superuser's session. Methods throw `RotationError`. */
export interface LeasedUsers {
  /** The database's clock, in epoch milliseconds. */
  now(): Promise<number>;
  /** The users whose name starts with `prefix`. */
  list(prefix: string): Promise<readonly string[]>;
  /** Those of them that this superuser may not drop. */
  foreign(prefix: string): Promise<readonly string[]>;
  survey(role: string, prefix: string): Promise<Survey>;
  /** Whether the members of `role` can change the database of this session, or close it. */
  isControlledBy(role: string): Promise<boolean>;
  /**
   * Throws unless the role exists, and lets no member outlive or block its revocation. Returns a
   * warning for each way in which a member cannot be like a fixed user.
   */
  checkRole(role: string): Promise<readonly string[]>;
  /** Creates members of `role`, or completes those that exist, and aligns them. */
  create(role: string, users: readonly LeasedUser[]): Promise<void>;
  /** Gives the users what a member does not inherit from `role`. Returns what it could not give. */
  align(role: string, usernames: readonly string[]): Promise<readonly string[]>;
  /** Those of the users that are no longer members of `role`. */
  withoutRole(role: string, usernames: readonly string[]): Promise<readonly string[]>;
  /**
   * In a leased user's own session: makes it the owner of something that `drop` removes. Returns a
   * warning if its database tells it from the role.
   */
  tryAsUser(role: string): Promise<readonly string[]>;
  /**
   * Forbids the logins, ends their sessions, gives what they own to `role`, and drops them, in
   * separate commits. Returns the server's message for each user that is left, but for definers.
   */
  drop(role: string, usernames: readonly string[]): Promise<Readonly<Record<string, string>>>;
}

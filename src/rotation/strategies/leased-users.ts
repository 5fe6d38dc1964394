// What leases need of a superuser's session. Every method is safe to repeat.
import type { Credential } from "./database-engine.ts";

export interface LeasedUser extends Credential {
  /** In epoch milliseconds. */
  readonly expiresAt: number;
}

/** Methods throw `RotationError`. */
export interface LeasedUsers {
  /** The database's clock, in epoch milliseconds. */
  now(): Promise<number>;
  /** The users whose name starts with `prefix`. */
  list(prefix: string): Promise<readonly string[]>;
  /** Throws unless the role exists, and can neither log in nor create roles. */
  checkRole(role: string): Promise<void>;
  /** Creates members of `role`, or completes those that exist. */
  create(role: string, users: readonly LeasedUser[]): Promise<void>;
  /**
   * Forbids the logins, ends their sessions, gives what they own to `role`, and drops them, in
   * separate commits. Returns the server's message for each user that is left.
   */
  drop(role: string, usernames: readonly string[]): Promise<Readonly<Record<string, string>>>;
}

// The interface through which both strategies use a database. engines/ has an adapter for each.
import type { Login, LoginRules } from "../functions/login.ts";
import type { PasswordRules } from "../functions/new-password.ts";

export interface DatabaseEngine extends LoginRules, PasswordRules {
  /** Appended to the first user's name to form the clone's name. */
  readonly cloneSuffix: string;
  /**
   * A change takes several operations on the target and may stop partway, so a retry repeats it
   * even if the target already accepts the new password.
   */
  readonly changesInParts?: boolean;
  /** The former password stays valid, so a half-finished change can be given up safely. */
  readonly keepsFormerPassword?: boolean;

  /**
   * Logs in. Throws `refused` when the target does not accept this user with this password, and an
   * error with an `obstacle` when it rejects the login for another reason.
   */
  open(login: Login, signal: AbortSignal): Promise<Session>;
}

/** An engine may return a message for each place where the old password may outlive a change. */
type Changing = Promise<readonly string[]> | Promise<void>;
export type Remnants = Awaited<Changing>;

/** An authenticated connection. Methods throw `RotationError`, which never contains a password. */
export interface Session extends AsyncDisposable {
  /** Runs a trivial read: a server may accept a login and still reject queries. */
  prove(): Promise<void>;

  /**
   * Compares a password with the stored hashes, to verify an account that cannot log in from here.
   * `some`: it matches on only some of the user's accounts or nodes. Needs a superuser.
   */
  holdsPassword?(credential: Credential): Promise<"all" | "some" | "none">;

  /**
   * Whether the user has several accounts, passwords or nodes, not all of which it could change
   * itself. Needs a superuser, and is called only for engines with `changesInParts`.
   */
  hasSeveralLogins?(username: string): Promise<boolean>;

  /** Sets the password of a user that exists, on every account and node. */
  setPassword(change: PasswordChange): Changing;

  /** Sets the password of a user with the privileges of `twin`, creating the user if needed. */
  setTwin(change: TwinChange): Changing;

  /**
   * A dry run: throws what the real change would throw, and leaves the target unchanged. Returns a
   * message for each thing that it could not try.
   */
  tryPassword(change: PasswordChange): Promise<readonly string[]>;
  tryTwin(change: TwinChange): Promise<readonly string[]>;
}

/** A change that is rejected after its deadline, because its sender may have been superseded. */
export interface TimedOrder {
  /** The deadline, on the monotonic clock that all local processes share. Absent: none. */
  readonly untilMs?: number;
}

export interface Credential {
  readonly username: string;
  readonly password: string;
}

interface Change extends Credential, TimedOrder {
  /** A dry run of this change must not create a temporary user. */
  readonly isReadOnly?: boolean | undefined;
}

export interface PasswordChange extends Change {
  /** The password that worked until now. */
  readonly former: string;
}

export interface TwinChange extends Change {
  readonly twin: string;
  /**
   * Operators manage the first user, so rights are copied from it to the clone at every rotation.
   * `of_twin`: `username` is the clone. `own`: it is the first user, and `twin` the clone. A user
   * that does not exist yet is created like `twin` in either case.
   */
  readonly rights: "of_twin" | "own";
}

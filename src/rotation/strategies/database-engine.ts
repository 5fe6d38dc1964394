// What a kind of database has to offer so that both strategies work with it: one small adapter for
// each, in engines/.
import type { Login, LoginRules } from "../functions/login.ts";
import type { PasswordRules } from "../functions/new-password.ts";

export interface DatabaseEngine extends LoginRules, PasswordRules {
  /** How a second user is named, after the first. */
  readonly cloneSuffix: string;
  /**
   * A change is several to the target, and may have ended after the first: what a retry finds
   * accepted is set once more.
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

/** Somebody who is logged in. What fails is a `RotationError`, and holds no password. */
export interface Session extends AsyncDisposable {
  /** A trivial read: being let in is not yet being served. */
  prove(): Promise<void>;

  /**
   * Compares a password with the stored hashes: the proof for an account that cannot log in from
   * here. `some`: only on some of the user's accounts or nodes. Needs a superuser.
   */
  holdsPassword?(credential: Credential): Promise<"all" | "some" | "none">;

  /**
   * Whether the user has several accounts, passwords or nodes, which its own change would not all
   * reach. Needs a superuser, and is asked only of engines that change in parts.
   */
  hasSeveralLogins?(username: string): Promise<boolean>;

  /** Sets the password of a user that exists, on every account and node. */
  setPassword(change: PasswordChange): Promise<void>;

  /** Sets the password of a user that can do what `twin` can, creating it if it is not there. */
  setTwin(change: TwinChange): Promise<void>;

  /**
   * Throws what would be thrown by the change, and leaves nothing of the attempt behind. Answers
   * what it could not try, in a sentence each.
   */
  tryPassword(change: PasswordChange): Promise<readonly string[]>;
  tryTwin(change: TwinChange): Promise<readonly string[]>;
}

/** An order that comes too late is none: whoever gave it may have been overtaken since. */
export interface TimedOrder {
  /** By the clock that all processes of the machine share; absent: at any time. */
  readonly untilMs?: number;
}

export interface Credential {
  readonly username: string;
  readonly password: string;
}

export interface PasswordChange extends Credential, TimedOrder {
  /** The password that worked until now. */
  readonly former: string;
}

export interface TwinChange extends Credential, TimedOrder {
  readonly twin: string;
  /**
   * Operators manage the first user, so rights are copied from it to the clone at every rotation.
   * `of_twin`: `username` is the clone. `own`: it is the first user, and `twin` the clone. A user
   * that does not exist yet is created like `twin` in either case.
   */
  readonly rights: "of_twin" | "own";
}

// What a kind of database has to offer so that both strategies work with it: one small adapter for
// each, in engines/.
import type { Login, LoginRules } from "./login.ts";
import type { PasswordWish } from "./secrets-port.ts";

export interface DatabaseEngine extends LoginRules {
  /** How a second user is named, after the first. */
  readonly cloneSuffix: string;
  /** How new passwords are: without what connection strings or tools do not survive. */
  readonly passwords: PasswordWish;
  /**
   * A change is several to the target, and may have ended after the first: what a retry finds
   * accepted is set once more.
   */
  readonly changesInParts?: boolean;
  /** A superuser tries the password of another user on a throw-away login. */
  readonly triesOnThrowAway?: boolean;

  /**
   * Logs in. Throws `refused` when the target does not accept this user with this password, and
   * says so; whatever else stands in the way is `transport` or `misconfigured`.
   */
  open(login: Login, signal: AbortSignal): Promise<Session>;
}

/** Somebody who is logged in. What fails is a `RotationError`, and holds no password. */
export interface Session extends AsyncDisposable {
  /** A trivial read: being let in is not yet being served. */
  prove(): Promise<void>;

  /** Sets the password of a user that exists. */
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

export interface PasswordChange extends TimedOrder {
  readonly username: string;
  readonly password: string;
  /** The password that worked until now. */
  readonly former: string;
}

export interface TwinChange extends TimedOrder {
  readonly username: string;
  readonly password: string;
  readonly twin: string;
  /**
   * Of a user that is there: the second has those of its twin, also when they were changed since;
   * the first keeps its own, for people change those.
   */
  readonly rights: "of_twin" | "own";
}

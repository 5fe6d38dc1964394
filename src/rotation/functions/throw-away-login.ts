// A change of password that cannot be undone is tried on a user like the real one, whom the
// superuser makes for the purpose and removes again.
import { systemEntropy } from "../../base/entropy.ts";
import type { PasswordChange, Session } from "./database-engine.ts";
import { notUndoable } from "./preflight.ts";
import { RotationError } from "./rotation-function.ts";

interface ThrowAwayMeans {
  readonly superuser: Session;
  readonly logIn: (username: string, password: string) => Promise<Session>;
  /** Does nothing where there is no such user. */
  readonly drop: (username: string) => Promise<void>;
}

/**
 * The user is made with `former`, and comes to `password` as in a rotation: by itself, or else by
 * the superuser. Answers and throws as `Session.tryPassword` does.
 */
export async function tryOnThrowAway(
  { superuser, logIn, drop }: ThrowAwayMeans,
  { username: twin, password, former }: PasswordChange,
): Promise<readonly string[]> {
  const username = `holdfast_${systemEntropy.uuid().slice(0, 8)}`;
  try {
    await superuser.setTwin({ username, password: former, twin, rights: "own" });
  } catch (error) {
    // It may be half made; who may make no user may not drop one either.
    await drop(username).catch(withoutThrowAway);
    return withoutThrowAway(error);
  }
  try {
    await using own = await logIn(username, former);
    const change = { username, password, former };
    await own.setPassword(change).catch(async (error: unknown) => {
      if (!isLasting(error)) throw error;
      await superuser.setPassword(change);
    });
    return [];
  } finally {
    await drop(username);
  }
}

/**
 * What a check says where no user may be made. That fails nothing, for the rotation of a single
 * user makes none. Throws any other error again.
 */
export function withoutThrowAway(error: unknown): readonly string[] {
  if (!isLasting(error)) throw error;
  return [notUndoable, `There was no throw-away login to try it on: ${error.message}`];
}

function isLasting(error: unknown): error is RotationError {
  return error instanceof RotationError && error.failure === "misconfigured";
}

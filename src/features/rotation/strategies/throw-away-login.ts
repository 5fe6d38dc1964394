// A check rehearses what cannot be undone on a temporary user like the real one, which the
// superuser creates and drops again.
import { systemEntropy } from "../../../base/entropy.ts";
import type { Credential, PasswordChange, Session, TwinChange } from "./database-engine.ts";
import { quoted } from "../functions/login.ts";
import { notRehearsed, notUndoable } from "../functions/four-steps.ts";
import { isLasting, isLoginRejection, RotationError } from "../functions/rotation-function.ts";

export interface ThrowAwayMeans {
  readonly superuser: Session;
  readonly logIn: (credential: Credential) => Promise<Session>;
  readonly exists: (username: string) => Promise<boolean>;
  readonly drop: (username: string) => Promise<unknown>;
}

export function throwAwayName(): string {
  return `holdfast_${systemEntropy.uuid().slice(0, 8)}`;
}

/**
 * Rehearses a single user's rotation: login, change by the user or else the superuser, login with
 * the new password. Returns and throws as `Session.tryPassword` does.
 */
export async function tryPasswordOnThrowAway(
  means: ThrowAwayMeans,
  { username: twin, password, isReadOnly }: PasswordChange,
): Promise<readonly string[]> {
  if (isReadOnly === true) return [notRehearsed];
  const { superuser } = means;
  const username = throwAwayName();
  // Another password that meets the same rules.
  const former = Array.from(password).reverse().join("");
  const change = { username, password, former };
  try {
    await superuser.setTwin({ username, password: former, twin, rights: "own" });
  } catch (error) {
    // The user may be partly created. A superuser that cannot create users may fail to drop too.
    await dropIfThere(means, username).catch(withoutThrowAway);
    return withoutThrowAway(error);
  }
  try {
    await changeOwnPassword(means, change).catch(async (error: unknown) => {
      if (!isLasting(error) && !isLoginRejection(error)) throw error;
      await superuser.setPassword(change);
    });
    const problem = await loginProblem(means, change);
    if (problem === undefined || problem.obstacle === "blocked") return [];
    if ((await superuser.holdsPassword?.(change)) === "all") return [];
    throw problem;
  } finally {
    await dropIfThere(means, username);
  }
}

/**
 * Rehearses the rotation of alternating users. Throws an error with an `obstacle` when the user was
 * created and cannot log in.
 */
export async function tryTwinOnThrowAway(
  means: ThrowAwayMeans,
  change: TwinChange,
): Promise<readonly string[]> {
  if (change.isReadOnly === true) return [notRehearsed];
  const isToFirst = change.rights === "own" && (await means.exists(change.username));
  const twin = isToFirst ? change.username : change.twin;
  const credential = { username: throwAwayName(), password: change.password };
  // A retry starts by logging in as an unknown user, so we must recognize the server's rejection.
  await loginProblem(means, credential);
  try {
    await means.superuser.setTwin({ ...credential, twin, rights: "own" });
    const problem = await loginProblem(means, credential);
    if (problem === undefined) return [];
    const message = `A user like ${quoted(twin)} cannot log in: ${problem.message}`;
    throw new RotationError("misconfigured", message, problem.obstacle ?? "barred");
  } finally {
    await dropIfThere(means, credential.username);
  }
}

/**
 * Returns a check's messages for a superuser that cannot create a temporary user. The check does
 * not fail, because a single-user rotation creates none. Rethrows all errors but `misconfigured`.
 */
export function withoutThrowAway(error: unknown): readonly string[] {
  if (!isLasting(error)) throw error;
  return [
    notUndoable,
    `The superuser could not create a temporary user to try it on: ${error.message}`,
  ];
}

async function changeOwnPassword({ logIn }: ThrowAwayMeans, change: PasswordChange): Promise<void> {
  await using own = await logIn({ username: change.username, password: change.former });
  await own.setPassword(change);
}

async function loginProblem(
  { logIn }: ThrowAwayMeans,
  { username, password }: Credential,
): Promise<RotationError | undefined> {
  try {
    await using session = await logIn({ username, password });
    await session.prove();
    return undefined;
  } catch (error) {
    if (isLoginRejection(error)) return error;
    throw error;
  }
}

async function dropIfThere({ exists, drop }: ThrowAwayMeans, username: string): Promise<void> {
  if (await exists(username)) await drop(username);
}

// Finds out whether a target knows a password. A login is the usual proof. For an account that is
// locked, expired or not allowed from here, the server's error or its stored hash is the proof.
import type { DatabaseEngine, Session } from "./database-engine.ts";
import { loginFrom, parseMembers, type Login, type SecretMembers } from "./login.ts";
import type { Look } from "./preflight.ts";
import { isLoginRejection, RotationError, type CheckCall } from "./rotation-function.ts";
import { askSuperuser } from "./superuser.ts";

/** One step's view of a database secret. */
export interface Target {
  readonly call: CheckCall;
  readonly engine: DatabaseEngine;
  readonly members: SecretMembers;
}

export type Access = AsyncDisposable &
  (
    | { readonly isProven: true; readonly session: Session; readonly problem?: undefined }
    | { readonly isProven: boolean; readonly session?: undefined; readonly problem: RotationError }
  );

/** Returns a rejection, because strategies try one value after another. Throws any other error. */
export async function logIn(
  engine: DatabaseEngine,
  login: Login,
  signal: AbortSignal,
): Promise<Session | RotationError> {
  try {
    return await engine.open(login, signal);
  } catch (error) {
    if (isLoginRejection(error)) return error;
    throw error;
  }
}

/** Logs in, or else tries to prove that the password is the account's all the same. */
export async function authenticate(
  { call, engine, members }: Target,
  login: Login,
): Promise<Access> {
  const opened = await logIn(engine, login, call.signal);
  if (!(opened instanceof RotationError)) {
    const close = async (): Promise<void> => opened[Symbol.asyncDispose]();
    return { isProven: true, session: opened, [Symbol.asyncDispose]: close };
  }
  const { username, password } = login;
  const held =
    opened.obstacle === "blocked"
      ? "all"
      : await askSuperuser(call, engine, members, (superuser) =>
          superuser.holdsPassword?.({ username, password }),
        );
  const isProven = held === "all" || held === "some";
  return { isProven, problem: opened, [Symbol.asyncDispose]: async () => undefined };
}

/** Runs a trivial read. An expired password or an exhausted quota does not disprove a login. */
export async function proveSession(session: Session): Promise<void> {
  await session.prove().catch((error: unknown) => {
    if (!(error instanceof RotationError) || error.obstacle !== "blocked") throw error;
  });
}

/**
 * The error of testSecret. A target that does not know the password yet may be a replica that is
 * behind, so the value stays the one to try.
 */
export function notAccepted({ failure, message }: RotationError): RotationError {
  const kind = failure === "refused" ? "transport" : failure;
  return new RotationError(kind, `The new password is not accepted: ${message}`);
}

/** The first looks of every check: the secret can be read, and logs in. */
export function lookAtLogin(
  call: CheckCall,
  engine: DatabaseEngine,
  current: string,
): readonly Look[] {
  return [
    {
      what: "The secret has what a login needs.",
      look: async () => {
        loginFrom(parseMembers(current), engine);
        return [];
      },
    },
    {
      what: "The current value logs in.",
      look: async () => {
        const members = parseMembers(current);
        await using access = await authenticate(
          { call, engine, members },
          loginFrom(members, engine),
        );
        if (access.session !== undefined) {
          await proveSession(access.session);
          return [];
        }
        if (!access.isProven) throw access.problem;
        return [`The password is correct, but no session was opened: ${access.problem.message}`];
      },
    },
  ];
}

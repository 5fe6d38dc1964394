// What both strategies share: proving a password, logging in as the superuser, and fencing a
// change. A login is the usual proof. For an account that is locked, expired or not allowed from
// here, the server's error or its stored hash is the proof.
import { inRegion, regionOf, storedSecretArn } from "../../../base/arn.ts";
import { sharedMonotonicMs } from "../../../base/clock.ts";
import { RefusedError, type RefusalCode } from "../../../contract/errors/errors.ts";
import type { DatabaseEngine, Remnants, Session, TimedOrder } from "./database-engine.ts";
import type { Check } from "../functions/four-steps.ts";
import {
  databaseOf,
  isSameServer,
  loginFrom,
  parseMembers,
  textAt,
  type Login,
  type SecretMembers,
} from "../functions/login.ts";
import {
  ignoreLasting,
  isLoginRejection,
  misconfigured,
  RotationError,
  type CheckCall,
  type LoginState,
  type RotationCall,
} from "../functions/rotation-function.ts";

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

/** Returns a rejected login's error, since strategies try several values. Throws other errors. */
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

/** Logs in. If the login is rejected, tries to verify the password by other means. */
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
      : await withSuperuser(call, engine, members, (superuser) =>
          superuser.holdsPassword?.({ username, password }),
        );
  const isProven = held === "all" || held === "some";
  return { isProven, problem: opened, [Symbol.asyncDispose]: async () => undefined };
}

export async function tryLogin(
  call: CheckCall,
  engine: DatabaseEngine,
  value: string,
): Promise<LoginState> {
  const members = parseMembers(value);
  await using access = await authenticate({ call, engine, members }, loginFrom(members, engine));
  if (access.problem === undefined || access.isProven) return { verdict: "works" };
  // The server did not get as far as the password.
  if (access.problem.obstacle === "barred") throw access.problem;
  return { verdict: hasSuperuser(members) ? "repairable" : "rejected" };
}

/** Runs a trivial read. An expired password or an exhausted quota does not disprove a login. */
export async function proveSession(session: Session): Promise<void> {
  await session.prove().catch((error: unknown) => {
    if (!(error instanceof RotationError) || error.obstacle !== "blocked") throw error;
  });
}

/**
 * The error for testSecret. A target that rejects the password may be a lagging replica, so
 * `refused` becomes `transport`, and the retry uses the same value.
 */
export function notAccepted({ failure, message }: RotationError): RotationError {
  const kind = failure === "refused" ? "transport" : failure;
  return new RotationError(kind, `The new password is not accepted: ${message}`);
}

/** The first probes of every check: the secret is well-formed, and its value logs in. */
export function inspectLogin(
  call: CheckCall,
  engine: DatabaseEngine,
  current: string,
): readonly Check[] {
  return [
    {
      what: "The secret has all required fields.",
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
        return [
          `The password is correct, but the account cannot log in from here: ${access.problem.message}`,
        ];
      },
    },
  ];
}

/**
 * Logs in as the superuser in `masterarn`. Its password is sent only to the server in its own
 * secret, which must be the user's server. Otherwise a principal who may write the user's secret
 * could capture it.
 */
export async function openSuperuser(
  call: CheckCall,
  engine: DatabaseEngine,
  members: SecretMembers,
): Promise<Session> {
  const written = textAt(members, "masterarn");
  if (written === undefined) throw misconfigured("masterarn key is missing from secret JSON");
  const arn = arnHere(written, call);
  const logInWith = (text: string): Promise<Session> =>
    engine.open(superuserLogin(text, { members, engine, arn }), call.signal);
  const current = await readSecret(call, arn);
  try {
    return await logInWith(current);
  } catch (error) {
    if (!isLoginRejection(error) || error.failure === "transport") throw error;
    // The superuser's own rotation may be between setSecret and finishSecret.
    const pending = await call.secrets
      .getSecretValue(arn, { versionStage: "AWSPENDING" })
      .catch(() => undefined);
    const session =
      pending !== undefined &&
      pending !== current &&
      (await logInWith(pending).catch(() => undefined));
    if (session) return session;
    throw misconfigured(`The superuser in masterarn cannot log in: ${error.message}`);
  }
}

/**
 * Whoever may write the user's secret chooses `masterarn` and reads the error. So one error stands
 * for every cause, and says nothing about a secret that only the rotation's principal may see.
 */
function unusableSuperuser(arn: string): RotationError {
  return misconfigured(
    `The secret in masterarn cannot be used. Check that ${arn} exists, that the principal who configured the rotation may read it, and that it is a login with the same host and port as the user's.`,
  );
}

function superuserLogin(
  text: string,
  { members, engine, arn }: { members: SecretMembers; engine: DatabaseEngine; arn: string },
): Login {
  const user = loginFrom(members, engine);
  try {
    const own = parseMembers(text);
    // The database is the user's, on the superuser's server.
    const database = { dbname: databaseOf(members), authSource: undefined };
    const login = loginFrom({ engine: members["engine"], ...own, ...database }, engine);
    if (textAt(own, "host") !== undefined && isSameServer(login, user)) {
      return { ...login, userDatabase: databaseOf(own) ?? "admin" };
    }
  } catch (error) {
    if (!(error instanceof RotationError)) throw error;
  }
  throw unusableSuperuser(arn);
}

export function hasSuperuser(members: SecretMembers): boolean {
  return textAt(members, "masterarn") !== undefined;
}

/**
 * Runs an optional query as the superuser. Undefined if the secret names no superuser, or if the
 * superuser is misconfigured or lacks the privileges.
 */
export async function withSuperuser<Reply>(
  call: CheckCall,
  engine: DatabaseEngine,
  members: SecretMembers,
  use: (superuser: Session) => Promise<Reply> | undefined,
): Promise<Reply | undefined> {
  if (!hasSuperuser(members)) return undefined;
  await using superuser = await openSuperuser(call, engine, members).catch(ignoreLasting);
  return superuser && (await use(superuser)?.catch(ignoreLasting));
}

/**
 * Maps `arn` to this region. Both secrets may have been written when another region was primary,
 * and a replica has the ARN of its own region (AWS: "Replicate secrets").
 */
function arnHere(arn: string, { secretArn }: CheckCall): string {
  if (!arn.startsWith("arn:")) return arn;
  return inRegion(storedSecretArn(arn), regionOf(storedSecretArn(secretArn)));
}

/** The errors of a read that are the region's, and say nothing about the secret. */
const outages: readonly RefusalCode[] = [
  "timed_out",
  "no_leader",
  "overloaded",
  "node_locked",
  "audit_unavailable",
];

async function readSecret({ secrets }: CheckCall, arn: string): Promise<string> {
  const value = await secrets.getSecretValue(arn).catch((error: unknown) => {
    if (!(error instanceof RefusedError) || outages.includes(error.refusal.code)) throw error;
    return undefined;
  });
  if (value !== undefined) return value;
  throw unusableSuperuser(arn);
}

/**
 * Call just before changing the target. Confirms the attempt, and returns the deadline by which the
 * change must begin. A leader that is paused in between has its change rejected when it resumes,
 * because another leader may have made a newer one.
 */
export type Confirm = () => Promise<Required<TimedOrder>>;

const orderMs = 2_000;

export function confirmOf(call: RotationCall, how?: "again"): Confirm {
  return async () => {
    const untilMs = sharedMonotonicMs() + orderMs;
    await call.confirm?.(how);
    return { untilMs };
  };
}

/** Notes in the run's history what a change may have missed, which keeps a leaver's row open. */
export function noteRemnants(call: RotationCall, remnants: Remnants): void {
  if (remnants?.length) call.warn?.(remnants.join(" "));
}

/** For a target that already accepts the value: repeats a change that may have stopped halfway. */
export async function completeChange(
  call: RotationCall,
  engine: DatabaseEngine,
  change: (confirm: Confirm) => Promise<void>,
): Promise<void> {
  if (engine.changesInParts !== true) return;
  try {
    await change(confirmOf(call, "again"));
  } catch (error) {
    if (!(error instanceof RotationError) || error.failure === "transport") throw error;
    if (engine.keepsFormerPassword === true) throw new RotationError("kept", error.message);
    // Only the new value works now, so the secret must get it. testSecret decides the outcome.
  }
}

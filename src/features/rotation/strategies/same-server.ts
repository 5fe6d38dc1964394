// Makes a rotation verify a login at its aliases: the other addresses of its database, which are
// listed in the field `sameServer`.
//
// Suppose that applications connect through PgBouncer at `pooler:6432`, which keeps its own copy of
// the password. A rotation that tested only the database would succeed, and break them all. So:
//
// 1. Before the change, the current password must work at every alias.
// 2. After the change, every alias must accept the new password within a few seconds.
// 3. If an alias does not, the rotation restores the old password and waits for an operator. If it
//    cannot restore the old password, it finishes with the new one and warns.
//
// These steps store no progress of their own. They find out which password each address accepts,
// so a new leader can repeat an attempt that stopped at any point.
import { setTimeout as pause } from "node:timers/promises";
import { currentValue, withinLimit, type CredentialKind } from "../functions/four-steps.ts";
import { loginFrom, parseMembers, type Login } from "../functions/login.ts";
import {
  isLoginRejection,
  RotationError,
  type CheckCall,
  type RotationCall,
} from "../functions/rotation-function.ts";
import type { DatabaseEngine } from "./database-engine.ts";
import { proveSession, tryLogin } from "./log-in.ts";
import type { RotationRun } from "../../../core/secrets/rotation.ts";

/** `wasTakenBack` finds this text in stored messages, so never reword it. */
const takenBackPrefix = "The rotation was taken back";

/**
 * Returns whether the run restored the old password. A run that failed below feature level 18 has
 * no field for that, so this is the one place that must read its stored message.
 */
export function wasTakenBack({ state, isTakenBack, problem }: RotationRun): boolean {
  return state === "failed" && (isTakenBack ?? problem?.startsWith(takenBackPrefix) === true);
}

/** The pauses between attempts to log in with a new password, which an alias may learn late. */
const retryPausesMs = [1_000, 2_000, 3_000];
/** The aliases get half of a step's 30 seconds, which leaves time to restore the old password. */
const aliasesTimeoutMs = 15_000;

interface Strategy extends CredentialKind {
  /** Sets the old password again. A strategy omits this method if the old login keeps working. */
  restore?(call: RotationCall, pending: string, current: Login): Promise<void>;
}

/** Wraps a strategy, so that its steps also log in at each alias. */
export function atEveryAddress(engine: DatabaseEngine, strategy: Strategy): CredentialKind {
  const parseLogin = (text: string): Login => loginFrom(parseMembers(text), engine);
  return {
    ...strategy,

    async set(call, pending) {
      if (parseLogin(pending).sameServer?.length) await requireUsableAliases(call, engine);
      await strategy.set(call, pending);
    },

    async test(call, pending) {
      await strategy.test(call, pending);
      const failure = await tryAliases(call, engine, parseLogin(pending), retryPausesMs);
      const problem = failure?.problem;
      if (problem === undefined) return;
      const current = await currentValue(call);
      // A test rotation only tries the current value, so there is no password to restore.
      if (current === pending) throw unusableAliasError(problem);
      const why = `an address in sameServer does not accept the new password (${problem.message}). A pooler must take passwords from the server, as PgBouncer does with auth_query.`;
      if (await tryToRestore(call, strategy, pending, parseLogin(current))) {
        throw new RotationError("taken_back", `${takenBackPrefix}, because ${why}`);
      }
      call.warn?.(`The old password could not be restored, and ${why}`);
    },

    async check(call, current) {
      const findings = (await strategy.check?.(call, current)) ?? [];
      const hasFailed = findings.some(({ verdict }) => verdict === "fails");
      if (hasFailed || !parseLogin(current).sameServer?.length) return findings;
      const what = "The current value logs in at each address in sameServer";
      const failure = await tryAliases(call, engine, parseLogin(current));
      if (failure === undefined) return [...findings, { verdict: "works", sentence: `${what}.` }];
      const sentence = `${what}: ${failure.problem.message}`;
      const objection = { code: "unusable_address", position: failure.position } as const;
      return [...findings, { verdict: "fails", sentence, objection }];
    },
  };
}

/** Stops the rotation before it changes the password, if an alias is already unusable. */
async function requireUsableAliases(call: RotationCall, engine: DatabaseEngine): Promise<void> {
  const current = await currentValue(call);
  const failure = await tryAliases(call, engine, loginFrom(parseMembers(current), engine));
  const problem = failure?.problem;
  if (problem === undefined) return;
  // On a retry, a pooler may reject the current password because an operator has already given it
  // the pending one. The rotation must then go on.
  if (call.isTargetUntouched !== true && isLoginRejection(problem)) return;
  // If the database itself does not accept the current password, the alias is not at fault. The
  // rotation goes on, because setting the new password may repair the login.
  const atDatabase = await tryLogin(call, engine, current);
  if (atDatabase.verdict === "works") throw unusableAliasError(problem);
}

function unusableAliasError({ failure, message }: RotationError): RotationError {
  return new RotationError(
    failure === "transport" ? failure : "misconfigured",
    `The current value does not log in at an address in sameServer: ${message}`,
  );
}

/**
 * Tries to go back to the old password. Returns true if the old password works, and false if the
 * rotation must finish with the new one. If the database does not respond, it may have either
 * password. This function then throws a `transport` error, so that the attempt is repeated.
 */
async function tryToRestore(
  call: RotationCall,
  strategy: Strategy,
  pending: string,
  current: Login,
): Promise<boolean> {
  // `isAccountProven` means that the secret's current value dates from before a failover or a
  // restore from backup. Either event may have lost a rotation that replaced this password because
  // it had leaked. The database must therefore not get the old password again.
  if (call.isAccountProven === true) return false;
  try {
    await strategy.restore?.(call, pending, current);
    return true;
  } catch (error) {
    if (!(error instanceof RotationError) || error.failure === "transport") throw error;
    // The restoration may have succeeded in part: a MySQL user has one account for each host.
    // Set the new password again, so that all accounts have the same one.
    await strategy.set({ ...call, isTargetUntouched: false }, pending);
    await strategy.test(call, pending);
    return false;
  }
}

/**
 * Logs in at each alias, and returns the first one that keeps failing. Each entry of
 * `pausesMs` allows one retry after that pause, and all aliases draw on the same list. For example,
 * if there are three pauses and the first alias needs two retries, one retry is left for the rest.
 */
function tryAliases(
  call: CheckCall,
  engine: DatabaseEngine,
  login: Login,
  pausesMs: readonly number[] = [],
): Promise<{ readonly position: number; readonly problem: RotationError } | undefined> {
  return withinLimit(call.signal, aliasesTimeoutMs, async (signal) => {
    const pausesLeft = [...pausesMs];
    for (const [position, address] of (login.sameServer ?? []).entries()) {
      for (;;) {
        const problem = await tryAlias(engine, { ...login, ...address }, signal);
        if (problem === undefined) break;
        if (pausesLeft.length === 0 || signal.aborted) return { position, problem };
        await pause(pausesLeft.shift());
      }
    }
    return undefined;
  });
}

async function tryAlias(
  engine: DatabaseEngine,
  login: Login,
  signal: AbortSignal,
): Promise<RotationError | undefined> {
  try {
    await using session = await engine.open(login, signal);
    await proveSession(session);
    return undefined;
  } catch (error) {
    if (!(error instanceof RotationError)) throw error;
    // `blocked` means that the alias verified the password and then denied the session, for example
    // at a connection limit. Only the password matters here, so that counts as a success.
    return error.obstacle === "blocked" ? undefined : error;
  }
}

// The addresses in a login's field `sameServer`. A pooler there may have its own copy of the
// password, so a rotation tries each one before and after the change. Every decision follows from
// what the servers accept, so another leader can repeat an attempt that stopped at any point.
import { setTimeout as pause } from "node:timers/promises";
import {
  currentValue,
  findingsOf,
  withinLimit,
  type CredentialKind,
} from "../functions/four-steps.ts";
import { loginFrom, parseMembers, type Login } from "../functions/login.ts";
import {
  isLoginRejection,
  RotationError,
  type CheckCall,
  type RotationCall,
} from "../functions/rotation-function.ts";
import type { DatabaseEngine } from "./database-engine.ts";
import { proveSession, tryLogin } from "./log-in.ts";

/** Begins the stored problem of a run that only an operator may resume. It must never change. */
export const takenBack = "The rotation was taken back";

/** How long the addresses may take to learn a password. The rest of a step is for restoring it. */
const wait = { pausesMs: [1_000, 2_000, 3_000], limitMs: 15_000 };

interface Strategy extends CredentialKind {
  /** Makes the server accept `current` again. It is absent if a change leaves that working. */
  restore?(call: RotationCall, pending: string, current: Login): Promise<void>;
}

export function atEveryAddress(engine: DatabaseEngine, strategy: Strategy): CredentialKind {
  const read = (text: string): Login => loginFrom(parseMembers(text), engine);
  return {
    ...strategy,

    async set(call, pending) {
      if (read(pending).sameServer?.length) await requireAddresses(call, engine);
      await strategy.set(call, pending);
    },

    async test(call, pending) {
      await strategy.test(call, pending);
      const problem = await problemAtAddresses(call, engine, read(pending), wait.pausesMs);
      if (problem === undefined) return;
      const current = await currentValue(call);
      // A test rotation has changed nothing.
      if (current === pending) throw notUsable(problem);
      const why = `an address in sameServer does not accept the new password (${problem.message}). A pooler must take passwords from the server, as PgBouncer does with auth_query.`;
      if (await isRestored(call, strategy, pending, read(current))) {
        throw new RotationError("kept", `${takenBack}, because ${why}`);
      }
      call.warn?.(`The old password could not be restored, and ${why}`);
    },

    async check(call, current) {
      const findings = (await strategy.check?.(call, current)) ?? [];
      const hasFailed = findings.some(({ verdict }) => verdict === "fails");
      if (hasFailed || !read(current).sameServer?.length) return findings;
      const look = async (): Promise<string[]> => {
        const problem = await problemAtAddresses(call, engine, read(current));
        if (problem !== undefined) throw problem;
        return [];
      };
      const what = "The current value logs in at each address in sameServer.";
      return [...findings, ...(await findingsOf([{ what, look }]))];
    },
  };
}

async function requireAddresses(call: RotationCall, engine: DatabaseEngine): Promise<void> {
  const current = await currentValue(call);
  const problem = await problemAtAddresses(call, engine, loginFrom(parseMembers(current), engine));
  if (problem === undefined) return;
  // Before a retry, an operator may have given the pooler the pending password.
  if (call.isTargetUntouched !== true && isLoginRejection(problem)) return;
  // If the server rejects the current value too, only going on can repair the login.
  if ((await tryLogin(call, engine, current)).verdict === "works") throw notUsable(problem);
}

function notUsable({ failure, message }: RotationError): RotationError {
  return new RotationError(
    failure === "transport" ? failure : "misconfigured",
    `The current value does not log in at an address in sameServer: ${message}`,
  );
}

/** Throws `transport` if the server may have either password. The next attempt finds out which. */
async function isRestored(
  call: RotationCall,
  strategy: Strategy,
  pending: string,
  current: Login,
): Promise<boolean> {
  // After a disaster, the current password may be one that was replaced because it leaked.
  if (call.isAccountProven === true) return false;
  try {
    await strategy.restore?.(call, pending, current);
    return true;
  } catch (error) {
    if (!(error instanceof RotationError) || error.failure === "transport") throw error;
    // Some of the user's accounts may have taken the old password.
    await strategy.set({ ...call, isTargetUntouched: false }, pending);
    await strategy.test(call, pending);
    return false;
  }
}

/** Returns the error of the first address that still fails when the pauses are used up. */
function problemAtAddresses(
  call: CheckCall,
  engine: DatabaseEngine,
  login: Login,
  pausesMs: readonly number[] = [],
): Promise<RotationError | undefined> {
  return withinLimit(call.signal, wait.limitMs, async (signal) => {
    const left = [...pausesMs];
    for (const address of login.sameServer ?? []) {
      for (;;) {
        const problem = await problemAt(engine, { ...login, ...address }, signal);
        if (problem === undefined) break;
        if (left.length === 0 || signal.aborted) return problem;
        await pause(left.shift());
      }
    }
    return undefined;
  });
}

async function problemAt(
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
    return error.obstacle === "blocked" ? undefined : error;
  }
}

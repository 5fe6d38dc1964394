// The "alternating users" strategy (AWS: "Rotation strategies"): two users take turns, so that the
// previous value keeps working. A superuser creates the second user as a clone of the first.
import type { DatabaseEngine, TwinChange } from "./database-engine.ts";
import { findingsOf, inFourSteps } from "../functions/four-steps.ts";
import { withStrings } from "../../../base/json-object.ts";
import {
  authenticate,
  completeChange,
  confirmOf,
  logIn,
  inspectLogin,
  notAccepted,
  noteRemnants,
  openSuperuser,
  proveSession,
  tryLogin,
  type Confirm,
  type Target,
} from "./log-in.ts";
import {
  fittingName,
  isSameServer,
  loginFrom,
  parseMembers,
  quoted,
  type Login,
} from "../functions/login.ts";
import { databasePassword } from "../functions/new-password.ts";
import {
  misconfigured,
  RotationError,
  type RotationCall,
  type RotationFunction,
} from "../functions/rotation-function.ts";
import { atEveryAddress } from "./same-server.ts";

export function alternatingUsers(name: string, engine: DatabaseEngine): RotationFunction {
  const read = (text: string): Login => loginFrom(parseMembers(text), engine);
  const kind = atEveryAddress(engine, {
    async next(call, current) {
      const username = otherUser(read(current).username, engine);
      const password = await databasePassword(call, current, engine);
      const members = Object.entries({ username, password });
      return withStrings(current, new Map(members));
    },

    async set(call, pending) {
      const [wanted, members] = [read(pending), parseMembers(pending)];
      const change = async (confirm: Confirm): Promise<void> => {
        const twin = await provenTwin({ call, engine, members }, wanted, call);
        await using superuser = await openSuperuser(call, engine, members);
        const order = { ...twinChange(wanted, twin, engine), ...(await confirm()) };
        noteRemnants(call, await superuser.setTwin(order));
      };
      const isSet =
        call.isTargetUntouched !== true &&
        (await loginProblem({ call, engine, members }, wanted)) === undefined;
      await (isSet ? completeChange(call, engine, change) : change(confirmOf(call)));
    },

    test: (call, pending) => testTwin({ call, engine, members: parseMembers(pending) }),

    tryCurrent: (call, current) => tryLogin(call, engine, current),

    check: (call, current) =>
      findingsOf([
        ...inspectLogin(call, engine, current),
        {
          what: "The superuser may create or update the clone, and set the next password.",
          look: async () =>
            tryTwin(
              { call, engine, members: parseMembers(current) },
              await databasePassword(call, current, engine),
            ),
        },
      ]),
  });
  return inFourSteps(name, kind);
}

/** The new value must log in, unless it is correct and the current one has the same obstacle. */
async function testTwin(target: Target): Promise<void> {
  await using access = await authenticate(target, loginFrom(target.members, target.engine));
  if (access.session !== undefined) {
    await proveSession(access.session);
    return;
  }
  if (access.isProven) {
    const before = await loginProblem(target, await currentLogin(target));
    if (before !== undefined && before.obstacle === access.problem.obstacle) return;
  }
  throw notAccepted(access.problem);
}

async function tryTwin(target: Target, password: string): Promise<readonly string[]> {
  const { call, engine, members } = target;
  const login = loginFrom(members, engine);
  const other = { ...login, username: otherUser(login.username, engine), password };
  await using superuser = await openSuperuser(call, engine, members);
  try {
    const change = twinChange(other, login.username, engine);
    return await superuser.tryTwin({ ...change, isReadOnly: call.isReadOnly });
  } catch (error) {
    const isKeptOut = error instanceof RotationError && error.obstacle !== undefined;
    if (!isKeptOut || (await loginProblem(target, login)) === undefined) throw error;
    return [error.message];
  }
}

/** Undefined when the login opens a session. */
async function loginProblem(
  { call, engine }: Target,
  login: Login,
): Promise<RotationError | undefined> {
  const opened = await logIn(engine, login, call.signal);
  if (opened instanceof RotationError) return opened;
  await opened[Symbol.asyncDispose]();
  return undefined;
}

async function currentLogin({ call, engine }: Target): Promise<Login> {
  const value = await call.secrets.getSecretValue(call.secretArn, { versionStage: "AWSCURRENT" });
  return loginFrom(parseMembers(value ?? ""), engine);
}

/** Maps `app` to `app_clone` and back. Throws `misconfigured` if the name would be too long. */
function otherUser(username: string, engine: DatabaseEngine): string {
  const { cloneSuffix } = engine;
  return username.endsWith(cloneSuffix) && username !== cloneSuffix
    ? username.slice(0, -cloneSuffix.length)
    : fittingName(`${username}${cloneSuffix}`, engine);
}

function twinChange(
  { username, password }: Login,
  twin: string,
  { cloneSuffix }: DatabaseEngine,
): TwinChange {
  const rights = username.endsWith(cloneSuffix) ? "of_twin" : "own";
  return { username, password, twin, rights };
}

/**
 * Returns the current user, after verifying its password. Otherwise a principal who may write the
 * secret could make the superuser copy the privileges of any user.
 */
async function provenTwin(
  target: Target,
  wanted: Login,
  { isAccountProven }: RotationCall,
): Promise<string> {
  const current = await currentLogin(target);
  const isOther = otherUser(current.username, target.engine) === wanted.username;
  if (!isOther || !isSameServer(current, wanted)) {
    throw misconfigured(
      `The pending value is not for the alternate user of ${quoted(current.username)} on the same server. Abandon the rotation, then rotate again.`,
    );
  }
  if (isAccountProven === true) return current.username;
  await using access = await authenticate(target, current);
  if (access.problem === undefined || access.isProven) return current.username;
  throw misconfigured(
    `The current value does not log in, so its privileges are not copied. Put the current password into the secret. ${access.problem.message}`,
  );
}

// The "single user" strategy (AWS: "Rotation strategies"): a user changes its own password. From
// then until AWSCURRENT moves, the secret serves an old value that the database rejects.
import type { DatabaseEngine, Session } from "./database-engine.ts";
import { findingsOf, inFourSteps, notUndoable } from "../functions/four-steps.ts";
import { withStrings } from "../../../base/json-object.ts";
import {
  withSuperuser,
  authenticate,
  completeChange,
  confirmOf,
  hasSuperuser,
  inspectLogin,
  notAccepted,
  noteRemnants,
  openSuperuser,
  proveSession,
  tryLogin,
  type Access,
  type Confirm,
  type Target,
} from "./log-in.ts";
import {
  isSameServer,
  loginFrom,
  parseMembers,
  quoted,
  type Login,
  type LoginRules,
} from "../functions/login.ts";
import { databasePassword } from "../functions/new-password.ts";
import {
  isLasting,
  misconfigured,
  RotationError,
  type RotationCall,
  type RotationFunction,
} from "../functions/rotation-function.ts";
import { atEveryAddress } from "./same-server.ts";
import { withoutThrowAway } from "./throw-away-login.ts";

export function singleUser(name: string, engine: DatabaseEngine): RotationFunction {
  const kind = atEveryAddress(engine, {
    async next(call, current) {
      loginFrom(parseMembers(current), engine);
      return withStrings(
        current,
        new Map([["password", await databasePassword(call, current, engine)]]),
      );
    },

    set: (call, pending) => setPassword(call, { call, engine, members: parseMembers(pending) }),

    test: (call, pending) => testPassword({ call, engine, members: parseMembers(pending) }),

    async restore(call, pending, { username, password }) {
      if (engine.keepsFormerPassword === true) return;
      const target = { call, engine, members: parseMembers(pending) };
      const login = loginFrom(target.members, engine);
      const change = { username, password, former: login.password };
      await using access = await authenticate(target, login);
      await byUserOrSuperuser(target, access, async (session) =>
        session.setPassword({ ...change, ...(await confirmOf(call, "again")()) }),
      );
    },

    tryCurrent: (call, current) => tryLogin(call, engine, current),

    check: (call, current) =>
      findingsOf([
        ...inspectLogin(call, engine, current),
        {
          what: "The user may change its password, or the superuser in masterarn may.",
          look: async () =>
            tryChange(
              { call, engine, members: parseMembers(current) },
              await databasePassword(call, current, engine),
            ),
        },
      ]),
  });
  return inFourSteps(name, kind);
}

/**
 * Changes the password only if some version of the secret has the account's password. Otherwise a
 * principal who may write the secret could use the superuser to take over any account.
 */
async function setPassword(call: RotationCall, target: Target): Promise<void> {
  const wanted = loginFrom(target.members, target.engine);
  const { username, password } = wanted;
  const problems: string[] = [];
  let current: string | undefined;
  for await (const { from, login, former } of candidates(call, target.engine, wanted)) {
    current ??= former;
    await using access = await authenticate(target, login);
    if (access.problem !== undefined && !access.isProven) {
      if (login !== wanted) problems.push(`${from}: ${access.problem.message}`);
      continue;
    }
    const change = async (confirm: Confirm): Promise<void> => {
      const remnants = await byUserOrSuperuser(target, access, async (session) =>
        session.setPassword({ username, password, former, ...(await confirm()) }),
      );
      noteRemnants(call, remnants);
    };
    if (login !== wanted) {
      await change(confirmOf(call));
      return;
    }
    // A login alone is no proof: some accounts accept any password, without having this one.
    if (access.session !== undefined) await proveSession(access.session);
    await completeChange(call, target.engine, change);
    return;
  }
  if (call.isAccountProven === true && current !== undefined && hasSuperuser(target.members)) {
    await using superuser = await openSuperuser(call, target.engine, target.members);
    const change = { username, password, former: current, ...(await confirmOf(call)()) };
    noteRemnants(call, await superuser.setPassword(change));
    return;
  }
  throw misconfigured(
    `No value of the secret logs in as ${quoted(username)}. Put its current password into the secret. ` +
      problems.join(" "),
  );
}

/** The most likely password first, because wrong ones count toward the account's lockout. */
async function* candidates(
  call: RotationCall,
  engine: DatabaseEngine,
  wanted: Login,
): AsyncGenerator<FormerValue & { readonly former: string }> {
  let isFirst = true;
  for await (const value of formerLogins(call, engine, wanted)) {
    const former = value.login.password;
    const pending = { from: "AWSPENDING", login: wanted, former };
    if (isFirst && call.isTargetUntouched !== true) yield pending;
    yield { ...value, former };
    if (isFirst && call.isTargetUntouched === true) yield pending;
    isFirst = false;
  }
}

async function testPassword(target: Target): Promise<void> {
  const { call, engine, members } = target;
  const login = loginFrom(members, engine);
  const { username, password } = login;
  await using access = await authenticate(target, login);
  if (access.session !== undefined) await proveSession(access.session);
  else if (!access.isProven) throw notAccepted(access.problem);
  if (engine.changesInParts !== true) return;
  const held = await withSuperuser(call, engine, members, async (superuser) =>
    (await superuser.hasSeveralLogins?.(username)) === true
      ? superuser.holdsPassword?.({ username, password })
      : "all",
  );
  if (held !== "some") return;
  throw misconfigured(
    `Only some accounts or nodes of ${quoted(username)} have the new password. Check that the superuser may change all of them, then retry.`,
  );
}

/** Returns what could not be tried. */
async function tryChange(target: Target, password: string): Promise<readonly string[]> {
  const { call, engine, members } = target;
  const login = loginFrom(members, engine);
  const change = {
    username: login.username,
    password,
    former: login.password,
    isReadOnly: call.isReadOnly,
  };
  await using access = await authenticate(target, login);
  const [untried, by] = await byUserOrSuperuser(
    target,
    access,
    async (session) => [await session.tryPassword(change), session] as const,
  );
  if (untried.length === 0 || by !== access.session || !hasSuperuser(members)) return untried;
  // A superuser can test more than the user can, for example on a temporary user.
  const opened = await openSuperuser(call, engine, members).catch(withoutThrowAway);
  if (!("tryPassword" in opened)) {
    return untried.includes(notUndoable) ? [...new Set([...untried, ...opened])] : untried;
  }
  await using superuser = opened;
  return await superuser.tryPassword(change);
}

/**
 * Has the user make the change. The superuser in `masterarn` does it when the user cannot, or
 * would reach only one of several logins.
 */
async function byUserOrSuperuser<Reply>(
  { call, engine, members }: Target,
  access: Access,
  change: (session: Session) => Promise<Reply>,
): Promise<Reply> {
  if (!hasSuperuser(members)) {
    if (access.session === undefined) throw access.problem;
    return await change(access.session);
  }
  if (access.session !== undefined && !(await hasSeveralLogins({ call, engine, members }))) {
    try {
      return await change(access.session);
    } catch (error) {
      const isBlocked = error instanceof RotationError && error.obstacle === "blocked";
      if (!isLasting(error) && !isBlocked) throw error;
    }
  }
  await using superuser = await openSuperuser(call, engine, members);
  return await change(superuser);
}

async function hasSeveralLogins({ call, engine, members }: Target): Promise<boolean> {
  if (engine.changesInParts !== true) return false;
  const { username } = loginFrom(members, engine);
  const response = await withSuperuser(call, engine, members, (superuser) =>
    superuser.hasSeveralLogins?.(username),
  );
  return response === true;
}

export interface FormerValue {
  /** The label or version that holds the value, for error messages. */
  readonly from: string;
  readonly login: Login;
}

/** In addition to the current and previous values. Low, because failed logins cause lockouts. */
const maxOtherPasswords = 3;

/**
 * Yields the logins that may still work. First the current value. Then the previous one, which
 * works if a rotation was rolled back or left the target and the secret out of step. Then the
 * newest others, which an abandoned rotation may have set or a manual write may have replaced.
 */
async function* formerLogins(
  call: RotationCall,
  rules: LoginRules,
  wanted: Login,
): AsyncGenerator<FormerValue, void> {
  const { secrets, secretArn } = call;
  const tried = new Set([wanted.password]);
  for (const versionStage of ["AWSCURRENT", "AWSPREVIOUS"]) {
    const value = await secrets.getSecretValue(secretArn, { versionStage });
    if (value === undefined) continue;
    const login = loginFrom(parseMembers(value), rules);
    requireSameUser(versionStage, login, wanted);
    tried.add(login.password);
    yield { from: versionStage, login };
  }
  const maxTried = tried.size + maxOtherPasswords;
  for (const versionId of (await secrets.describeVersions()).keys()) {
    const value = await secrets.getSecretValue(secretArn, { versionId });
    const login = value === undefined ? undefined : loginIfAny(value, rules);
    if (login === undefined || !isSameUser(login, wanted) || tried.has(login.password)) continue;
    tried.add(login.password);
    yield { from: `version ${versionId}`, login };
    if (tried.size === maxTried) return;
  }
}

/** Undefined for an invalid value: a version that was never current may hold anything. */
function loginIfAny(value: string, rules: LoginRules): Login | undefined {
  try {
    return loginFrom(parseMembers(value), rules);
  } catch (error) {
    if (error instanceof RotationError) return undefined;
    throw error;
  }
}

/** Prevents a crafted value from using one user's login to change another user's password. */
function requireSameUser(versionStage: string, login: Login, wanted: Login): void {
  if (isSameUser(login, wanted)) return;
  throw misconfigured(
    `The pending value and ${versionStage} differ in user, host or port. Correct the value, or remove that staging label.`,
  );
}

function isSameUser(login: Login, wanted: Login): boolean {
  return login.username === wanted.username && isSameServer(login, wanted);
}

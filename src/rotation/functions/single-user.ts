// The strategy "single user": a user changes its own password (AWS: "Rotation strategies"). From
// then until the secret says so too, who still has the old value is turned away.
import type { DatabaseEngine, Session } from "./database-engine.ts";
import { formerLogins } from "./former-logins.ts";
import { inFourSteps } from "./four-steps.ts";
import { withMembers } from "./json-members.ts";
import { logIn, lookAtLogin, proveLogin } from "./log-in.ts";
import { loginFrom, parseMembers, shown, textAt, type Login, type SecretMembers } from "./login.ts";
import { findingsOf } from "./preflight.ts";
import {
  RotationError,
  type CheckCall,
  type RotationCall,
  type RotationFunction,
} from "./rotation-function.ts";
import { openSuperuser } from "./superuser.ts";
import { teachTarget } from "./teach-target.ts";
import { withoutThrowAway } from "./throw-away-login.ts";

export function singleUser(name: string, engine: DatabaseEngine): RotationFunction {
  const read = (text: string): Login => loginFrom(parseMembers(text), engine);
  return inFourSteps(name, {
    async next({ secrets }, current) {
      read(current);
      const password = await secrets.getRandomPassword(engine.passwords);
      return withMembers(current, new Map([["password", password]]));
    },

    set(call, pending) {
      const wanted = read(pending);
      return teachTarget(call, engine, wanted, async (confirm) => {
        const { session, former } = await openFormer(call, engine, wanted);
        await using own = session;
        const { username, password } = wanted;
        await byUserOrSuperuser(
          call,
          engine,
          { own, members: parseMembers(pending) },
          async (session) =>
            session.setPassword({ username, password, former, ...(await confirm()) }),
        );
      });
    },

    test: ({ signal }, pending) => proveLogin(engine, read(pending), signal),

    check: (call, current) =>
      findingsOf([
        ...lookAtLogin(engine, () => read(current), call.signal),
        {
          what: "The user may change its password, or the superuser in masterarn may.",
          look: () => tryChange(call, engine, parseMembers(current)),
        },
      ]),
  });
}

/** Answers what could not be tried. */
async function tryChange(
  call: CheckCall,
  engine: DatabaseEngine,
  members: SecretMembers,
): Promise<readonly string[]> {
  const login = loginFrom(members, engine);
  const { username, password } = login;
  if (engine.triesOnThrowAway !== true || textAt(members, "masterarn") === undefined) {
    await using own = await engine.open(login, call.signal);
    return await byUserOrSuperuser(call, engine, { own, members }, (session) =>
      session.tryPassword({ username, password, former: password }),
    );
  }
  const opened = await openSuperuser(call, engine, members).catch(withoutThrowAway);
  if (!("tryPassword" in opened)) return opened;
  await using superuser = opened;
  // Such as a rotation makes, so that the target's rules for passwords are tried too.
  const fresh = () => call.secrets.getRandomPassword(engine.passwords);
  return await superuser.tryPassword({ username, password: await fresh(), former: await fresh() });
}

interface FormerLogin {
  readonly session: Session;
  /** The password it was opened with. */
  readonly former: string;
}

/** Logs in with whichever value of the secret the target knows. */
async function openFormer(
  call: RotationCall,
  engine: DatabaseEngine,
  wanted: Login,
): Promise<FormerLogin> {
  const reasons: string[] = [];
  for await (const { from, login } of formerLogins(call, engine, wanted)) {
    const session = await logIn(engine, login, call.signal);
    if (!(session instanceof RotationError)) return { session, former: login.password };
    reasons.push(`${from}: ${session.message}`);
  }
  throw new RotationError(
    "misconfigured",
    `No value of the secret logs in as ${shown(wanted.username)}, so none can set the next. ` +
      reasons.join(" "),
  );
}

/**
 * Has the user do it, or the superuser whose secret `masterarn` names: some databases let no user
 * change its own password.
 */
async function byUserOrSuperuser<Answer>(
  call: CheckCall,
  engine: DatabaseEngine,
  { own, members }: { readonly own: Session; readonly members: SecretMembers },
  change: (session: Session) => Promise<Answer>,
): Promise<Answer> {
  try {
    return await change(own);
  } catch (error) {
    const isLasting = error instanceof RotationError && error.failure === "misconfigured";
    if (!isLasting || textAt(members, "masterarn") === undefined) throw error;
    await using superuser = await openSuperuser(call, engine, members);
    return await change(superuser);
  }
}

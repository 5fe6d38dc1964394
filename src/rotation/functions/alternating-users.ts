// The strategy "alternating users": two users take turns, so that the value before the new one
// keeps working. A superuser makes the second like the first (AWS: "Rotation strategies").
import type { DatabaseEngine, TwinChange } from "./database-engine.ts";
import { inFourSteps } from "./four-steps.ts";
import { withMembers } from "./json-members.ts";
import { logIn, lookAtLogin, proveLogin } from "./log-in.ts";
import { fittingName, isSameServer, loginFrom, parseMembers, shown, type Login } from "./login.ts";
import { findingsOf } from "./preflight.ts";
import { RotationError, type RotationCall, type RotationFunction } from "./rotation-function.ts";
import { openSuperuser } from "./superuser.ts";
import { teachTarget } from "./teach-target.ts";

export function alternatingUsers(name: string, engine: DatabaseEngine): RotationFunction {
  const read = (text: string): Login => loginFrom(parseMembers(text), engine);
  return inFourSteps(name, {
    async next({ secrets }, current) {
      const username = otherUser(read(current).username, engine);
      const password = await secrets.getRandomPassword(engine.passwords);
      const members = Object.entries({ username, password });
      return withMembers(current, new Map(members));
    },

    set(call, pending) {
      const wanted = read(pending);
      return teachTarget(call, engine, wanted, async (confirm) => {
        const twin = await provenTwin(call, engine, wanted);
        await using superuser = await openSuperuser(call, engine, parseMembers(pending));
        const change = twinChange(wanted, twin, engine);
        await superuser.setTwin({ ...change, ...(await confirm()) });
      });
    },

    test: ({ signal }, pending) => proveLogin(engine, read(pending), signal),

    check: (call, current) =>
      findingsOf([
        ...lookAtLogin(engine, () => read(current), call.signal),
        {
          what: "The superuser may make a second user like the first, or change its password.",
          look: async () => {
            const login = read(current);
            // Such as a rotation makes, so that the target's rules for passwords are tried too.
            const password = await call.secrets.getRandomPassword(engine.passwords);
            const other = { ...login, username: otherUser(login.username, engine), password };
            await using superuser = await openSuperuser(call, engine, parseMembers(current));
            return await superuser.tryTwin(twinChange(other, login.username, engine));
          },
        },
      ]),
  });
}

/** `app` and `app_clone` take turns. Throws `misconfigured` for a name that would be cut. */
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
 * The user whose turn it was. Its login has to work: whoever writes a secret could else have the
 * superuser hand out the rights of any user.
 */
async function provenTwin(
  { secrets, secretArn, signal }: RotationCall,
  engine: DatabaseEngine,
  wanted: Login,
): Promise<string> {
  const value = await secrets.getSecretValue(secretArn, { versionStage: "AWSCURRENT" });
  const current = loginFrom(parseMembers(value ?? ""), engine);
  const isOther = otherUser(current.username, engine) === wanted.username;
  if (!isOther || !isSameServer(current, wanted)) {
    throw new RotationError(
      "misconfigured",
      `The pending value is not for the other user of ${shown(current.username)} at its server.`,
    );
  }
  const session = await logIn(engine, current, signal);
  if (session instanceof RotationError) {
    throw new RotationError(
      "misconfigured",
      `The current value does not log in, so nobody gets its rights: ${session.message}`,
    );
  }
  await session[Symbol.asyncDispose]();
  return current.username;
}

// The superuser whose secret `masterarn` names. Its password goes only where that secret says, and
// it acts for a user only at that user's own server: else whoever writes the user's secret could
// have the password sent to them, or the superuser act anywhere.
import { inRegion, regionOf, storedSecretArn } from "../../base/arn.ts";
import { RefusedError } from "../../base/errors.ts";
import type { DatabaseEngine, Session } from "./database-engine.ts";
import {
  databaseOf,
  isSameServer,
  loginFrom,
  parseMembers,
  textAt,
  type Login,
  type SecretMembers,
} from "./login.ts";
import {
  ignoreLasting,
  isLoginRejection,
  RotationError,
  type CheckCall,
} from "./rotation-function.ts";

/** Logs in to the database of the secret whose `members` are given. Throws `misconfigured`. */
export async function openSuperuser(
  call: CheckCall,
  engine: DatabaseEngine,
  members: SecretMembers,
): Promise<Session> {
  const written = textAt(members, "masterarn");
  if (written === undefined) throw misconfigured("masterarn key is missing from secret JSON");
  const arn = arnHere(written, call);
  const logInWith = (text: string): Promise<Session> =>
    engine.open(superuserLogin(parseMembers(text), { members, engine, arn }), call.signal);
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

function superuserLogin(
  own: SecretMembers,
  { members, engine, arn }: { members: SecretMembers; engine: DatabaseEngine; arn: string },
): Login {
  if (textAt(own, "host") === undefined) {
    throw misconfigured(`The secret in masterarn has no host, which its password is for: ${arn}`);
  }
  // The database is the user's, on the superuser's server.
  const database = { dbname: databaseOf(members), authSource: undefined };
  const login = loginFrom({ engine: members["engine"], ...own, ...database }, engine);
  if (isSameServer(login, loginFrom(members, engine))) {
    return { ...login, userDatabase: databaseOf(own) ?? "admin" };
  }
  throw misconfigured(
    `The secret in masterarn is for another host or port than the user's: ${arn}`,
  );
}

export function hasSuperuser(members: SecretMembers): boolean {
  return textAt(members, "masterarn") !== undefined;
}

/**
 * Asks the superuser for something that a rotation can do without. Undefined when the secret names
 * none, or one that lacks the rights.
 */
export async function askSuperuser<Answer>(
  call: CheckCall,
  engine: DatabaseEngine,
  members: SecretMembers,
  ask: (superuser: Session) => Promise<Answer> | undefined,
): Promise<Answer | undefined> {
  if (!hasSuperuser(members)) return undefined;
  await using superuser = await openSuperuser(call, engine, members).catch(ignoreLasting);
  return superuser && (await ask(superuser)?.catch(ignoreLasting));
}

/**
 * Both secrets may have been written where another region was their home: copies have the ARN of
 * the region they are in (AWS: "Replicate secrets").
 */
function arnHere(arn: string, { secretArn }: CheckCall): string {
  if (!arn.startsWith("arn:")) return arn;
  return inRegion(storedSecretArn(arn), regionOf(storedSecretArn(secretArn)));
}

async function readSecret({ secrets }: CheckCall, arn: string): Promise<string> {
  const value = await secrets.getSecretValue(arn).catch((error: unknown) => {
    if (!(error instanceof RefusedError) || error.refusal.code !== "access_denied") throw error;
    throw misconfigured(`The secret in masterarn may not be read: ${error.message}`);
  });
  if (value !== undefined) return value;
  throw misconfigured(`The secret in masterarn is not there, or has no text: ${arn}`);
}

function misconfigured(message: string): RotationError {
  return new RotationError("misconfigured", message);
}

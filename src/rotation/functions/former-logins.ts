// The values of a secret with which its user may still log in, when the next is to be set.
import { isSameServer, loginFrom, parseMembers, type Login, type LoginRules } from "./login.ts";
import { RotationError, type RotationCall } from "./rotation-function.ts";

export interface FormerValue {
  /** Where the secret has it, for a person. */
  readonly from: string;
  readonly login: Login;
}

/** Beside the current and the previous value: targets lock users out after some wrong passwords. */
const othersMost = 3;

/**
 * The current value; the previous one, which is what works when a rotation was undone, or ended
 * between the target and the secret; and then the newest others: what rotations may have set before
 * they were given up, and what worked before people wrote new values by hand.
 */
export async function* formerLogins(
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
  const triedMost = tried.size + othersMost;
  for (const versionId of (await secrets.describeVersions()).keys()) {
    const value = await secrets.getSecretValue(secretArn, { versionId });
    const login = value === undefined ? undefined : loginIfAny(value, rules);
    if (login === undefined || !isSameUser(login, wanted) || tried.has(login.password)) continue;
    tried.add(login.password);
    yield { from: `version ${versionId}`, login };
    if (tried.size === triedMost) return;
  }
}

/** A version that never was current may hold anything. */
function loginIfAny(value: string, rules: LoginRules): Login | undefined {
  try {
    return loginFrom(parseMembers(value), rules);
  } catch (error) {
    if (error instanceof RotationError) return undefined;
    throw error;
  }
}

/** Else a value could be written that has one user's login change another's password. */
function requireSameUser(versionStage: string, login: Login, wanted: Login): void {
  if (isSameUser(login, wanted)) return;
  throw new RotationError(
    "misconfigured",
    `The pending value is for another user, host or port than the one under ${versionStage}.`,
  );
}

function isSameUser(login: Login, wanted: Login): boolean {
  return login.username === wanted.username && isSameServer(login, wanted);
}

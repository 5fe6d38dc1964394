// Generates a password by the secret's own policy (`passwordLength` and `excludeCharacters`, from
// its JSON fields or the rotation's metadata), and the function `random-value`, which does nothing
// else.
import type { DatabaseEngine } from "../strategies/database-engine.ts";
import { inFourSteps } from "./four-steps.ts";
import { withMembers } from "./json-members.ts";
import { membersIfAny, textAt } from "./login.ts";
import { misconfigured, type CheckCall } from "./rotation-function.ts";

type EngineRules = Pick<DatabaseEngine, "passwordLength" | "forbiddenCharacters">;

/** Leaves `-`, `.` and `_`, which need no escaping in a URL, a connection string or a shell. */
const excludedByDefault = "!\"#$%&'()*+,/:;<=>?@[\\]^`{|}~";
const lengths = { usual: 32, min: 8, max: 4096 };

const printable = String.fromCharCode(...Array.from({ length: 94 }, (_, index) => 33 + index));

/** `current`: the value that the password is for. Throws `misconfigured` for an invalid policy. */
export async function newPassword(
  { secrets, metadata = [] }: CheckCall,
  current: string,
  { passwordLength = lengths.usual, forbiddenCharacters = "" }: EngineRules = {},
): Promise<string> {
  const policy = {
    ...Object.fromEntries(metadata.map(({ key, value }) => [key, value])),
    ...membersIfAny(current),
  };
  const excluded = policy["excludeCharacters"] === "" ? "" : textAt(policy, "excludeCharacters");
  const isForbidden = (character: string): boolean =>
    (excluded ?? excludedByDefault).includes(character) || forbiddenCharacters.includes(character);
  const allowed = Array.from(printable)
    .filter((each) => !isForbidden(each))
    .join("");
  if (allowed.length < 10) {
    throw misconfigured(
      "The secret's excludeCharacters must leave at least 10 characters for passwords.",
    );
  }
  // GetRandomPassword requires a character of each class that is not excluded by name.
  return await secrets.getRandomPassword({
    passwordLength: lengthFrom(policy["passwordLength"] ?? passwordLength),
    excludeCharacters: Array.from(printable).filter(isForbidden).join(""),
    excludeLowercase: !/[a-z]/.test(allowed),
    excludeUppercase: !/[A-Z]/.test(allowed),
    excludeNumbers: !/\d/.test(allowed),
    excludePunctuation: !/[^a-z\d]/i.test(allowed),
  });
}

function lengthFrom(value: unknown): number {
  const length = typeof value === "string" ? Number(value) : value;
  const { min, max } = lengths;
  if (typeof length === "number" && Number.isInteger(length) && length >= min && length <= max) {
    return length;
  }
  throw misconfigured(`The secret's passwordLength must be a whole number from ${min} to ${max}.`);
}

export const randomValue = inFourSteps("random-value", {
  async next(call, current) {
    const password = await newPassword(call, current);
    return "password" in (membersIfAny(current) ?? {})
      ? withMembers(current, new Map([["password", password]]))
      : password;
  },
  async set() {
    // Only the readers of the secret use this value.
  },
  async test() {
    // There is nowhere to log in.
  },
});

// Generates a password by the secret's own policy (`passwordLength` and `excludeCharacters`, from
// its JSON fields or the rotation's metadata), and the function `random-value`, which does nothing
// else.
import { systemEntropy, type Entropy } from "../../../base/entropy.ts";
import { findingsOf, inFourSteps } from "./four-steps.ts";
import { withStrings } from "../../../base/json-object.ts";
import { membersIfAny, textAt, type SecretMembers } from "./login.ts";
import { misconfigured, type CheckCall } from "./rotation-function.ts";
import { looksGenerated } from "../../../contract/obvious-settings.ts";

export interface PasswordRules {
  /** Length of new passwords, where the default of 32 is too long. */
  readonly passwordLength?: number;
  /** Characters that the database cannot take in a password, whatever the secret allows. */
  readonly forbiddenCharacters?: string;
}

/** Leaves `-`, `.` and `_`, which need no escaping in a URL, a connection string or a shell. */
const excludedByDefault = "!\"#$%&'()*+,/:;<=>?@[\\]^`{|}~";
const lengths = { usual: 32, min: 8, max: 4096 };

const printable = String.fromCharCode(...Array.from({ length: 94 }, (_, index) => 33 + index));

const evenClasses = [/[A-Z]/g, /[-._]/g, /[a-z]/g, /\d/g].map(
  (kind) => printable.match(kind) ?? [],
);

/**
 * A password for a database that takes each class of character in turn. Every one of a length has
 * the same counts and no word, so a server's policy that accepts one accepts all. It has at least
 * 114 bits, and is longer than usual if the secret's `passwordLength` says so. The searches for
 * copies must recognize its form (`looksGenerated` in contract/obvious-settings.ts).
 */
export function evenPassword({ passwordLength }: SecretMembers, entropy: Entropy): string {
  const length = Math.max(lengths.usual, lengthFrom(passwordLength ?? lengths.usual));
  return Array.from({ length }, (_, at) => {
    const characters = evenClasses[at % evenClasses.length] ?? [];
    return characters[entropy.below(characters.length)];
  }).join("");
}

/** For a database. Like `newPassword`, but even unless the secret or the engine rules that out. */
export async function databasePassword(
  call: CheckCall,
  current: string,
  rules: PasswordRules,
): Promise<string> {
  const policy = policyOf(call, current);
  const length = lengthFrom(policy["passwordLength"] ?? rules.passwordLength ?? lengths.usual);
  const isFree = policy["excludeCharacters"] === undefined && length >= lengths.usual;
  return isFree ? evenPassword(policy, systemEntropy) : await newPassword(call, current, rules);
}

function policyOf({ metadata = [] }: CheckCall, current: string): SecretMembers {
  return {
    ...Object.fromEntries(metadata.map(({ key, value }) => [key, value])),
    ...membersIfAny(current),
  };
}

/** `current`: the value that the password is for. Throws `misconfigured` for an invalid policy. */
async function newPassword(
  call: CheckCall,
  current: string,
  { passwordLength = lengths.usual, forbiddenCharacters = "" }: PasswordRules = {},
): Promise<string> {
  const { secrets } = call;
  const policy = policyOf(call, current);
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
  const request = {
    passwordLength: lengthFrom(policy["passwordLength"] ?? passwordLength),
    excludeCharacters: Array.from(printable).filter(isForbidden).join(""),
    excludeLowercase: !/[a-z]/.test(allowed),
    excludeUppercase: !/[A-Z]/.test(allowed),
    excludeNumbers: !/\d/.test(allowed),
    excludePunctuation: !/[^a-z\d]/i.test(allowed),
  };
  // The searches for copies find a password inside a file only if it looks generated.
  const rank = (each: string): number =>
    2 * Number(isWidelyAccepted(each, allowed)) + Number(looksGenerated(each));
  let best = await secrets.getRandomPassword(request);
  for (let draw = 1; draw < maxDraws && rank(best) < highestRank; draw += 1) {
    const password = await secrets.getRandomPassword(request);
    if (rank(password) > rank(best)) best = password;
  }
  return best;
}

const highestRank = 3;
/** Most passwords of the usual length qualify. A short one may not, and is used anyway. */
const maxDraws = 128;

/**
 * Oracle's verify functions and common MySQL policies demand two characters of each class, and
 * command-line clients read a leading `-` as an option.
 */
function isWidelyAccepted(password: string, allowed: string): boolean {
  const hasTwo = (kind: RegExp): boolean =>
    allowed.match(kind) === null || (password.match(kind)?.length ?? 0) >= 2;
  return !password.startsWith("-") && [/[a-z]/g, /[A-Z]/g, /\d/g, /[^a-z\d]/gi].every(hasTwo);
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
      ? withStrings(current, new Map([["password", password]]))
      : password;
  },
  tryCurrent: () => Promise.resolve({ verdict: "works" }),
  async set() {
    // Only the readers of the secret use this value.
  },
  async test() {
    // There is nowhere to log in.
  },
  check: (call, current) =>
    findingsOf([
      {
        what: "A new value can be generated.",
        look: () => newPassword(call, current).then(() => []),
      },
    ]),
});

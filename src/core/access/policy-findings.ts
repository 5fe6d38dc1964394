// The findings on a resource policy: syntax errors, broad access and lockout (AWS:
// ValidateResourcePolicy, ValidationErrors).
import { parseAddressRange } from "./policy-address.ts";
import { isNegated, type PolicyCondition } from "./policy-condition.ts";
import { type PolicyDocument, type PolicyStatement, covers } from "./policy-document.ts";
import { parseResourcePolicy, type PolicyParsing } from "./policy-parse.ts";
import { hasWildcard, matchesAction, matchesPattern } from "./policy-pattern.ts";
import type { PolicyCaller } from "./policy-principal.ts";
import { describeProblem, type PolicyProblemKind } from "./policy-problems.ts";
import { isDenied } from "./decide.ts";

export interface PolicyFinding {
  /** AWS documents no check names, so these are Holdfast's own. */
  readonly check: PolicyCheck;
  readonly sentence: string;
}

export type PolicyCheck =
  | "Syntax"
  | "UnsupportedPrincipal"
  | "InvalidServicePrincipal"
  | "BroadAccess"
  | "LockOut";

const checks: Readonly<Record<PolicyProblemKind, PolicyCheck>> = {
  syntax: "Syntax",
  principal: "UnsupportedPrincipal",
  service_principal: "InvalidServicePrincipal",
};

/** The caller who would attach the policy, and the secret if it is known. */
export interface PolicyAuthor {
  readonly caller: PolicyCaller;
  readonly resource: string | undefined;
}

/** Empty for a sound policy. A malformed one gets no further checks. */
export function findingsOn(text: string, author: PolicyAuthor): readonly PolicyFinding[] {
  const parsing = parseResourcePolicy(text);
  return parsing.ok
    ? [...broadFindings(parsing.policy), ...lockOutFindings(parsing.policy, author)]
    : malformedFindings(parsing);
}

/** The problems as messages; the last says how many more there are. */
export function malformedFindings(
  { problems, count }: Exclude<PolicyParsing, { readonly ok: true }>,
  subject = "resource policy",
): readonly PolicyFinding[] {
  const findings = problems.map((problem) => ({
    check: checks[problem.kind],
    sentence: describeProblem(problem, subject),
  }));
  const more = count - problems.length;
  if (more === 0) return findings;
  const places = more === 1 ? "place" : "places";
  return [...findings, { check: "Syntax", sentence: `It has errors in ${more} more ${places}.` }];
}

function broadFindings(policy: PolicyDocument): readonly PolicyFinding[] {
  return broadStatements(policy).map((place) => ({
    check: "BroadAccess",
    sentence:
      "This resource policy grants broad access to your secret. " +
      `At Statement[${place}]: it allows anyone, and no condition restricts it to specific principals.`,
  }));
}

function lockOutFindings(
  policy: PolicyDocument,
  { caller, resource }: PolicyAuthor,
): readonly PolicyFinding[] {
  const question = { caller, actions: repairingActions, resource };
  return lockingStatements(policy, question).map((place) => ({
    check: "LockOut",
    sentence:
      "This resource policy would lock you out of the secret. " +
      `At Statement[${place}]: it denies you permission to put or delete the policy.`,
  }));
}

// Whether a resource policy is public (AWS: PutResourcePolicy, BlockPublicPolicy). AWS decides this
// with an automated reasoner that it does not publish; this is the rule that it documents for S3
// ("The meaning of public"), with the condition keys that apply to a secret.
//
//   An Allow is broad when it covers every principal:
//     Principal "*" or {"AWS": "*"}            yes
//     NotPrincipal, whatever it excludes       yes
//     an account, user, role, service          no
//   and none of its conditions narrows that to specific callers. A condition narrows when
//     its operator is a positive match         StringEquals, StringLike, ArnLike, IpAddress, ...
//     it fails without its key                 no IfExists, no ForAllValues
//     its key identifies the caller or source  the table below
//     all of its values are fixed              no variable or wildcard, except in an ARN or a
//                                              path after the part that names its owner

/** The indexes of the statements that grant broad access, from 0. */
export function broadStatements({ statements }: PolicyDocument): readonly number[] {
  return statements.flatMap((statement, place) => (isBroad(statement) ? [place] : []));
}

function isBroad({ effect, principals, conditions }: PolicyStatement): boolean {
  if (effect === "deny") return false;
  const coversAnyone =
    principals.sense === "all_but_these" || principals.items.some(({ kind }) => kind === "anyone");
  return coversAnyone && !conditions.some(narrows);
}

function narrows(condition: PolicyCondition): boolean {
  const { operator, quantifier, whenMissing, key, values } = condition;
  const holdsWithoutKey = whenMissing === "holds" || quantifier === "for_all_values";
  if (holdsWithoutKey || isNegated(condition)) return false;
  const narrowing = narrowingKeys.get(key.toLowerCase());
  if (!narrowing?.operators.includes(operator)) return false;
  return values.length > 0 && values.every(narrowing.isFixed);
}

interface NarrowingKey {
  readonly operators: readonly string[];
  readonly isFixed: (value: string) => boolean;
}

const texts = ["StringEquals", "StringEqualsIgnoreCase", "StringLike"];
const arns = [...texts, "ArnEquals", "ArnLike"];

const ofText: NarrowingKey = { operators: texts, isFixed: isPlain };
const ofArn: NarrowingKey = { operators: arns, isFixed: isFixedArn };
const ofPath: NarrowingKey = { operators: texts, isFixed: isFixedPath };
const ofAddress: NarrowingKey = { operators: ["IpAddress"], isFixed: isFixedRange };

/** Condition keys, in lower case. */
const narrowingKeys: ReadonlyMap<string, NarrowingKey> = new Map([
  ["aws:principalaccount", ofText],
  ["aws:principalarn", ofArn],
  ["aws:principalorgid", ofText],
  ["aws:principalorgpaths", ofPath],
  ["aws:userid", ofPath],
  ["aws:sourceaccount", ofText],
  ["aws:sourceowner", ofText],
  ["aws:sourcearn", ofArn],
  ["aws:sourceorgid", ofText],
  ["aws:sourceorgpaths", ofPath],
  ["aws:sourcevpc", ofText],
  ["aws:sourcevpce", ofText],
  ["aws:sourceip", ofAddress],
  ["aws:vpcsourceip", ofAddress],
]);

function isPlain(value: string): boolean {
  return value !== "" && !hasWildcard(value) && !value.includes("${");
}

/** `arn:aws:iam::111122223333:role/*`: the account is fixed before the first wildcard. */
function isFixedArn(value: string): boolean {
  if (isPlain(value)) return true;
  const fields = fixedPrefix(value).split(":");
  const account = fields[4] ?? "";
  return fields.length >= 6 && account !== "";
}

/** `o-a1b2c3/*`, `AROAEXAMPLEID:*`: the organization or ID is fixed before the first wildcard. */
function isFixedPath(value: string): boolean {
  return isPlain(value) || /^[^/:]+[/:]/.test(fixedPrefix(value));
}

/** The prefix before the first wildcard or variable. */
function fixedPrefix(value: string): string {
  const open = value.search(/[*?]|\$\{/);
  return open === -1 ? value : value.slice(0, open);
}

/** AWS treats a range wider than /8 (IPv4) or /32 (IPv6) as public. */
function isFixedRange(value: string): boolean {
  const range = parseAddressRange(value);
  if (range === undefined) return false;
  return range.prefixLength >= (range.family === 4 ? 8 : 32);
}

// Lockout: whether a policy would keep its author from replacing it (AWS: ValidateResourcePolicy).
// A Deny counts only if it certainly covers the caller, because the context of a later request is
// unknown.

/** May `caller` still perform `actions`, on `resource` if that is known? */
export interface LockOutQuestion {
  readonly caller: PolicyCaller;
  readonly actions: readonly string[];
  /** The ARN of the secret. If undefined, every statement is assumed to cover the secret. */
  readonly resource: string | undefined;
}

/** The actions needed to replace or remove a policy. */
export const repairingActions: readonly string[] = [
  "secretsmanager:PutResourcePolicy",
  "secretsmanager:DeleteResourcePolicy",
];

/** The indexes of the statements that deny the caller one of the actions, from 0. */
export function lockingStatements(
  { statements }: PolicyDocument,
  question: LockOutQuestion,
): readonly number[] {
  return statements.flatMap((statement, place) => (locksOut(statement, question) ? [place] : []));
}

function locksOut(statement: PolicyStatement, question: LockOutQuestion): boolean {
  const { caller, actions, resource } = question;
  return (
    statement.effect === "deny" &&
    isDenied(statement.principals, caller) &&
    actions.some((action) =>
      covers(statement.actions, (pattern) => matchesAction(pattern, action)),
    ) &&
    (resource === undefined ||
      covers(statement.resources, (pattern) => matchesPattern(pattern, resource))) &&
    statement.conditions.every((condition) => surelyHolds(condition, caller))
  );
}

type Comparison = (wanted: string, actual: string) => boolean;

/** String operators: the only ones that apply to the caller's own keys. */
const comparisons: ReadonlyMap<string, Comparison> = new Map<string, Comparison>([
  ["StringEquals", (wanted, actual) => wanted === actual],
  ["StringEqualsIgnoreCase", (wanted, actual) => wanted.toLowerCase() === actual.toLowerCase()],
  ["StringLike", matchesPattern],
  ["ArnEquals", matchesPattern],
  ["ArnLike", matchesPattern],
]);

/** Only conditions on the caller are evaluated; others may differ for a later request. */
function surelyHolds({ operator, key, values }: PolicyCondition, caller: PolicyCaller): boolean {
  const actual = callerKeys.get(key.toLowerCase())?.(caller);
  const compare = comparisons.get(operator.replace("Not", ""));
  if (actual === undefined || compare === undefined) return false;
  if (values.some((value) => value.includes("${"))) return false;
  const isNegation = operator.includes("Not");
  return values.some((wanted) => compare(wanted, actual)) !== isNegation;
}

const callerKeys: ReadonlyMap<string, (caller: PolicyCaller) => string> = new Map([
  ["aws:principalarn", ({ arn }: PolicyCaller) => arn],
  ["aws:principalaccount", ({ account }: PolicyCaller) => account],
]);

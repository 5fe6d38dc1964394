// Mistakes in a policy that is valid: parts that can never match, and statements without effect.
// A Deny that never matches fails open, so each finding names its cause and the likely fix.
import { closestWord } from "../base/closest-word.ts";
import { isKnownConditionKey, knownConditionKeys } from "./context-keys.ts";
import type { PolicyDocument, PolicyStatement } from "./policy-document.ts";
import { malformedFindings } from "./policy-findings.ts";
import { shownText } from "./policy-json.ts";
import { parsePolicy, type PolicyKind } from "./policy-parse.ts";
import { isCovered, patternOf, type MatchingAllowance } from "./policy-pattern.ts";
import { isClaimKey } from "./web-identity.ts";

export interface LintFinding {
  readonly check:
    | "Syntax"
    | "UnknownAction"
    | "MissingArnSuffix"
    | "StrayWhiteSpace"
    | "UnknownConditionKey"
    | "VariableWithoutVersion"
    | "UnrestrictedIssuer"
    | "NoEffect";
  readonly message: string;
}

/** Every action that is ever authorized, and whether on a resource or only on `*`. */
export type Actions = readonly {
  readonly action: string;
  readonly about: "nothing" | "resource";
}[];

interface Context {
  readonly policy: PolicyDocument;
  readonly actions: Actions;
  /** Shared by all comparisons of one policy, which bounds the work. */
  readonly allowance: MatchingAllowance;
}

/** A check's name, and what it found. */
type Found = readonly [LintFinding["check"], string];

const maxFindings = 25;

/** At most `maxFindings`, in the order of the statements. */
export function lintPolicy(
  text: string,
  kind: PolicyKind,
  actions: Actions,
): readonly LintFinding[] {
  const parsing = parsePolicy(text, kind);
  if (!parsing.ok) {
    const problems = malformedFindings(parsing, `${kind} policy`);
    return problems.map(({ sentence }) => ({ check: "Syntax", message: sentence }));
  }
  const context = { policy: parsing.policy, actions, allowance: { left: 1_000_000 } };
  const findings: LintFinding[] = [];
  for (const [at, statement] of parsing.policy.statements.entries()) {
    for (const [check, found] of lintStatement(statement, context)) {
      // Beyond the allowance nothing matches, and findings would be false.
      if (findings.length === maxFindings || context.allowance.left <= 0) return findings;
      findings.push({ check, message: `Statement[${at}]: ${found}.` });
    }
  }
  return findings;
}

function* lintStatement(statement: PolicyStatement, context: Context): Generator<Found> {
  for (const action of statement.actions.items) yield* lintAction(action, statement, context);
  for (const resource of statement.resources.items) yield* lintResource(resource, context);
  for (const { key, values } of statement.conditions) {
    yield* lintConditionKey(key);
    for (const value of values) yield* lintText(value, context);
  }
  if (admitsAnyToken(statement)) {
    const fix = "add a condition on its sub claim, such as HOST/PATH:sub";
    yield ["UnrestrictedIssuer", `any token of the provider may assume the role; ${fix}`];
  }
  const deny = context.policy.statements.findIndex((other) => overrides(other, statement, context));
  if (deny !== -1) yield ["NoEffect", `Statement[${deny}] denies everything that this one allows`];
}

/** An audience restricts nothing: a public issuer lets its users choose theirs. */
function admitsAnyToken({ effect, principals, conditions }: PolicyStatement): boolean {
  const isFederated = principals.items.some(({ kind }) => kind === "federated");
  if (effect !== "allow" || !isFederated) return false;
  return !conditions.some(({ key }) => isClaimKey(key) && !/:o?aud$/i.test(key));
}

function* lintAction(item: string, statement: PolicyStatement, context: Context): Generator<Found> {
  const matches = matcher(item.toLowerCase(), context);
  const matched = context.actions.filter(({ action }) => matches(action.toLowerCase()));
  if (matched.length === 0) {
    const hint = suggestion(
      item,
      context.actions.map(({ action }) => action),
    );
    yield ["UnknownAction", `${shownText(item)} matches no action${hint}`];
  } else if (!matched.some((action) => mayApply(action, statement))) {
    const isGlobal = matched.every(({ about }) => about === "nothing");
    const why = isGlobal
      ? 'is authorized only on the Resource "*"'
      : "belongs to a different service than the resources";
    yield ["NoEffect", `${shownText(item)} has no effect here: it ${why}`];
  }
}

/** Holdfast's own actions may be authorized both on `*` and on a resource, and are not judged. */
function mayApply(
  { action, about }: Actions[number],
  { actions, resources }: PolicyStatement,
): boolean {
  const [service = ""] = action.split(":");
  const isNegated = actions.sense !== "these" || resources.sense !== "these";
  if (isNegated || !["secretsmanager", "kms"].includes(service)) return true;
  return resources.items.some((resource) => {
    const [, , named = "*"] = resource.split(":");
    return resource === "*" || (about === "resource" && (named === service || /[*?$]/.test(named)));
  });
}

function* lintResource(resource: string, context: Context): Generator<Found> {
  yield* lintText(resource, context);
  const arn = resource.trim();
  const isSecret = /^arn:[^:]*:secretsmanager:[^:]*:[^:]*:secret:/.test(arn);
  if (!isSecret || /(?:\*|\*[\w?]{1,6}|[-?][A-Za-z0-9?]{6})$/.test(arn)) return;
  const why = "a secret's ARN ends in a hyphen and six random characters";
  yield [
    "MissingArnSuffix",
    `${shownText(arn, 200)} matches no secret, because ${why}; append -??????`,
  ];
}

function* lintText(text: string, { policy }: Context): Generator<Found> {
  // No ARN has white space anywhere; other values may have it between words.
  const stray = text.startsWith("arn:") ? /[\s\p{Cf}]/u : /^[\s\p{Cf}]|[\s\p{Cf}]$/u;
  if (stray.test(text.replace(/\$\{[^${}]*\}/g, "x"))) {
    yield [
      "StrayWhiteSpace",
      `${shownText(text, 200)} has white space that must match too; remove it`,
    ];
  }
  if (policy.version !== "2012-10-17" && text.includes("${")) {
    const fix = 'add "Version": "2012-10-17"';
    yield [
      "VariableWithoutVersion",
      `the variable in ${shownText(text, 200)} is plain text; ${fix}`,
    ];
  }
}

function* lintConditionKey(key: string): Generator<Found> {
  if (key !== key.trim()) {
    yield ["StrayWhiteSpace", `the condition key ${shownText(key)} has white space; remove it`];
  } else if (!isKnownConditionKey(key)) {
    const hint = suggestion(key, knownConditionKeys);
    yield ["UnknownConditionKey", `no request has the condition key ${shownText(key)}${hint}`];
  }
}

/** Whether `deny` rejects, unconditionally and for everyone, all that `allow` permits. */
function overrides(deny: PolicyStatement, allow: PolicyStatement, context: Context): boolean {
  const isPair = allow.effect === "allow" && deny.effect === "deny";
  if (!isPair || deny.conditions.length > 0) return false;
  const { sense, items } = deny.principals;
  if (sense !== "these" || !items.some(({ kind }) => kind === "anyone")) return false;
  return (["actions", "resources"] as const).every((element) => {
    if (deny[element].sense !== "these" || allow[element].sense !== "these") return false;
    const fold = (item: string): string => (element === "actions" ? item.toLowerCase() : item);
    // A "?" would match the "*" of another pattern, which stands for more than one character.
    const patterns = deny[element].items.map(fold).filter((item) => !item.includes("?"));
    const matchers = patterns.map((pattern) => matcher(pattern, context));
    const exact = new Set(deny[element].items.map(fold));
    return allow[element].items
      .map(fold)
      .every((item) => exact.has(item) || matchers.some((matches) => matches(item)));
  });
}

function matcher(text: string, { allowance }: Context): (candidate: string) => boolean {
  const pattern = patternOf([{ text, wildcards: "live" }]);
  return (candidate) => isCovered(candidate, pattern, allowance);
}

function suggestion(typed: string, known: readonly string[]): string {
  const closest = closestWord(typed, known);
  return closest === undefined ? "" : `; the closest is ${closest}`;
}

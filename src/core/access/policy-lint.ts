// Mistakes in a policy that is valid: parts that can never match, and statements without effect.
// A Deny that never matches fails open, so each finding names its cause and the likely fix.
import { closestWord } from "../../base/closest-word.ts";
import { isKnownConditionKey, knownConditionKeys } from "./context-keys.ts";
import { covers, type PolicyDocument, type PolicyStatement } from "./policy-document.ts";
import { malformedFindings } from "./policy-findings.ts";
import { displayText } from "./policy-json.ts";
import { parsePolicy, type PolicyKind } from "./policy-parse.ts";
import { isCovered, matchesPattern, patternOf, type MatchingAllowance } from "./policy-pattern.ts";
import { isClaimKey } from "./web-identity.ts";
import { someOf } from "../../base/text.ts";

export interface LintFinding {
  readonly check:
    | "Syntax"
    | "UnknownAction"
    | "MissingArnSuffix"
    | "StrayWhiteSpace"
    | "UnknownConditionKey"
    | "VariableWithoutVersion"
    | "UnrestrictedIssuer"
    | "MissingAlias"
    | "AliasAsKey"
    | "QualifiedFunction"
    | "DirectDecrypt"
    | "PermissiveCondition"
    | "NoEffect";
  readonly message: string;
}

/** Every action that is ever authorized, and whether on a resource or only on `*`. */
type Actions = readonly {
  readonly action: string;
  readonly about: "nothing" | "resource";
}[];

/** Every name that a policy may list as an action. */
export interface ActionCatalog {
  readonly actions: Actions;
  /** The actions of operations that every authenticated caller may use. */
  readonly neverEvaluated: readonly string[];
  /** AWS's names of calls that are authorized as another `action`. They only restrict. */
  readonly awsNames: readonly { readonly name: string; readonly action: string }[];
}

interface Context extends ActionCatalog {
  readonly policy: PolicyDocument;
  readonly kind: PolicyKind;
  /** Shared by all comparisons of one policy, which bounds the work. */
  readonly allowance: MatchingAllowance;
}

/** A check's name, and what it found. */
type Found = readonly [LintFinding["check"], string];

const maxFindings = 25;

const aliasActions = ["kms:CreateAlias", "kms:UpdateAlias", "kms:DeleteAlias"];
const invokeFunction = "lambda:InvokeFunction";

/** At most `maxFindings`, in the order of the statements. */
export function lintPolicy(
  text: string,
  kind: PolicyKind,
  catalog: ActionCatalog,
): readonly LintFinding[] {
  const parsing = parsePolicy(text, kind);
  if (!parsing.ok) {
    const problems = malformedFindings(parsing, `${kind} policy`);
    return problems.map(({ sentence }) => ({ check: "Syntax", message: sentence }));
  }
  const context = { ...catalog, policy: parsing.policy, kind, allowance: { left: 1_000_000 } };
  const findings: LintFinding[] = [];
  for (const [at, statement] of parsing.policy.statements.entries()) {
    for (const [check, found] of lintStatement(statement, context)) {
      // Once the matching budget is spent, nothing matches, so further findings would be false.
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
  yield* lintAliases(statement, context);
  yield* lintAliasAsKey(statement, context);
  yield* lintKeyUse(statement, context);
  for (const arn of functionsOnlyQualified(statement, context)) {
    const why = "a function is authorized by its ARN without a qualifier";
    yield ["QualifiedFunction", `${why}; allow ${displayText(arn, 200)}`];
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
  const awsNames = context.awsNames.filter(({ name }) => matches(name.toLowerCase()));
  if (context.neverEvaluated.some((action) => action.toLowerCase() === item.toLowerCase())) {
    const why = "every authenticated caller may use it, whatever a policy says";
    yield ["NoEffect", `${displayText(item)} has no effect: ${why}`];
  } else if (matched.length === 0 && awsNames.length > 0) {
    yield* lintAwsName(item, awsNames, statement, context);
  } else if (matched.length === 0) {
    const hint = suggestion(
      item,
      context.actions.map(({ action }) => action),
    );
    yield ["UnknownAction", `${displayText(item)} matches no action${hint}`];
  } else if (!matched.some((action) => mayApply(action, statement))) {
    const isGlobal = matched.every(({ about }) => about === "nothing");
    const why = isGlobal
      ? 'is authorized only on the Resource "*"'
      : "belongs to a different service than the resources";
    yield ["NoEffect", `${displayText(item)} has no effect here: it ${why}`];
  }
}

/** AWS's names restrict in a Deny's Action and an Allow's NotAction, and do nothing elsewhere. */
function* lintAwsName(
  item: string,
  awsNames: ActionCatalog["awsNames"],
  statement: PolicyStatement,
  context: Context,
): Generator<Found> {
  if (isRestricting(statement)) return;
  const isAllow = statement.effect === "allow";
  const missing = [...new Set(awsNames.map(({ action }) => action))].filter(
    (action) => hasAction(statement, action, context) !== isAllow,
  );
  if (missing.length === 0) return;
  const [effect, fix] = isAllow ? ["grants", "allow"] : ["exempts", "list"];
  const why = "Holdfast authorizes AWS's call as another action";
  yield [
    "NoEffect",
    `${displayText(item)} ${effect} nothing: ${why}; ${fix} ${someOf(missing, 3)}`,
  ];
}

/** A wildcard for more than aliases, such as `kms:*`, shows no intent to manage them. */
function* lintAliases(statement: PolicyStatement, context: Context): Generator<Found> {
  const { effect, actions } = statement;
  if (effect !== "allow" || actions.sense !== "these" || !isOfCaller(context)) return;
  const missing = aliasActions.filter(
    (action) =>
      actions.items.some((item) => /alias$/i.test(item) && isAction(item, action, context)) &&
      !allowsOf(action, context).some((allow) => reachOf(allow, "kms", "alias/") !== "none"),
  );
  if (missing.length === 0) return;
  const fix = "add arn:aws:kms:REGION:ACCOUNT:alias/NAME to the resources";
  yield [
    "MissingAlias",
    `${someOf(missing, 3)} must be allowed on the alias as well as on the key; ${fix}`,
  ];
}

const aliasArnForm = /^arn:[^:]*:kms:[^:]*:[^:]*:alias\//;

/** As in AWS, a call on a key is authorized on the key's own ARN, however the caller names it. */
function* lintAliasAsKey(statement: PolicyStatement, context: Context): Generator<Found> {
  const alias = statement.resources.items.find((item) => aliasArnForm.test(item));
  if (alias !== undefined && isAliasMeantAsKey(statement, context)) {
    const fix = "name the key by its ARN, or use the condition key kms:ResourceAliases";
    yield ["AliasAsKey", `${displayText(alias, 200)} matches only the alias, not its key; ${fix}`];
  }
  for (const { key, values } of statement.conditions) {
    const value = values.find((each) => aliasArnForm.test(each) || each.startsWith("alias/"));
    if (value === undefined || key.toLowerCase() !== "secretsmanager:kmskeyarn") continue;
    yield ["AliasAsKey", `${key} is never ${displayText(value, 200)}; name the key by its ARN`];
  }
}

/**
 * A statement that manages aliases needs their ARNs beside those of the keys. An Allow that lists
 * keys usually has their aliases as well, and an alias there allows nothing more.
 */
function isAliasMeantAsKey(statement: PolicyStatement, context: Context): boolean {
  const actions = context.actions
    .filter(({ action, about }) => action.startsWith("kms:") && about === "resource")
    .map(({ action }) => action)
    .filter((action) => hasAction(statement, action, context));
  if (actions.every((action) => aliasActions.includes(action))) return false;
  const managesAliases = actions.some((action) => aliasActions.includes(action));
  const listsKeys =
    statement.resources.sense === "these" && reachOf(statement, "kms", "key/") !== "none";
  return !(listsKeys && (managesAliases || statement.effect === "allow"));
}

const directDecryptFix =
  "give kms:Decrypt a statement with the condition StringLike kms:ViaService secretsmanager.*.amazonaws.com for secrets, or Null kms:ViaService true for that data";

function* lintKeyUse(statement: PolicyStatement, context: Context): Generator<Found> {
  if (isMeantForSecrets(statement, context) && allowsDirectDecrypt(statement, context)) {
    yield [
      "DirectDecrypt",
      `kms:Decrypt also decrypts the data of applications; ${directDecryptFix}`,
    ];
  }
  for (const key of findPermissiveKeys(statement)) {
    yield ["PermissiveCondition", describePermissiveKey(key)];
  }
}

/**
 * Returns each `kms:EncryptionContext:NAME` that an Allow tests only with `ForAllValues`. Such a
 * condition looks like a restriction, but any caller meets it by leaving the pair out.
 */
export function findPermissiveKeys({ effect, conditions }: PolicyStatement): readonly string[] {
  if (effect !== "allow") return [];
  const isOnlyForAll = (key: string): boolean =>
    conditions.every(
      (each) =>
        each.key.toLowerCase() !== key.toLowerCase() || each.quantifier === "for_all_values",
    );
  const keys = new Set(conditions.map(({ key }) => key));
  return [...keys].filter((key) => /^kms:EncryptionContext:/i.test(key) && isOnlyForAll(key));
}

export function describePermissiveKey(key: string): string {
  const why = "is true for a request without that pair";
  return `ForAllValues on ${displayText(key)} ${why}; remove ForAllValues`;
}

/** A wildcard such as `kms:*` shows no intent, and neither does a policy that reads no secret. */
function isMeantForSecrets({ actions }: PolicyStatement, context: Context): boolean {
  const namesDecrypt =
    actions.sense === "these" && actions.items.some((item) => /decrypt$/i.test(item));
  return namesDecrypt && allowsOf("secretsmanager:GetSecretValue", context).length > 0;
}

/** Any condition on `kms:ViaService` shows that the author has decided about direct calls. */
function allowsDirectDecrypt(statement: PolicyStatement, context: Context): boolean {
  const { effect, actions, conditions } = statement;
  return (
    effect === "allow" &&
    hasAction(statement, "kms:Decrypt", context) &&
    (actions.sense === "these" || hasAction(statement, "secretsmanager:GetSecretValue", context)) &&
    reachOf(statement, "kms", "key/") !== "none" &&
    !conditions.some(({ key }) => key.toLowerCase() === "kms:viaservice")
  );
}

/** The unqualified ARN of each function that the policy allows only with a qualifier. */
function functionsOnlyQualified(statement: PolicyStatement, context: Context): string[] {
  const { effect, resources } = statement;
  if (effect !== "allow" || resources.sense !== "these") return [];
  const arns = resources.items.flatMap(
    (item) =>
      /^(arn:[^:]*:lambda:[^:]*:[^:]*:function:(?:\$\{[^${}]*\}|[^:$])+):/.exec(item)?.[1] ?? [],
  );
  if (arns.length === 0 || !hasAction(statement, invokeFunction, context)) return [];
  const allows = allowsOf(invokeFunction, context);
  return [...new Set(arns)].filter(
    (arn) => !allows.some((allow) => hasResource(allow, arn, context)),
  );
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
    `${displayText(arn, 200)} matches no secret, because ${why}; append -??????`,
  ];
}

function* lintText(text: string, { policy }: Context): Generator<Found> {
  // No ARN has white space anywhere; other values may have it between words.
  const stray = text.startsWith("arn:") ? /[\s\p{Cf}]/u : /^[\s\p{Cf}]|[\s\p{Cf}]$/u;
  if (stray.test(text.replace(/\$\{[^${}]*\}/g, "x"))) {
    yield [
      "StrayWhiteSpace",
      `${displayText(text, 200)} has white space that must match too; remove it`,
    ];
  }
  if (policy.version !== "2012-10-17" && text.includes("${")) {
    const fix = 'add "Version": "2012-10-17"';
    yield [
      "VariableWithoutVersion",
      `the variable in ${displayText(text, 200)} is plain text; ${fix}`,
    ];
  }
}

function* lintConditionKey(key: string): Generator<Found> {
  if (key !== key.trim()) {
    yield ["StrayWhiteSpace", `the condition key ${displayText(key)} has white space; remove it`];
  } else if (!isKnownConditionKey(key)) {
    const hint = suggestion(key, knownConditionKeys);
    yield ["UnknownConditionKey", `no request has the condition key ${displayText(key)}${hint}`];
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

/** Whether the policy belongs to the caller, and so can cover any resource. */
function isOfCaller({ kind }: Context): boolean {
  return kind === "identity" || kind === "session";
}

/** Whether listing an action takes it away from the caller. */
function isRestricting({ effect, actions }: PolicyStatement): boolean {
  return (effect === "deny") === (actions.sense === "these");
}

function allowsOf(action: string, context: Context): readonly PolicyStatement[] {
  return context.policy.statements.filter(
    (statement) => statement.effect === "allow" && hasAction(statement, action, context),
  );
}

function hasAction({ actions }: PolicyStatement, action: string, context: Context): boolean {
  return covers(actions, (item) => isAction(item, action, context));
}

function isAction(item: string, action: string, context: Context): boolean {
  return matcher(item.toLowerCase(), context)(action.toLowerCase());
}

function hasResource({ resources }: PolicyStatement, arn: string, context: Context): boolean {
  return covers(resources, (item) => matcher(item, context)(arn));
}

type Reach = "none" | "some" | "all";

/** How many of a service's resources of one type, such as `alias/`, a statement covers. */
function reachOf({ resources }: PolicyStatement, service: string, type: string): Reach {
  const reaches = resources.items.map((item) => reachOfPattern(item, service, type));
  const isListed = resources.sense === "these";
  if (reaches.includes("all")) return isListed ? "all" : "none";
  if (reaches.includes("some")) return "some";
  return isListed ? "none" : "all";
}

/** A pattern's region and account are assumed to be the right ones. */
function reachOfPattern(pattern: string, service: string, type: string): Reach {
  // A variable contains a colon, so replace it before splitting. It matches some names, not all.
  const fields = pattern.replace(/\$\{[^${}]*\}/g, "?*").split(":");
  if (!matchesPattern(fields[2] ?? "*", service)) return "none";
  const resource = fields.slice(Math.min(5, fields.length - 1)).join(":");
  const wildcard = resource.search(/[*?]/);
  if (wildcard === -1 || !type.startsWith(resource.slice(0, wildcard))) {
    return resource.startsWith(type) ? "some" : "none";
  }
  return resource.slice(wildcard) === "*" ? "all" : "some";
}

function matcher(text: string, { allowance }: Context): (candidate: string) => boolean {
  const pattern = patternOf([{ text, wildcards: "live" }]);
  return (candidate) => isCovered(candidate, pattern, allowance);
}

function suggestion(typed: string, known: readonly string[]): string {
  const closest = closestWord(typed, known);
  return closest === undefined ? "" : `; the closest is ${closest}`;
}

// The statements that an earlier release applied differently, each with what to do. A policy is
// judged alone, so a finding may ask for a permission that the principal has from another policy.
import type { PolicyStatement } from "./policy-document.ts";
import { displayText } from "./policy-json.ts";
import {
  aliasActions,
  allowsDirectDecrypt,
  allowsOf,
  directDecryptFix,
  functionsOnlyQualified,
  hasAction,
  hasResource,
  invokeFunction,
  isAction,
  isOfCaller,
  isRestricting,
  reachOf,
  type ActionCatalog,
  type Context,
  type LintFinding,
} from "./policy-lint.ts";
import { someOf } from "../../base/text.ts";
import { parsePolicy, type PolicyKind } from "./policy-parse.ts";

type Change = (statement: PolicyStatement, context: Context) => Generator<string>;

const after070: readonly Change[] = [directDecryption];

const after020: readonly Change[] = [
  aliases,
  keyTags,
  providers,
  bindings,
  functions,
  rotationCalls,
  deniableOperations,
  awsNames,
  passedRoles,
  invitations,
  delegation,
  newConditionKeys,
  replicaKeys,
  rotationAddress,
  deniedNames,
  ...after070,
];

const changesSince = { "0.2.0": after020, "0.7.0": after070 };

/**
 * Neither the findings nor the work are bounded, because the list must be complete: do not serve
 * this to untrusted callers. `lintPolicy` reports a malformed policy.
 */
export function lintUpgrade(
  text: string,
  kind: PolicyKind,
  catalog: ActionCatalog,
  since: keyof typeof changesSince,
): readonly LintFinding[] {
  const parsing = parsePolicy(text, kind);
  if (!parsing.ok) return [];
  const { policy } = parsing;
  const context = { ...catalog, policy, kind, allowance: { left: Number.MAX_SAFE_INTEGER } };
  return policy.statements.flatMap((statement, at) =>
    changesSince[since]
      .flatMap((change) => [...change(statement, context)])
      .map((found) => ({ check: "AppliedDifferently", message: `Statement[${at}]: ${found}.` })),
  );
}

/** The condition keys that describe a key, and that an alias lacks. */
const keyAttributes = /^(?:aws:ResourceTag\/|kms:(?:ResourceAliases|Key|MultiRegion))/i;

function* aliases(statement: PolicyStatement, context: Context): Generator<string> {
  const actions = aliasActions.filter((action) => hasAction(statement, action, context));
  const coversAll = (each: PolicyStatement, type: string): boolean =>
    reachOf(each, "kms", type) === "all" && !hasCondition(each, keyAttributes);
  if (actions.length === 0) return;
  if (statement.effect === "deny") {
    const isOnAliases = isOfCaller(context) && reachOf(statement, "kms", "alias/") !== "none";
    if (isOnAliases && !coversAll(statement, "key/")) {
      yield `the Deny of ${someOf(actions, 3)} now applies to aliases too; exclude those that must stay changeable`;
    }
    return;
  }
  const isMissing = isOfCaller(context)
    ? actions.some(
        (action) => !allowsOf(action, context).some((allow) => coversAll(allow, "alias/")),
      )
    : grantsDirectly(statement);
  if (isMissing && reachOf(statement, "kms", "key/") !== "none") {
    const fix =
      "allow arn:aws:kms:REGION:ACCOUNT:alias/NAME in an identity policy, without conditions on the key";
    yield `changes to an alias (${someOf(actions, 3)}) also need permission on the alias; ${fix}`;
  }
}

function* keyTags(statement: PolicyStatement, context: Context): Generator<string> {
  if (!isOfCaller(context)) return;
  const newKey = (each: PolicyStatement): boolean => reachOf(each, "kms", "key/") === "all";
  const createsKeys = hasGlobalAction(statement, "kms:CreateKey", context);
  if (statement.effect === "deny") {
    if (!createsKeys && hasAction(statement, "kms:TagResource", context) && newKey(statement)) {
      yield "the Deny of kms:TagResource also denies CreateKey with tags; narrow it, or create keys without tags";
    }
  } else if (createsKeys) {
    const allows = allowsOf("kms:TagResource", context);
    if (allows.some((allow) => newKey(allow) && !hasCondition(allow, keyAttributes))) return;
    yield "CreateKey with tags needs a second permission; allow kms:TagResource on arn:aws:kms:REGION:ACCOUNT:key/*";
  }
}

const bindActions = ["holdfast:BindIdentity", "holdfast:UnbindIdentity"];
const providerActions = ["Put", "Describe", "Update", "Delete"].map(
  (verb) => `holdfast:${verb}IdentityProvider`,
);

function* providers(statement: PolicyStatement, context: Context): Generator<string> {
  if (!isOfCaller(context) || !hasAnyAction(statement, providerActions, context)) return;
  const byName = reachOf(statement, "iam", "provider/");
  const byIssuer = reachOf(statement, "iam", "oidc-provider/");
  if (byName === "none" && byIssuer === "none") return;
  const isAffected =
    statement.resources.sense === "these"
      ? byIssuer !== "none" && byName !== "all"
      : byIssuer !== "all" || byName !== "all";
  if (isAffected) {
    yield "an OIDC provider is now matched by both of its ARNs, provider/NAME and oidc-provider/HOST/PATH; check which providers the statement covers";
  }
  if (hasCondition(statement, /^aws:ResourceTag\//i)) {
    yield "aws:ResourceTag now has an OIDC provider's tags; check the tags of your providers";
  }
}

function* bindings(statement: PolicyStatement, context: Context): Generator<string> {
  if (statement.effect !== "deny" || !isOfCaller(context)) return;
  if (!hasAnyAction(statement, bindActions, context)) return;
  const reach = (type: string): string => reachOf(statement, "iam", type);
  const deniedAll =
    ["user/", "role/"].every((type) => reach(type) === "all") &&
    !hasCondition(statement, /^aws:ResourceTag\//i);
  if (!deniedAll && ["provider/", "oidc-provider/"].some((type) => reach(type) !== "none")) {
    yield "a Deny on a provider also stops BindIdentity and UnbindIdentity; exclude those actions to keep them";
  }
}

function* functions(statement: PolicyStatement, context: Context): Generator<string> {
  for (const arn of functionsOnlyQualified(statement, context)) {
    yield `${invokeFunction} is now authorized on the ARN without a qualifier; allow ${displayText(arn, 200)}`;
  }
  if (hasCondition(statement, /^secretsmanager:(?:resource\/Allow)?RotationLambdaArn$/i)) {
    yield "the condition now sees the function's ARN without a qualifier; remove qualifiers from its values";
  }
}

function* rotationCalls(statement: PolicyStatement, context: Context): Generator<string> {
  const onFunctions = (each: PolicyStatement): boolean =>
    reachOf(each, "lambda", "function:") !== "none";
  const rotates = hasSecretAction(statement, "secretsmanager:RotateSecret", context);
  const rule = `RotateSecret needs ${invokeFunction} also to resume an unfinished rotation`;
  if (statement.effect === "allow") {
    const mayInvoke = isOfCaller(context)
      ? allowsOf(invokeFunction, context).some(onFunctions)
      : !grantsDirectly(statement);
    if (rotates && !mayInvoke) {
      yield `${rule}; allow it on the secret's function in an identity policy`;
    }
  } else if (
    isOfCaller(context) &&
    !rotates &&
    onFunctions(statement) &&
    hasAction(statement, invokeFunction, context)
  ) {
    yield `a Deny on a function covers every qualifier, and ${rule}; check who must still rotate`;
  }
}

function* deniableOperations(statement: PolicyStatement, context: Context): Generator<string> {
  if (statement.effect !== "deny" || context.kind === "trust") return;
  // A Deny of every step already stopped a batch.
  const deniesSteps = context.actions.every(
    ({ action }) => !action.startsWith("secretsmanager:") || hasAction(statement, action, context),
  );
  if (!deniesSteps && hasSecretAction(statement, "holdfast:ChangeSecrets", context)) {
    yield "it now denies batches (apply, copy, restore); exclude holdfast:ChangeSecrets to keep them";
  }
  if (isOfCaller(context) && hasGlobalAction(statement, "holdfast:CreateConsoleLink", context)) {
    yield "it now denies console links; exclude holdfast:CreateConsoleLink to keep them";
  }
}

function* awsNames(statement: PolicyStatement, context: Context): Generator<string> {
  if (!isRestricting(statement) || context.kind === "trust") return;
  const isAllow = statement.effect === "allow";
  for (const item of statement.actions.items) {
    const actions = context.awsNames
      .filter(
        ({ name, action }) =>
          isAction(item, name, context) && hasAction(statement, action, context) === isAllow,
      )
      .map(({ action }) => action);
    if (actions.length === 0) continue;
    const calls = `calls that are authorized as ${someOf([...new Set(actions)], 3)}`;
    yield `${displayText(item)} now ${isAllow ? "excludes" : "denies"} ${calls}, on every API; remove it to keep them`;
  }
}

/** iam:PassRole is evaluated as an action of its own, so a Deny's NotAction covers it too. */
function* passedRoles(statement: PolicyStatement, context: Context): Generator<string> {
  const { effect, actions } = statement;
  if (effect !== "deny" || actions.sense === "these" || !isOfCaller(context)) return;
  if (
    !hasAction(statement, "iam:PassRole", context) ||
    reachOf(statement, "iam", "role/") === "none"
  ) {
    return;
  }
  yield "it now denies RotateSecret with an external rotation role; exclude iam:PassRole to keep that";
}

const invitationActions = ["holdfast:InviteMember", "holdfast:InviteRegion", "holdfast:JoinRegion"];

function* invitations(statement: PolicyStatement, context: Context): Generator<string> {
  if (statement.effect !== "allow" || !isOfCaller(context)) return;
  const actions = invitationActions.filter((action) => hasGlobalAction(statement, action, context));
  const changesOwnPolicies = (each: PolicyStatement): boolean =>
    hasAction(each, "holdfast:PutPolicy", context);
  const { statements } = context.policy;
  const isUnlimited =
    context.kind === "identity" &&
    statements.filter(changesOwnPolicies).every(({ effect }) => effect === "allow") &&
    statements
      .filter(changesOwnPolicies)
      .some((each) => ["user/", "role/"].every((type) => reachOf(each, "iam", type) === "all"));
  if (actions.length === 0 || isUnlimited) return;
  const rights = "no session policy, no permissions boundary, and holdfast:PutPolicy on itself";
  yield `a caller of ${someOf(actions, 3)} now needs unlimited rights; use a principal with ${rights}`;
}

function* delegation(statement: PolicyStatement, context: Context): Generator<string> {
  if (!isOfCaller(context) || !hasAction(statement, "holdfast:PutPolicy", context)) return;
  if (!hasCondition(statement, /^aws:(?:RequestTag\/|ResourceTag\/|TagKeys$)/i)) return;
  const how = "with the caller's own resource tags and no request tags";
  yield `the delegation check evaluates holdfast:PutPolicy on the caller ${how}; give a delegated administrator a permissions boundary`;
}

const newKeys = [
  "iam:PolicyARN",
  "iam:PermissionsBoundary",
  "iam:ResourceTag",
  "kms:RequestAlias",
  "kms:KeySpec",
  "kms:CustomerMasterKeySpec",
  "kms:KeyUsage",
  "kms:KeyOrigin",
  "kms:MultiRegion",
  "kms:EncryptionAlgorithm",
  "kms:ScheduleKeyDeletionPendingWindowInDays",
  "kms:RotationPeriodInDays",
].map((key) => key.toLowerCase());

function* newConditionKeys({ conditions }: PolicyStatement): Generator<string> {
  for (const key of new Set(conditions.map((condition) => condition.key))) {
    if (!newKeys.includes(key.toLowerCase().replace(/\/.*/s, ""))) continue;
    yield `the condition key ${displayText(key)} now has a value, where it was always absent; check that the condition says what you intend`;
  }
}

const encryptActions = ["kms:GenerateDataKey", "kms:Encrypt"];

function* replicaKeys(statement: PolicyStatement, context: Context): Generator<string> {
  const replicates = hasSecretAction(statement, "secretsmanager:ReplicateSecretToRegions", context);
  const onKeys = (each: PolicyStatement): boolean => reachOf(each, "kms", "key/") !== "none";
  const rule = `choosing a replica's key needs ${encryptActions.join(" and ")} on it, if this region knows the key`;
  if (statement.effect === "allow") {
    const mayEncrypt = isOfCaller(context)
      ? encryptActions.every((action) => allowsOf(action, context).some(onKeys))
      : !grantsDirectly(statement);
    if (replicates && !mayEncrypt) yield `${rule}; allow both on that key`;
  } else if (!replicates && onKeys(statement) && hasAnyAction(statement, encryptActions, context)) {
    yield `${rule}; exclude the keys of replicas from the Deny`;
  }
}

/** What a running rotation needs of the principal that configured it. */
const rotationActions = ["secretsmanager:GetSecretValue", "kms:Decrypt"];

function* rotationAddress(statement: PolicyStatement, context: Context): Generator<string> {
  if (!hasCondition(statement, /^aws:(?:SourceIp|UserAgent)$/i)) return;
  if (!hasAnyAction(statement, rotationActions, context)) return;
  yield "a rotation is now authorized with the address and user agent of the request that configured it; configure rotations from a client that the policy allows";
}

function* deniedNames({ effect, principals }: PolicyStatement): Generator<string> {
  if (effect !== "deny" || principals.sense !== "these") return;
  if (!principals.items.some((each) => each.kind === "arn" && each.arn.includes(":iam::"))) return;
  yield "the Deny now applies to a named user or role under any path; check for principals that were recreated under another one";
}

/** The action `*` was meant to allow everything, and still does. */
function* directDecryption(statement: PolicyStatement, context: Context): Generator<string> {
  const isOwnGrant = isOfCaller(context) || grantsDirectly(statement);
  if (!isOwnGrant || context.kind === "trust" || statement.actions.items.includes("*")) return;
  if (!allowsDirectDecrypt(statement, context)) return;
  yield `it now also allows decrypting the data of applications; ${directDecryptFix}`;
}

/** Whether a resource's policy grants by itself, and does not delegate to identity policies. */
function grantsDirectly({ principals }: PolicyStatement): boolean {
  return principals.items.some(({ kind }) => ["anyone", "arn", "unique_id"].includes(kind));
}

function hasCondition({ conditions }: PolicyStatement, key: RegExp): boolean {
  return conditions.some((condition) => key.test(condition.key));
}

function hasAnyAction(
  statement: PolicyStatement,
  actions: readonly string[],
  context: Context,
): boolean {
  return actions.some((action) => hasAction(statement, action, context));
}

function hasGlobalAction(statement: PolicyStatement, action: string, context: Context): boolean {
  return hasAction(statement, action, context) && hasResource(statement, "*", context);
}

function hasSecretAction(statement: PolicyStatement, action: string, context: Context): boolean {
  return (
    hasAction(statement, action, context) &&
    reachOf(statement, "secretsmanager", "secret:") !== "none"
  );
}

// Answers TestAccess for a level, such as `read`, in one sentence and in terms of grants. An owner
// may ask that about their own folder, so the sentence names no policy and no folder outside it.
import { definitionName } from "../../../contract/environment-definition.ts";
import { holderNamesOf } from "../authorization/grant-holders.ts";
import { folderPrefix } from "../../../base/folder-prefix.ts";
import { grantLevels, type GrantLevel } from "../../../contract/action-sets.ts";
import { invalid } from "../../../contract/errors/invalid.ts";
import type { OperationName, RequestOf } from "../../../contract/operations.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { rankOf } from "../../access/grant-policy.ts";
import { contains, prefixText, secretPrefix } from "../../access/grant-scope.ts";
import type { Principal } from "../../access/principal.ts";
import { mayOnFolder } from "../access/folder-resource.ts";
import { isOwnHolder } from "../access/own-access.ts";
import { effectivePolicies } from "../authorization/effective-policies.ts";
import type { GrantedPolicy } from "../authorization/known-principals.ts";
import type { OperationCall } from "../operation-call.ts";

export interface LevelQuestion {
  readonly holder: string;
  readonly level: GrantLevel;
  /** This is a folder or one secret, in the form in which a grant stores it. */
  readonly prefix: string;
}

/** With `sources`, the folder itself is open, but not all that its environment includes or uses. */
export type LevelOutcome = "allowed" | "denied" | "sources";

/** Throws `validation_failed`. */
export function parseLevelQuestion(
  call: OperationCall,
  holder: string,
  { action, resource = "*", context = [], request }: RequestOf<"TestAccess">,
): LevelQuestion {
  const level = grantLevels.find((each) => each === action);
  if (level === undefined) {
    const levels = grantLevels.join(", ");
    throw invalid(
      "action",
      `be a level (${levels}) or an action such as secretsmanager:GetSecretValue`,
    );
  }
  if (context.length > 0 || request !== undefined) {
    throw invalid("action", "be an action, and not a level, if conditions or a request are given");
  }
  // A secret that the caller may not see is taken for a folder, as a missing one is.
  const isSecret =
    call.deps.group.view.secret(resource) !== undefined &&
    mayOnFolder(call, "DescribeSecret", secretPrefix(resource));
  const prefix = isSecret ? secretPrefix(resource) : folderPrefix(resource);
  if (prefix === undefined) throw invalid("resource", "be a folder such as shop/prod/");
  return { holder, level, prefix };
}

/** For each level, this is an operation that the level allows and no lower level does. */
const typicalOperations = {
  list: "DescribeSecret",
  read: "GetSecretValue",
  write: "PutSecretValue",
  manage: "ListGrants",
  own: "ListServiceTokens",
} as const satisfies Record<GrantLevel, OperationName>;

export function hasLevel(call: OperationCall, { level, prefix }: LevelQuestion): boolean {
  return mayOnFolder(call, typicalOperations[level], prefix);
}

export function explainLevel(
  call: OperationCall,
  question: LevelQuestion,
  principal: Principal | undefined,
  outcome: LevelOutcome,
): string {
  const { holder, level, prefix } = question;
  const { known, clock } = call.deps.access;
  const folder = prefixText(prefix);
  const start = `${holder} ${outcome === "allowed" ? "may" : "may not"} ${level} ${folder}`;
  if (principal === undefined) return `${start}, because they cannot sign in.`;
  const effective = effectivePolicies(principal, known, clock.now());
  if (typeof effective === "string") return `${start}, because their account is disabled.`;
  if (outcome === "sources") {
    const share = quotedCommand("env update", folder, { share: true });
    return `${start}, because it needs a source that they may not read; an owner can share that with ${share}.`;
  }
  const [best] = effective.identity
    .filter((each): each is GrantedPolicy => "grant" in each && contains(each.grant.prefix, prefix))
    .toSorted((one, other) => rankOf(other.grant.level) - rankOf(one.grant.level));
  const grant = best && describeGrant(call, question.holder, principal, best);
  const isEnough = best !== undefined && rankOf(best.grant.level) >= rankOf(level);
  const definition = call.deps.group.view.secret(definitionName(prefix))?.definition;
  const isReviewed = level === "write" && (definition?.reviewUntil ?? 0) > clock.now();
  const review = isReviewed ? ", but each change needs another person's approval" : "";
  if (outcome === "allowed") return `${start}, through ${isEnough ? grant : "a policy"}${review}.`;
  if (isEnough) return `${start}, because a policy denies it in spite of ${grant}.`;
  return `${start}, because they have ${best ? `only ${grant}` : "no grant on it"}.`;
}

function describeGrant(
  call: OperationCall,
  holder: string,
  principal: Principal,
  { grant, through }: GrantedPolicy,
): string {
  const { level, prefix, expiresAt } = grant;
  if (through !== undefined) return `a share that gives them ${level}`;
  if (!isOwnHolder(call, holder) && !mayOnFolder(call, "ListGrants", prefix)) {
    return `a grant of ${level} on a wider folder`;
  }
  const { known } = call.deps.access;
  const group = holderNamesOf(known.records, principal)
    .filter((name) => /(?:^|:)group\//.test(name))
    .find((name) => known.storedGrantsOf(name).some(({ id }) => id === grant.id));
  const to = group === undefined ? "" : ` to ${group}`;
  const end = expiresAt === undefined ? "" : `, until ${new Date(expiresAt).toISOString()}`;
  return `the grant of ${level} on ${prefixText(prefix)}${to}${end}`;
}

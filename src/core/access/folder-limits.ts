// Judges a statement for every secret that a folder has or may come to have, and for every request.
// Where it cannot know, a Deny applies and an Allow does not.
import type { CompiledStatement } from "./compiled-policy.ts";
import type { StatementQuestion } from "./decide.ts";
import { overlaps, secretOf, secretPrefix } from "./grant-scope.ts";
import type { PolicyStatement } from "./policy-document.ts";
import { listedPrefixes, secretKey } from "./statement-prefixes.ts";

export interface Folder {
  readonly prefix: string;
  /** Of one secret, its ARN. Of a folder, what the ARNs of its secrets begin with. */
  readonly arn: string;
  /** The folders inside it that are left out. */
  readonly except: readonly string[];
}

export function isInFolder(name: string, { prefix, except }: Folder): boolean {
  return secretPrefix(name).startsWith(prefix) && !except.some((each) => name.startsWith(each));
}

/** Two ends of an ARN, of which only a `*` matches both. */
const anyEnds = ["\0-\0\0\0\0\0\0", "\0\0-\0\0\0\0\0\0"];

/** Whether the statement covers all of the folder's secrets, some or none. */
export function reachIn(
  { statement, coversResource }: CompiledStatement,
  { prefix, arn, except }: Folder,
  question: StatementQuestion,
): "all" | "some" | "none" {
  const { sense, items } = statement.resources;
  const hasVariables = items.some((item) => item.includes("${"));
  if (secretOf(prefix) !== undefined && !hasVariables) {
    return coversResource(arn, question) ? "all" : "none";
  }
  const isListing = sense === "these";
  if (anyEnds.every((end) => coversResource(arn + end, question) === isListing)) {
    return isListing ? "all" : "none";
  }
  const isInside = (start: string): boolean =>
    overlaps(start, prefix) && !except.some((each) => start.startsWith(each));
  if (listedPrefixes(items).some(isInside)) return "some";
  return isListing ? "none" : "all";
}

/** The keys that have the same value in all requests of one caller. */
const callerKey = /^aws:(?:principal(?:arn|account|type|tag\/.*)|userid|username)$/is;
/** Those that say nothing about the caller. Any other key may depend on its credential. */
const requestKey =
  /^(?:secretsmanager:|kms:|aws:(?:securetransport|currenttime|epochtime|source(?:ip|vpc)|useragent|request|resource|tagkeys))/i;

function hasVariable(part: object): boolean {
  return JSON.stringify(part).includes("${");
}

/** Whether its conditions could hold in some request of the question's caller. */
export function couldHoldFor(
  { conditions }: CompiledStatement,
  question: StatementQuestion,
): boolean {
  return conditions.every(
    ({ condition, holds }) =>
      !callerKey.test(condition.key) || hasVariable(condition) || holds(question),
  );
}

/** Whether its conditions could hold for some secret, in the question's own request. */
export function couldHoldNow(
  { conditions }: CompiledStatement,
  question: StatementQuestion,
): boolean {
  return conditions.every(
    ({ condition, holds }) =>
      secretKey.test(condition.key) || hasVariable(condition) || holds(question),
  );
}

/** Whether it means the same for any two callers for whom `couldHoldFor` is true. */
export function isComparable(statement: PolicyStatement): boolean {
  const isOfSession = ({ key }: { key: string }) => !callerKey.test(key) && !requestKey.test(key);
  return !hasVariable(statement) && !statement.conditions.some(isOfSession);
}

/** Whether it means the same for every caller to whom it is attached. */
export function isImpersonal(statement: PolicyStatement): boolean {
  return isComparable(statement) && !statement.conditions.some(({ key }) => callerKey.test(key));
}

// Which names of secrets the statements of some policies could apply to, whatever their conditions.
// Every result errs towards "could apply".
import type { AttachedPolicy } from "./decide.ts";
import { overlaps } from "./grant-scope.ts";
import type { PolicyStatement } from "./policy-document.ts";

const service = "arn:aws:secretsmanager:";
/** The condition keys that differ between secrets. */
export const secretKey = /^(?:aws|secretsmanager):(?:resourcetag\/|secretid$)/i;

function statementsOn(
  policies: readonly AttachedPolicy[],
  effect: PolicyStatement["effect"],
  action: string,
): readonly PolicyStatement[] {
  const question = { context: () => undefined, allowance: { left: Infinity } };
  return policies
    .flatMap(({ policy }) => policy.statements)
    .filter((each) => each.statement.effect === effect)
    .filter((each) => each.coversAction(action.toLowerCase(), question))
    .map(({ statement }) => statement);
}

/** Every secret that the statement's resources cover has a name with one of these prefixes. */
export function prefixesOf({ resources }: PolicyStatement): readonly string[] {
  return resources.sense === "these" ? listedPrefixes(resources.items) : [""];
}

/** Every secret that one of the patterns matches has a name with one of these prefixes. */
export function listedPrefixes(patterns: readonly string[]): readonly string[] {
  const literal = (pattern: string): string => pattern.replace(/[*?$].*/s, "");
  return patterns
    .filter((pattern) => overlaps(literal(pattern), service))
    .map((pattern) => literal(pattern.split(":secret:")[1] ?? ""))
    // The ARN continues after the name, with a hyphen and six characters.
    .map((start) => start.replace(/-[A-Za-z0-9]{0,6}$/, ""));
}

/** The policies allow the action only on secrets with these prefixes. */
export function allowedPrefixes(policies: readonly AttachedPolicy[], action: string): string[] {
  return statementsOn(policies, "allow", action).flatMap(prefixesOf);
}

/** Whether an Allow could cover the whole prefix, whatever the tags and names of its secrets. */
export function couldAllowAll(
  policies: readonly AttachedPolicy[],
  action: string,
  prefix: string,
): boolean {
  return statementsOn(policies, "allow", action).some(({ resources, conditions }) => {
    const listed = listedPrefixes(resources.items);
    const covers =
      resources.sense === "these"
        ? listed.some((each) => prefix.startsWith(each))
        : !listed.some((each) => overlaps(each, prefix));
    return covers && !conditions.some(({ key }) => secretKey.test(key));
  });
}

/** Whether a Deny could apply to the action when it is performed for a secret with the prefix. */
export function couldDeny(
  policies: readonly AttachedPolicy[],
  action: string,
  prefix: string,
): boolean {
  return statementsOn(policies, "deny", action).some((statement) =>
    prefixesOf(statement).some((each) => overlaps(each, prefix)),
  );
}

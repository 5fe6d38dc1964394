// The sources that a grant's holder still needs in order to read the environments in its folder.
import { unmintedArn } from "../../base/arn.ts";
import { definitionName } from "../../contract/environment/definition.ts";
import type { Principal } from "../../core/access/principal.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { environmentTerm } from "../../core/secrets/queries/index-entries.ts";
import { mayDescribe } from "../../core/services/listing/visible-secrets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { callersNamed } from "../../core/services/prediction/callers.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, own } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { Grant } from "../../generated/record-types.ts";

/** Of environments, and of their sources. */
const maxChecked = 1_000;

export async function missingSources(
  call: OperationCall,
  holder: string,
  { prefix, level }: Grant,
): Promise<readonly string[]> {
  const [grantee] = callersNamed(call.deps, holder);
  if (grantee === undefined) return [];
  // The grant is committed, so a deadline must not fail the call.
  const slices = new WorkSlices(call.deps.clock, Infinity);
  const operation = level === "list" ? "DescribeSecret" : "GetSecretValue";
  const missing: string[] = [];
  for (const source of await outsideSources(call, prefix, slices)) {
    if (slices.isOver()) await slices.rest();
    if (lacksAllow(call, grantee, operation, source)) missing.push(source);
  }
  return missing.sort();
}

/** The folders and secrets outside `prefix` from which the environments in it take values. */
export async function outsideSources(
  call: OperationCall,
  prefix: string,
  slices: WorkSlices,
): Promise<ReadonlySet<string>> {
  const sources = new Set<string>();
  if (!prefix.endsWith("/")) return sources;
  const range = { index: "environment", direction: "ascending", after: undefined } as const;
  const lookup = { ...range, prefix: environmentTerm(prefix), limit: maxChecked };
  for (const { name } of await call.deps.group.view.indexed(lookup)) {
    if (slices.isOver()) await slices.rest();
    for (const source of allSourcesOf(call, name)) {
      if (!source.startsWith(prefix) && sources.size < maxChecked) sources.add(source);
    }
  }
  return sources;
}

function isFolder(source: string): boolean {
  return source.endsWith("/");
}

/** An inherited value follows the `uses` of its own environment. */
function allSourcesOf(call: OperationCall, name: string): readonly string[] {
  const direct = sourcesOf(call, name);
  const further = direct.filter(isFolder).flatMap((each) => sourcesOf(call, definitionName(each)));
  return [...direct, ...further.filter((each) => !isFolder(each))];
}

/** Empty unless the caller may describe the definition. */
function sourcesOf(call: OperationCall, name: string): readonly string[] {
  const secret = call.deps.group.view.secret(name);
  if (secret?.definition === undefined || !definesEnvironment(secret)) return [];
  return mayDescribe(call, { named: name, arn: secret.arn, secret })
    ? secret.definition.sources
    : [];
}

/** Against a Deny, a grant of `read` would not help, and could replace a higher one. */
function lacksAllow(
  { deps }: OperationCall,
  grantee: Principal,
  operation: "DescribeSecret" | "GetSecretValue",
  source: string,
): boolean {
  // No secret has this name, so only a right to the whole folder covers it.
  const named = isFolder(source) ? `${source}\0` : source;
  const secret = isFolder(source) ? undefined : deps.group.view.secret(source);
  const resource = { named, arn: secret?.arn ?? unmintedArn(deps.identity, named), secret };
  let isLacking = false;
  const call = predicting(deps, grantee, "caller", ({ applying }) => {
    isLacking = !applying.some(
      (each) => each.source === "identity" && each.statement.effect === "allow",
    );
  });
  return !isMet(call, [own({ operation, context: {} }, resource)]) && isLacking;
}

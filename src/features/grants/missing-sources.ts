// The sources that a grant's holder still needs in order to read the environments in its folder.
import { unmintedArn } from "../../base/arn.ts";
import { epochMs } from "../../base/ids.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { folderOf } from "../../contract/references.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { rankOf, type GrantTerms } from "../../core/access/grant-policy.ts";
import { contains, sourcePrefix, withoutExceptions } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { environmentTerm } from "../../core/secrets/queries/index-entries.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { mayDescribe } from "../../core/services/listing/visible-secrets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { callersNamed } from "../../core/services/prediction/callers.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, own } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";

/** The most environments that are checked, and the most sources that are returned. */
const maxChecked = 1_000;
/** Grants that one command makes for the same duration end this close together. */
const toleranceMs = 60_000;
/** Every temporary grant has ended by then. */
const horizonMs = 3_651 * dayMs;

export interface Missing {
  readonly missingSources: readonly string[];
  readonly unusedSources: readonly string[];
  readonly missingShares: readonly Readonly<Record<"folder" | "source", string>>[];
}

/** The grant need not be stored. Without a holder, it is for a principal that has nothing else. */
export async function missingFor(
  call: OperationCall,
  grant: GrantTerms,
  holder?: string,
): Promise<Missing> {
  // The grant is committed, so a deadline must not fail the call.
  const slices = new WorkSlices(call.deps.clock, Infinity);
  const isMissing = missingTest(call.deps, grant, holder);
  const missing = new Set<string>();
  const shares = new Map<string, Missing["missingShares"][number]>();
  for (const [environment, sources] of await environmentsIn(call, grant.prefix, slices)) {
    if (slices.isOver()) await slices.rest();
    if (missing.size + shares.size >= 2 * maxChecked) break;
    const shared = sharedFolderOf(environment);
    const folder = contains(grant.prefix, shared) ? shared : environment;
    const lacking = sources.filter((each) => !shares.has(`${folder} ${each}`) && isMissing(each));
    const needs = lacking.every(isFolder)
      ? undefined
      : await call.deps.extensions.environments?.needsOf(call, environment);
    for (const source of lacking) {
      missing.add(source);
      if (!needs?.unused.includes(source)) shares.set(`${folder} ${source}`, { folder, source });
    }
  }
  const [missingSources, missingShares] = [[...missing].sort(), [...shares.values()]];
  const needed = new Set(missingShares.map(({ source }) => source));
  const unusedSources = missingSources.filter((each) => !needed.has(each));
  return { missingSources, unusedSources, missingShares };
}

/** Tests whether a source is closed to the holder just before the grant ends. */
function missingTest(
  real: ServiceDeps,
  grant: GrantTerms,
  holder: string | undefined,
): (source: string) => boolean {
  const now = real.clock.now();
  const end = epochMs(Math.max(now, (grant.expiresAt ?? now + horizonMs) - toleranceMs));
  const deps = { ...real, access: { ...real.access, clock: { now: () => end } } };
  const level = grant.level === "list" ? "list" : "read";
  const opened = [grant, ...deps.access.known.derivedBy(grant, end)].filter(
    (each) => rankOf(each.level) >= rankOf(level),
  );
  const [grantee] = holder === undefined ? [] : callersNamed(real, holder);
  return (source) =>
    !opened.some(({ prefix }) => contains(prefix, sourcePrefix(source))) &&
    (grantee === undefined || lacksAllow(deps, grantee, level, source));
}

/** The environments that a grant contains and the caller may describe, each with its sources. */
export async function environmentsIn(
  call: OperationCall,
  prefix: string,
  slices: WorkSlices,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const found = new Map<string, readonly string[]>();
  const range = { index: "environment", direction: "ascending", after: undefined } as const;
  const lookup = {
    ...range,
    prefix: environmentTerm(withoutExceptions(prefix)),
    limit: maxChecked,
  };
  for (const { name } of await call.deps.group.view.indexed(lookup)) {
    if (slices.isOver()) await slices.rest();
    const direct = contains(prefix, name) ? sourcesOf(call, name) : undefined;
    if (direct === undefined) continue;
    // An inherited value follows the `uses` of its own environment.
    const further = direct
      .filter(isFolder)
      .flatMap((each) => sourcesOf(call, definitionName(each)) ?? []);
    found.set(folderOf(name), [
      ...new Set([...direct, ...further.filter((each) => !isFolder(each))]),
    ]);
  }
  return found;
}

function isFolder(source: string): boolean {
  return source.endsWith("/");
}

/** Returns undefined unless the caller may describe the definition. */
function sourcesOf(call: OperationCall, name: string): readonly string[] | undefined {
  const secret = call.deps.group.view.secret(name);
  if (secret === undefined || !definesEnvironment(secret)) return undefined;
  const isVisible = mayDescribe(call, { named: name, arn: secret.arn, secret });
  return isVisible ? secret.definition?.sources : undefined;
}

/** Against a Deny, a grant of `read` would not help, and could replace a higher one. */
export function lacksAllow(
  deps: ServiceDeps,
  grantee: Principal,
  level: "list" | "read",
  source: string,
): boolean {
  const operation = level === "list" ? "DescribeSecret" : "GetSecretValue";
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

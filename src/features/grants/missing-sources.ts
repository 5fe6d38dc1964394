// An environment's sources are the folders that it includes, and the secrets that it lists under
// `uses`. A grant can cover an environment without covering its sources. This file finds the
// sources that the grant's holder lacks.
//
// For example, the environment `shop/prod/` includes the folder `shared/prod/`. A grant to Alice on
// `shop/` does not cover that source, so she could not read the environment. The response to the
// grant therefore names `shared/prod/`. It also suggests a share, which is a grant of that source
// to the readers of `shop/prod/`.
//
// The result is only advice, and gives no access. It draws only on the definitions that the caller
// may describe. A source also counts as missing if the holder's access to it expires before the
// grant does.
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

/** One call checks at most this many environments, and stops after about this many sources. */
const maxChecked = 1_000;
/**
 * Access to a source may end this much earlier than the grant. One command can make several grants
 * of the same duration, one after another, and their ends then differ slightly.
 */
const toleranceMs = 60_000;
/** A permanent grant is checked this far in the future, when every temporary grant has ended. */
const horizonMs = 3_651 * dayMs;

type MissingShare = Readonly<Record<"folder" | "source", string>>;

export interface Missing {
  readonly missingSources: readonly string[];
  /** These missing sources need no share, because no value refers to them. */
  readonly unusedSources: readonly string[];
  /** These shares would open the missing sources that are in use. */
  readonly missingShares: readonly MissingShare[];
}

/**
 * Finds the sources that the holder lacks despite the grant, which need not be stored yet. Without
 * a holder, the result applies to a principal that has no other access.
 */
export async function findMissingSources(
  call: OperationCall,
  grant: GrantTerms,
  holder?: string,
): Promise<Missing> {
  // The call may already have committed the grant, so this work must not fail at the deadline.
  const slices = new WorkSlices(call.deps.clock, Infinity);
  const isMissing = createMissingTest(call.deps, grant, holder);
  const missing = new Set<string>();
  const shares = new Map<string, MissingShare>();
  for (const [environment, sources] of await listSourcesByEnvironment(call, grant.prefix, slices)) {
    if (slices.isOver()) await slices.rest();
    if (missing.size + shares.size >= 2 * maxChecked) break;
    // A preview is an environment such as `shop/previews/42/`. If the grant covers all of
    // `shop/previews/`, suggest one share for that folder instead of one for each preview.
    const shared = sharedFolderOf(environment);
    const folder = contains(grant.prefix, shared) ? shared : environment;
    const lacking = sources.filter((each) => !shares.has(`${folder} ${each}`) && isMissing(each));
    // An included folder is always needed. A secret is needed only if a value refers to it.
    const needs = lacking.every(isFolder)
      ? undefined
      : await call.deps.extensions.environments?.needsOf(call, environment);
    for (const source of lacking) {
      missing.add(source);
      if (!needs?.unused.includes(source)) shares.set(`${folder} ${source}`, { folder, source });
    }
  }
  const missingSources = [...missing].sort();
  const missingShares = [...shares.values()];
  const needed = new Set(missingShares.map(({ source }) => source));
  const unusedSources = missingSources.filter((each) => !needed.has(each));
  return { missingSources, unusedSources, missingShares };
}

/** Returns a test of whether a source will be closed to the holder just before the grant ends. */
function createMissingTest(
  real: ServiceDeps,
  grant: GrantTerms,
  holder: string | undefined,
): (source: string) => boolean {
  const now = real.clock.now();
  const grantEnd = grant.expiresAt ?? now + horizonMs;
  const checkedAt = epochMs(Math.max(now, grantEnd - toleranceMs));
  const future = { ...real, access: { ...real.access, clock: { now: () => checkedAt } } };
  const level = grant.level === "list" ? "list" : "read";
  const derived = real.access.known.derivedBy(grant, checkedAt);
  const sufficient = [grant, ...derived].filter((each) => rankOf(each.level) >= rankOf(level));
  const [grantee] = holder === undefined ? [] : callersNamed(real, holder);
  return (source) => {
    if (sufficient.some(({ prefix }) => contains(prefix, sourcePrefix(source)))) return false;
    return grantee === undefined || lacksAllow(future, grantee, level, source);
  };
}

/** Maps each environment in `prefix` that the caller may describe to the list of its sources. */
export async function listSourcesByEnvironment(
  call: OperationCall,
  prefix: string,
  slices: WorkSlices,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const found = new Map<string, readonly string[]>();
  const lookup = {
    index: "environment",
    direction: "ascending",
    after: undefined,
    prefix: environmentTerm(withoutExceptions(prefix)),
    limit: maxChecked,
  } as const;
  for (const { name } of await call.deps.group.view.indexed(lookup)) {
    if (slices.isOver()) await slices.rest();
    const direct = contains(prefix, name) ? findVisibleSources(call, name) : undefined;
    if (direct === undefined) continue;
    // An included folder may be an environment too. Its values can refer to the secrets that its
    // own definition lists under `uses`, so a reader needs those secrets as well.
    const indirect = direct
      .filter(isFolder)
      .flatMap((each) => findVisibleSources(call, definitionName(each)) ?? [])
      .filter((each) => !isFolder(each));
    found.set(folderOf(name), [...new Set([...direct, ...indirect])]);
  }
  return found;
}

function isFolder(source: string): boolean {
  return source.endsWith("/");
}

/** Returns a definition's sources, or undefined if it is absent or hidden from the caller. */
function findVisibleSources(call: OperationCall, name: string): readonly string[] | undefined {
  const secret = call.deps.group.view.secret(name);
  if (secret === undefined || !definesEnvironment(secret)) return undefined;
  const isVisible = mayDescribe(call, { named: name, arn: secret.arn, secret });
  return isVisible ? secret.definition?.sources : undefined;
}

/**
 * Decides whether to suggest a grant on the source. The result is true if the grantee may not
 * access the source, and none of the grantee's policies or grants has an Allow for it.
 *
 * If the grantee has an Allow that a Deny overrides, the result is false. The Deny would override a
 * new grant of `read` too, and the new grant could replace a higher one, such as `manage`.
 */
export function lacksAllow(
  deps: ServiceDeps,
  grantee: Principal,
  level: "list" | "read",
  source: string,
): boolean {
  const operation = level === "list" ? "DescribeSecret" : "GetSecretValue";
  // A folder is tested with a name that no secret can have, so that only a permission on the whole
  // folder matches.
  const named = isFolder(source) ? `${source}\0` : source;
  const secret = isFolder(source) ? undefined : deps.group.view.secret(source);
  const resource = { named, arn: secret?.arn ?? unmintedArn(deps.identity, named), secret };
  let isLacking = false;
  const call = predicting(deps, grantee, "caller", ({ applying }) => {
    isLacking = !applying.some(
      (each) => each.source === "identity" && each.statement.effect === "allow",
    );
  });
  const isAllowed = isMet(call, [own({ operation, context: {} }, resource)]);
  return !isAllowed && isLacking;
}

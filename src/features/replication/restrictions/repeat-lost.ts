// The primary region repeats lost changes as far as they take access away, and never gives any. The
// sender is trusted: it has a replica, so it could fail over and make the change itself.
import { arnSuffix } from "../../../base/arn.ts";
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import { withinBoth } from "../../../core/access/policy-overlap.ts";
import { parseResourcePolicy } from "../../../core/access/policy-parse.ts";
import { historyOf } from "../../../core/machine/history-records.ts";
import type { StateView, QueryView } from "../../../core/machine/state-view.ts";
import { withoutPolicy } from "../../../core/secrets/change.ts";
import { isEmptied } from "../../../core/secrets/commands/delete-secret.ts";
import type { PlacementChange } from "../../../core/secrets/commands/place-secret.ts";
import { isByNode, type HistoryEntry } from "../../../core/secrets/history-entry.ts";
import { explicitCopies, grown, isReplica } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { LostRestriction } from "../../../generated/record-types.ts";
import { effectOf, identityTagUses, tagUsesIn, type TagUse } from "./tag-uses.ts";
import { recoveryWindowDays, dayMs } from "../../../core/secrets/limits.ts";
import { principalsNamedIn } from "../../../core/services/named-principals.ts";
import { PlannedRecords } from "../../../core/services/change-records.ts";
import { isOfForgottenTime } from "../forgotten-times.ts";
import { isExempt } from "../orphans.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { LostDefinitions } from "../lost-definitions.ts";
import { findReachedDefinitions } from "../../environments/api.ts";

/** Returns undefined if there is nothing to change. */
type Repeat = (secret: SecretRecord, lost: LostRestriction) => PlacementChange | undefined;

interface Context {
  readonly view: StateView;
  readonly now: EpochMs;
  readonly maxTags: number;
  readonly uses: readonly TagUse[];
  readonly needed: ReadonlySet<string>;
}

export function isAbout(
  secret: SecretRecord | undefined,
  { suffix, family }: LostRestriction,
): secret is SecretRecord {
  if (secret === undefined || isEmptied(secret)) return false;
  return arnSuffix(secret.arn) === suffix && secret.placement?.family === family;
}

/** Returns the planner for these restrictions. */
export async function repeatOf(
  { group: { view }, clock, limits }: ServiceDeps,
  all: readonly LostRestriction[],
): Promise<Repeat> {
  const needed = new Set([
    ...(await neededByEnvironments(view, all, (name) => findReachedDefinitions(view, [name]))),
    ...(await neededByLostEnvironments(view, all)),
  ]);
  const hasTags = all.some(({ tags }) => tags.length > 0);
  const uses = hasTags ? await identityTagUses(view) : [];
  return (secret, lost) => {
    const now = epochMs(Math.max(clock.now(), view.counters().lastAt));
    const context = { view, now, uses, needed, maxTags: limits.secret.tags };
    return isAbout(secret, lost) && !isReplica(secret)
      ? restricted(context, secret, lost)
      : undefined;
  };
}

/** The lost deletions that reach an environment whose definition was lost here too. */
export function neededByLostEnvironments(
  view: QueryView,
  all: readonly LostRestriction[],
): Promise<ReadonlySet<string>> {
  const definitions = new LostDefinitions(view);
  return neededByEnvironments(view, all, (name) => definitions.findReachedBy(name));
}

/** The secrets whose deletion a failover has lost, perhaps with the update of a reference. */
async function neededByEnvironments(
  view: QueryView,
  all: readonly LostRestriction[],
  findDefinitions: (name: string) => Promise<readonly SecretRecord[]>,
): Promise<ReadonlySet<string>> {
  const needed = new Set<string>();
  for (const { name, deletedAt: changedAt } of all) {
    const secret = view.secret(name);
    if (changedAt === undefined || secret === undefined || isExempt(secret)) continue;
    if (isOfForgottenTime({ changedAt: epochMs(changedAt) }, view.forgottenTimes())) continue;
    if ((await findDefinitions(name)).length > 0) needed.add(name);
  }
  return needed;
}

function restricted(
  context: Context,
  secret: SecretRecord,
  lost: LostRestriction,
): PlacementChange | undefined {
  const { view, now } = context;
  const byClients = historyOf(view, secret).entries.filter((entry) => !isByNode(entry));
  const [narrowed, policy] = withPolicy(view, secret, lost);
  const uses = [...context.uses, ...tagUsesIn(policy, "resource")];
  const tagged = withTags({ ...context, uses }, narrowed, lost, byClients);
  const { deletedAt, recoveryMs } = lost;
  // Applications may depend on a secret that a client has changed since.
  const isDeleted =
    deletedAt !== undefined &&
    !context.needed.has(secret.name) &&
    secret.deletion === undefined &&
    explicitCopies(secret).length === 0 &&
    byClients.every(({ at }) => at <= deletedAt);
  if ((tagged === secret && !isDeleted) || secret.placement === undefined) return undefined;
  const { least, most } = recoveryWindowDays;
  const windowMs = Math.min(Math.max(recoveryMs, least * dayMs), most * dayMs);
  const deletion = { requestedAt: now, scheduledFor: epochMs(now + windowMs) };
  const placement = grown(secret.placement, now);
  const changed = { ...tagged, ...(isDeleted && { deletion }), changedAt: now, placement };
  return { kind: "document", secret: changed, values: [], policy };
}

/** Only what both policies allow remains. */
function withPolicy(
  view: StateView,
  secret: SecretRecord,
  { policy: lost }: LostRestriction,
): readonly [SecretRecord, string | undefined] {
  const own = view.resourcePolicy(secret.name);
  if (lost === undefined || !isValid(lost.document)) return [secret, own];
  const both = withinBoth(own, lost.document);
  if (both === own || !isValid(both)) return [secret, own];
  if (both === undefined) return [withoutPolicy(secret), both];
  const { uniqueIds } = principalsNamedIn(new PlannedRecords(view), own ?? both, "resource");
  // A name in the policy here goes on meaning the principal that had it when the policy was put.
  const added = lost.principals.filter((id) => !uniqueIds.includes(id));
  const policyPrincipals = [
    ...new Set([...(secret.policyPrincipals ?? uniqueIds), ...added]),
  ].sort();
  return [{ ...secret, hasResourcePolicy: true, policyPrincipals }, both];
}

function isValid(policy: string | undefined): boolean {
  return policy === undefined || parseResourcePolicy(policy).ok;
}

/** If a new value gives access as well, removing the tag may take it without giving any. */
function withTags(
  { uses, maxTags }: Context,
  secret: SecretRecord,
  lost: LostRestriction,
  byClients: readonly HistoryEntry[],
): SecretRecord {
  const tags = new Map(secret.tags?.map(({ key, value }) => [key, value]));
  let isChanged = false;
  for (const { key, value, at } of lost.tags) {
    const own = tags.get(key);
    const isOverruled = byClients.some((each) => each.at > at && each.tagKeys?.includes(key));
    const { takes, gives } = effectOf(uses, key, [own, value]);
    // A condition sees keys that differ only in case as one key with several values.
    const hasTwin = [...tags.keys()].some(
      (each) => each !== key && each.toLowerCase() === key.toLowerCase(),
    );
    if (!takes || isOverruled || hasTwin) continue;
    const hasRoom = own !== undefined || tags.size < maxTags;
    if (value !== undefined && !gives && hasRoom) tags.set(key, value);
    else if (own !== undefined && !effectOf(uses, key, [own, undefined]).gives) tags.delete(key);
    else continue;
    isChanged = true;
  }
  return isChanged
    ? { ...secret, tags: [...tags].map(([key, value]) => ({ key, value })) }
    : secret;
}

// Anti-entropy: the primary region compares the replicas that it believes current with what the
// other region has, and queues those that differ or have failed.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { arnSuffix, regionOf } from "../../../base/arn.ts";
import { digestOf } from "../../../core/crypto/digest.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import {
  compareMarks,
  firstPlacement,
  homeRegionOf,
  isHolder,
  isOwed,
  isReplica,
} from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";
import type { Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { markFrom } from "../../../core/storage/codecs/placement-row.ts";
import { fetchReads } from "../replica-reads.ts";
import { bucketCount, bucketOf, documentDigests } from "../document-digests.ts";
import { sharedSecrets, stride } from "../../../core/services/walk-secrets.ts";
import { findLostHandovers } from "../lost-handovers.ts";
import { takenOver } from "../move-primaries.ts";
import { pendingAgain } from "./failed-replicas.ts";
import type { PushDeps } from "./push-documents.ts";
import { lastDeletion } from "../deleted-secrets.ts";
import { deliverAlone } from "./deliver-batch.ts";
import { ownLinkKeys } from "./own-link-keys.ts";
import { outcomes } from "../region-wire.ts";
import { noteContact } from "../../../core/services/follow-ups.ts";
import { requireKeyring } from "../../../core/services/deps.ts";
import { obsoleteBefore, sendPurged } from "../purged-records.ts";

/** Secrets in one Raft entry. */
const batchSize = 200;

export interface Comparison {
  /** How many secrets were queued again, taken over, or had a deleted replica removed. */
  readonly repaired: number;
  /**
   * Replicas in the other region that receive no updates: their primary has no such secret, or does
   * not know of the replica. Only an operator reattaches one; otherwise a region could obtain a
   * value by naming its secret.
   */
  readonly stranded: readonly string[];
  /**
   * Secrets without a primary: each region believes that another is the primary, and the other
   * has no later document. A third region may have one, so an operator must decide.
   */
  readonly undecided: readonly string[];
  readonly unchecked: readonly UncheckedRegion[];
}

/** A third region that may have a later document of some secrets without a primary. */
export interface UncheckedRegion {
  readonly region: string;
  readonly problem: string;
  readonly secrets: readonly string[];
}

export interface RepairOptions {
  /** Whether secrets without a primary are only listed, or this region becomes their primary. */
  readonly undecided: "name" | "decide";
  /** What happens to a secret of which an unchecked region may have a later document. */
  readonly ifUnchecked: "wait" | "take_over";
}

interface Consulted {
  /** The secrets that have a primary after all: a third region, which says so itself. */
  readonly writable: ReadonlySet<string>;
  /** The secrets whose later document names another primary, which may well be running. */
  readonly moved: ReadonlySet<string>;
  readonly unchecked: readonly UncheckedRegion[];
}

/** Takes later documents of the named secrets from the regions other than `lost` that respond. */
export type FetchLatest = (
  call: PushDeps["call"],
  lost: string,
  names: readonly string[],
) => Promise<Consulted>;

export interface RepairDeps extends Omit<PushDeps, "keys"> {
  readonly fetchLatest: FetchLatest;
}

/** Reads every secret, and stops when the caller disconnects. */
export async function repairReplicas(
  deps: RepairDeps,
  to: KnownRegion,
  options: RepairOptions,
): Promise<Comparison> {
  const { view } = deps.call.deps.group;
  const { signal } = deps.call.caller;
  const isCurrent = (secret: SecretRecord): boolean => isInSync(secret, to.region);
  const digests = await documentDigests(view, isCurrent, { signal });
  const remote = await remoteReplicas(deps, to, { digests });
  const { compared, same } = remote;
  const stranded = await removeDeleted(deps, to, remote.stranded);
  const { withoutPrimary, ...still } = await stillWithoutPrimary(deps, to, { digests, remote });
  const listed = new Set([...withoutPrimary, ...still.undecided]);
  const lost = await findLostHandovers(deps.call, deps.wire, to);
  const undecided = [...still.undecided, ...lost.filter((name) => !listed.has(name))];
  const { taken, ...open } = await settlePrimaries(
    deps,
    to,
    { withoutPrimary, undecided },
    options,
  );
  const isDifferent = (secret: SecretRecord): boolean => {
    if (hasFailed(secret, to.region)) return true;
    return isCurrent(secret) && compared.has(bucketOf(secret.name)) && !same.has(secret.order);
  };
  const different: string[] = [];
  for await (const { name } of sharedSecrets(view, isDifferent, { signal })) different.push(name);
  for (let at = 0; at < different.length; at += batchSize) {
    await placeSecrets(deps.call, different.slice(at, at + batchSize), (secret) =>
      pendingAgain(secret, to.region),
    );
  }
  await sendPurged(view, deps.wire, to);
  await noteContact(deps.call, to.region, "compared");
  await fetchReads(deps.call, deps.wire, to);
  const repaired = different.length + taken + remote.stranded.length - stranded.length;
  return { repaired, stranded, ...open };
}

/**
 * Takes over the secrets that it safely can, and lists the others. A takeover starts a new epoch,
 * which replaces the document in every other region. If a silent third region had the last write of
 * the former primary, that write would be rolled back there, although it was replicated.
 */
async function settlePrimaries(
  deps: RepairDeps,
  to: KnownRegion,
  { withoutPrimary, undecided }: WithoutPrimary,
  options: RepairOptions,
): Promise<Pick<Comparison, "undecided" | "unchecked"> & { readonly taken: number }> {
  const names = [...withoutPrimary, ...undecided];
  const { writable, moved, unchecked } = await deps.fetchLatest(deps.call, to.region, names);
  const held = new Set([
    ...moved,
    ...(options.undecided === "name" ? undecided : []),
    ...(options.ifUnchecked === "wait" ? unchecked.flatMap(({ secrets }) => secrets) : []),
  ]);
  const open = names.filter((name) => !writable.has(name));
  const toTake = open.filter((name) => !held.has(name));
  const taken = await takeOver(deps, to, toTake);
  return { taken, undecided: open.filter((name) => held.has(name)), unchecked };
}

interface RemoteReplicas {
  /** The buckets that differ. */
  readonly compared: Set<number>;
  /** The secrets in those buckets that match, by `order`, which needs less memory than names. */
  readonly same: Set<number>;
  readonly stranded: Fields<"OfferedSecret">[];
  /** Each region considers the other the primary, as a restore undid the other's takeover. */
  readonly withoutPrimary: string[];
  /** Neither region is the primary, and this one cannot tell whether the other ever was. */
  readonly undecided: string[];
}

/** Fetches the other region's entries for the buckets that differ, page by page. */
async function remoteReplicas(
  { call, wire }: RepairDeps,
  to: KnownRegion,
  { digests, only = [] }: { readonly digests: readonly Uint8Array[]; readonly only?: number[] },
): Promise<RemoteReplicas> {
  const remote = {
    compared: new Set<number>(),
    same: new Set<number>(),
    stranded: [],
    withoutPrimary: [],
    undecided: [],
  };
  let left: readonly number[] = only;
  // Each response covers at least one bucket.
  for (let pages = 0; pages < bucketCount; pages += 1) {
    const response = await wire.ask(to, "compare", { buckets: [...digests], only: [...left] });
    for (const { bucket, secrets } of response.buckets ?? []) {
      remote.compared.add(bucket ?? 0);
      await classifyReplicas(remote, to, { view: call.deps.group.view, copies: secrets ?? [] });
    }
    left = response.left ?? [];
    if (left.length === 0) break;
  }
  return remote;
}

interface ReportedReplicas {
  readonly view: QueryView;
  readonly copies: readonly Fields<"OfferedSecret">[];
}

async function classifyReplicas(
  { same, stranded, withoutPrimary, undecided }: RemoteReplicas,
  { region }: KnownRegion,
  { view, copies }: ReportedReplicas,
): Promise<void> {
  for (const [place, copy] of copies.entries()) {
    if (place % stride === 0) await nextTurn();
    const name = textOr(copy.name);
    const secret = view.secret(name, "once");
    if (isStranded(region, secret, copy)) stranded.push(copy);
    if (secret !== undefined && isSameDocument(secret, copy)) same.add(secret.order);
    if (secret === undefined || !isAwaitedBy(region, secret, copy)) continue;
    (isForgottenBy(region, secret, copy) ? withoutPrimary : undecided).push(name);
  }
}

/**
 * Removes replicas that the other region has although their secret was deleted here. Returns the
 * names of the replicas that remain stranded.
 */
async function removeDeleted(
  deps: RepairDeps,
  to: KnownRegion,
  replicas: readonly Fields<"OfferedSecret">[],
): Promise<readonly string[]> {
  const { group, keys: source } = deps.call.deps;
  const stranded: string[] = [];
  const removals: Fields<"ParcelItem">[] = [];
  for (const { name, suffix } of replicas) {
    const deletion = await lastDeletion(group.view, textOr(name), textOr(suffix));
    if (deletion?.family === undefined) {
      stranded.push(textOr(name));
      continue;
    }
    const deletedAtMs = await obsoleteBefore(group.view, deletion);
    removals.push({ name, suffix, family: deletion.family, deletedAtMs });
  }
  for (let at = 0; at < removals.length; at += batchSize) {
    const items = removals.slice(at, at + batchSize);
    const keys = await ownLinkKeys(deps.call, requireKeyring(source));
    const responses = await deliverAlone({ ...deps, keys }, to, { deletions: items });
    const kept = items.filter((_, n) => responses[n]?.outcome !== outcomes.ITEM_OUTCOME_DONE);
    stranded.push(...kept.map(({ name }) => textOr(name)));
  }
  return stranded;
}

/**
 * Also true for a replica of an earlier secret of that name, which blocks the current one. A secret
 * that became standalone keeps its ARN, so only its family tells the two apart.
 */
function isStranded(
  region: string,
  secret: SecretRecord | undefined,
  { suffix, familyDigest }: Fields<"OfferedSecret">,
): boolean {
  if (secret === undefined || !isHolder(secret, region)) return true;
  if (suffix !== arnSuffix(secret.arn)) return isReplica(secret) || hasFailed(secret, region);
  return familyDigest !== digestOf(secret.placement?.family ?? "");
}

function isSameDocument(
  { arn, placement = firstPlacement(arn) }: SecretRecord,
  { suffix, mark }: Fields<"OfferedSecret">,
): boolean {
  return suffix === arnSuffix(arn) && compareMarks(markFrom(mark), placement) === 0;
}

/**
 * For a replica, the region that this one considers its primary. Undefined if this region handed
 * the secret over to a third region, because that new primary will notify `region`.
 */
function awaitedRegion(secret: SecretRecord, region: string): string | undefined {
  if (!isReplica(secret)) return undefined;
  const home = homeRegionOf(secret);
  const { grantedBy, supersededBy } = secret.placement ?? {};
  const wasGiven = supersededBy === undefined && grantedBy === regionOf(secret.arn);
  return home === region || !wasGiven ? home : undefined;
}

/** Whether both regions hold the secret as a replica, and the other has no later document. */
function isAwaitedBy(
  region: string,
  secret: SecretRecord,
  { suffix, mark }: Fields<"OfferedSecret">,
): boolean {
  const { arn, placement } = secret;
  if (placement === undefined || awaitedRegion(secret, region) === undefined) return false;
  // A handover to `region` is in progress, so it is about to become the primary.
  const isHandedOver = placement.copies.some(
    (copy) => copy.region === region && copy.task === "lead",
  );
  return !isHandedOver && suffix === arnSuffix(arn) && compareMarks(markFrom(mark), placement) <= 0;
}

/** Whether the region was the primary, and was restored from a backup older than its takeover. */
function isForgottenBy(
  region: string,
  { placement }: SecretRecord,
  { mark }: Fields<"OfferedSecret">,
): boolean {
  // If this region was only notified of a takeover, there may have been a later one.
  if (placement === undefined || placement.supersededBy !== undefined) return false;
  return placement.home === region && compareMarks(markFrom(mark), placement) < 0;
}

type WithoutPrimary = Pick<RemoteReplicas, "withoutPrimary" | "undecided">;

/** Checks again, because the other region may have become the primary during the comparison. */
async function stillWithoutPrimary(
  deps: RepairDeps,
  to: KnownRegion,
  { digests, remote }: { readonly digests: readonly Uint8Array[]; readonly remote: WithoutPrimary },
): Promise<WithoutPrimary> {
  const only = [...new Set([...remote.withoutPrimary, ...remote.undecided].map(bucketOf))];
  if (only.length === 0) return remote;
  const again = await remoteReplicas(deps, to, { digests, only });
  return {
    withoutPrimary: again.withoutPrimary.filter((name) => remote.withoutPrimary.includes(name)),
    undecided: again.undecided.filter((name) => remote.undecided.includes(name)),
  };
}

/** Makes this region the primary of the named secrets, and returns how many moved. */
async function takeOver(
  { call }: RepairDeps,
  to: KnownRegion,
  names: readonly string[],
): Promise<number> {
  let taken = 0;
  for (let at = 0; at < names.length; at += batchSize) {
    const placed = await placeSecrets(call, names.slice(at, at + batchSize), (secret) => {
      const from = awaitedRegion(secret, to.region);
      if (secret.placement === undefined || from === undefined) return undefined;
      return { kind: "placed", placement: takenOver(call, secret.placement, from) };
    });
    taken += placed.length;
  }
  return taken;
}

/** Whether the region rejected the last document. The cause may since have been fixed. */
function hasFailed(secret: SecretRecord, region: string): boolean {
  if (isReplica(secret)) return false;
  const copy = secret.placement?.copies.find((each) => each.region === region);
  return copy?.failure !== undefined;
}

function isInSync(secret: SecretRecord, region: string): boolean {
  const { placement } = secret;
  const copy = placement?.copies.find((each) => each.region === region);
  if (placement === undefined || copy === undefined || isReplica(secret)) return false;
  return copy.task === "copy" && copy.failure === undefined && !isOwed(copy, placement);
}

// Anti-entropy: the home compares what it takes for copied with what is there, and owes the other
// region whatever differs, and what it could not take before.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { KnownRegion } from "../../generated/record-types.ts";
import { arnSuffix, regionOf } from "../../base/arn.ts";
import type { QueryView } from "../../machine/state-view.ts";
import {
  compareMarks,
  firstPlacement,
  homeRegionOf,
  isHolder,
  isOwed,
  isReplica,
} from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { placeSecrets } from "../../services/secrets/place-secrets.ts";
import type { Fields } from "../../storage/codecs/internal-codec.ts";
import { textOr } from "../../storage/codecs/message-fields.ts";
import { markFrom } from "../../storage/codecs/placement-row.ts";
import { learnReads } from "../copy-reads.ts";
import {
  bucketCount,
  bucketOf,
  documentDigests,
  sharedSecrets,
  stride,
} from "../document-digests.ts";
import { takenOver } from "../move-homes.ts";
import { owedAgain } from "./failed-replicas.ts";
import type { PushParts } from "./push-documents.ts";

/** What one command changes at most. */
const atOnce = 200;

export interface Comparison {
  /** How many secrets are to be copied again. */
  readonly repaired: number;
  /**
   * Copies over there that nobody keeps up to date: this region, their home as they know it, has
   * no such secret, or whoever is the home does not know of the copy. Only a person makes it one
   * again: whoever names a secret would be given its value otherwise.
   */
  readonly stranded: readonly string[];
  /**
   * Nobody decides about these: the two regions take each other for their home, and the last word
   * on them is here. A third region may know better, so that only a person says who decides.
   */
  readonly undecided: readonly string[];
}

export interface RepairOptions {
  /** What becomes of secrets that nobody decides about: they are named, or this region decides. */
  readonly undecided: "name" | "decide";
}

export type RepairParts = Pick<PushParts, "call" | "wire">;

/** Takes the longer the more secrets there are, and ends when the caller hangs up. */
export async function repairCopies(
  deps: RepairParts,
  to: KnownRegion,
  options: RepairOptions,
): Promise<Comparison> {
  const { view } = deps.call.deps.group;
  const { signal } = deps.call.caller;
  const isCopied = (secret: SecretRecord): boolean => isInSync(secret, to.region);
  const digests = await documentDigests(view, isCopied, { signal });
  const there = await copiesThere(deps, to, { digests });
  const { compared, same, stranded } = there;
  const { homeless, undecided } = await homelessStill(deps, to, { digests, there });
  const isDeciding = options.undecided === "decide";
  const takenBack = await takeBack(deps, to, [...homeless, ...(isDeciding ? undecided : [])]);
  const isDifferent = (secret: SecretRecord): boolean => {
    if (hasFailed(secret, to.region)) return true;
    return isCopied(secret) && compared.has(bucketOf(secret.name)) && !same.has(secret.order);
  };
  const different: string[] = [];
  for await (const { name } of sharedSecrets(view, isDifferent, { signal })) different.push(name);
  for (let at = 0; at < different.length; at += atOnce) {
    await placeSecrets(deps.call, different.slice(at, at + atOnce), (secret) =>
      owedAgain(secret, to.region),
    );
  }
  if (there.tellsReads) await learnReads(deps.call, deps.wire, to);
  const repaired = different.length + takenBack;
  return { repaired, stranded, undecided: isDeciding ? [] : undecided };
}

interface CopiesThere {
  /** Releases before do not. */
  readonly tellsReads: boolean;
  /** The buckets that differ. */
  readonly compared: Set<number>;
  /** What is in them and the same here, by its order: there may be a million of them. */
  readonly same: Set<number>;
  readonly stranded: string[];
  /** Each region takes the other for the home of these, and that one has forgotten that it was. */
  readonly homeless: string[];
  /** The same, but whether the other one ever was the home is not known here. */
  readonly undecided: string[];
}

/** What the other region tells of the buckets that differ, in as many answers as it takes. */
async function copiesThere(
  { call, wire }: RepairParts,
  to: KnownRegion,
  { digests, only = [] }: { readonly digests: readonly Uint8Array[]; readonly only?: number[] },
): Promise<CopiesThere> {
  const there = {
    tellsReads: false,
    compared: new Set<number>(),
    same: new Set<number>(),
    stranded: [],
    homeless: [],
    undecided: [],
  };
  let left: readonly number[] = only;
  // Each answer tells of one bucket at least.
  for (let answers = 0; answers < bucketCount; answers += 1) {
    const answer = await wire.ask(to, "compare", { buckets: [...digests], only: [...left] });
    for (const { bucket, secrets } of answer.buckets ?? []) {
      there.compared.add(bucket ?? 0);
      await noteCopies(there, to, { view: call.deps.group.view, copies: secrets ?? [] });
    }
    there.tellsReads = answer.tellsReads === true;
    left = answer.left ?? [];
    if (left.length === 0) break;
  }
  return there;
}

interface CopiesTold {
  readonly view: QueryView;
  readonly copies: readonly Fields<"OfferedSecret">[];
}

async function noteCopies(
  { same, stranded, homeless, undecided }: CopiesThere,
  { region }: KnownRegion,
  { view, copies }: CopiesTold,
): Promise<void> {
  for (const [place, copy] of copies.entries()) {
    if (place % stride === 0) await nextTurn();
    const name = textOr(copy.name);
    const secret = view.secret(name, "once");
    if (isStranded(region, secret, copy)) stranded.push(name);
    if (secret !== undefined && isSameDocument(secret, copy)) same.add(secret.order);
    if (secret === undefined || !isAwaitedBy(region, secret, copy)) continue;
    (isForgottenBy(region, secret, copy) ? homeless : undecided).push(name);
  }
}

/** Also a replica of an earlier secret of the name, which keeps the present one out. */
function isStranded(
  region: string,
  secret: SecretRecord | undefined,
  { suffix }: Fields<"OfferedSecret">,
): boolean {
  if (secret === undefined || !isHolder(secret, region)) return true;
  return suffix !== arnSuffix(secret.arn) && (isReplica(secret) || hasFailed(secret, region));
}

function isSameDocument(
  { arn, placement = firstPlacement(arn) }: SecretRecord,
  { suffix, mark }: Fields<"OfferedSecret">,
): boolean {
  return suffix === arnSuffix(arn) && compareMarks(markFrom(mark), placement) === 0;
}

/**
 * The primary region as seen from here, if `region` may wait for this one in vain. After a
 * switchover to a third region it does not: that one is about to notify it.
 */
function awaitedRegion(secret: SecretRecord, region: string): string | undefined {
  if (!isReplica(secret)) return undefined;
  const home = homeRegionOf(secret);
  const { grantedBy, supersededBy } = secret.placement ?? {};
  const wasGiven = supersededBy === undefined && grantedBy === regionOf(secret.arn);
  return home === region || !wasGiven ? home : undefined;
}

/** Whether the region waits for this one's word, and this one waits too. It has none later. */
function isAwaitedBy(
  region: string,
  secret: SecretRecord,
  { suffix, mark }: Fields<"OfferedSecret">,
): boolean {
  const { arn, placement } = secret;
  if (placement === undefined || awaitedRegion(secret, region) === undefined) return false;
  // What is on its way there it will hear.
  const isTold = placement.copies.some((copy) => copy.region === region && copy.task === "lead");
  return !isTold && suffix === arnSuffix(arn) && compareMarks(markFrom(mark), placement) <= 0;
}

/** Whether it was the home: it was brought back from a backup of before it took over. */
function isForgottenBy(
  region: string,
  { placement }: SecretRecord,
  { mark }: Fields<"OfferedSecret">,
): boolean {
  // Of what other regions said of it, it may not have heard.
  if (placement === undefined || placement.supersededBy !== undefined) return false;
  return placement.home === region && compareMarks(markFrom(mark), placement) < 0;
}

type Homeless = Pick<CopiesThere, "homeless" | "undecided">;

/** The other region may have become the home while it answered: it is asked again. */
async function homelessStill(
  deps: RepairParts,
  to: KnownRegion,
  { digests, there }: { readonly digests: readonly Uint8Array[]; readonly there: Homeless },
): Promise<Homeless> {
  const only = [...new Set([...there.homeless, ...there.undecided].map(bucketOf))];
  if (only.length === 0) return there;
  const again = await copiesThere(deps, to, { digests, only });
  return {
    homeless: again.homeless.filter((name) => there.homeless.includes(name)),
    undecided: again.undecided.filter((name) => there.undecided.includes(name)),
  };
}

/** This region decides about them, and the other one hears of it. Gives how many there were. */
async function takeBack(
  { call }: RepairParts,
  to: KnownRegion,
  names: readonly string[],
): Promise<number> {
  const { clock, identity } = call.deps;
  let taken = 0;
  for (let at = 0; at < names.length; at += atOnce) {
    const placed = await placeSecrets(call, names.slice(at, at + atOnce), (secret) => {
      const from = awaitedRegion(secret, to.region);
      if (secret.placement === undefined || from === undefined) return undefined;
      const heir = { from, region: identity.region, at: clock.now() };
      return { kind: "placed", placement: takenOver(secret.placement, heir) };
    });
    taken += placed.length;
  }
  return taken;
}

/** Its last word did not arrive, for a reason that may have passed. */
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

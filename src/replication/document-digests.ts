// Compares what two regions have of the secrets that one of them is the home of: a digest for each
// of 256 buckets, and then only what is in those that differ.
import { createHash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { arnSuffix } from "../base/arn.ts";
import { hasSameBytes, utf8 } from "../base/bytes.ts";
import type { EndSignal } from "../base/call-end.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import type { QueryView } from "../machine/state-view.ts";
import { homeRegionOf, markOf } from "../secrets/placement.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import type { Fields } from "../storage/codecs/internal-codec.ts";
import { offerBytes, offerOf } from "./offered-secret.ts";

export const bucketCount = 256;
/** How many secrets are looked at before others have their turn. */
export const stride = 100;
/** What is told of buckets at once: an answer between regions has four megabytes at most. */
const toldBytesMost = 3 * 1_048_576;

export function bucketOf(name: string): number {
  return createHash("sha256").update(utf8(name)).digest()[0] ?? 0;
}

/** One for each bucket: the sum of what identifies each document, whatever their order. */
export async function documentDigests(
  view: QueryView,
  isShared: (secret: SecretRecord) => boolean,
  walk?: SecretWalk,
): Promise<readonly Uint8Array[]> {
  const digests = Array.from({ length: bucketCount }, () => new Uint8Array(32));
  for await (const secret of sharedSecrets(view, isShared, walk)) {
    const digest = digests[bucketOf(secret.name)];
    if (digest !== undefined) addDigest(digest, documentDigest(secret));
  }
  return digests;
}

/**
 * The buckets that are not as the home has them, with what is in them here: as many as there is
 * room for, and at least one.
 */
export async function differentBuckets(
  view: QueryView,
  home: string,
  { buckets, only }: Fields<"RegionDigests">,
  signal?: EndSignal,
): Promise<Fields<"RegionDigestsAnswer">> {
  const isTheirs = (secret: SecretRecord): boolean => homeRegionOf(secret) === home;
  if (only && only.length > 0) return toldBuckets(view, isTheirs, { asked: only, signal });
  const own = await documentDigests(view, isTheirs, { signal });
  const asked = own.flatMap((digest, bucket) =>
    hasSameBytes(digest, buckets?.[bucket] ?? new Uint8Array()) ? [] : [bucket],
  );
  return toldBuckets(view, isTheirs, { asked, signal });
}

interface ToldBucket {
  readonly secrets: Fields<"OfferedSecret">[];
  bytes: number;
}

async function toldBuckets(
  view: QueryView,
  isTheirs: (secret: SecretRecord) => boolean,
  { asked, signal }: Pick<SecretWalk, "signal"> & { readonly asked: readonly number[] },
): Promise<Fields<"RegionDigestsAnswer">> {
  const told = new Map(asked.map((bucket): [number, ToldBucket] => [bucket, emptyBucket()]));
  const left: number[] = [];
  if (told.size === 0) return { buckets: [], left };
  let bytes = 0;
  const isNamed = (name: string): boolean => told.has(bucketOf(name));
  for await (const secret of sharedSecrets(view, isTheirs, { isNamed, signal })) {
    const offered = { ...offerOf(secret), versions: [] };
    const weight = offerBytes(offered);
    const bucket = told.get(bucketOf(secret.name));
    bucket?.secrets.push(offered);
    if (bucket !== undefined) bucket.bytes += weight;
    bytes += weight;
    if (bytes <= toldBytesMost || told.size === 1) continue;
    const [last = 0] = [...told.keys()].slice(-1);
    bytes -= told.get(last)?.bytes ?? 0;
    told.delete(last);
    left.push(last);
  }
  return { buckets: [...told].map(([bucket, { secrets }]) => ({ bucket, secrets })), left };
}

function emptyBucket(): ToldBucket {
  return { secrets: [], bytes: 0 };
}

export interface SecretWalk {
  /** The order of the secret behind which it begins. */
  readonly after?: number | undefined;
  /** Secrets of other names are not read. */
  readonly isNamed?: (name: string) => boolean;
  /** Once it is aborted, nobody waits for what is found. */
  readonly signal?: EndSignal | undefined;
}

/** Throws `timed_out` when nobody waits any more. */
export async function* sharedSecrets(
  view: QueryView,
  isShared: (secret: SecretRecord) => boolean,
  { isNamed = everyName, signal, after: start }: SecretWalk = {},
): AsyncGenerator<SecretRecord> {
  let after = start;
  for (;;) {
    const names = await view.namesByOrder({ direction: "ascending", after, limit: stride });
    for (const { name } of names) {
      const secret = isNamed(name) ? view.secret(name, "once") : undefined;
      if (secret !== undefined && isShared(secret)) yield secret;
    }
    if (names.length < stride) return;
    after = names.at(-1)?.order;
    // Others have their turn: there may be a million of them.
    await nextTurn();
    requireWaiting(signal);
  }
}

function everyName(): boolean {
  return true;
}

function requireWaiting(signal: EndSignal | undefined): void {
  if (signal?.aborted === true) throw refuseCall("timed_out", {});
}

function documentDigest({ name, arn, placement }: SecretRecord): Uint8Array {
  const mark = placement && Object.values(markOf(placement)).join(" ");
  return createHash("sha256")
    .update(`${name} ${arnSuffix(arn)} ${mark}`)
    .digest();
}

/** As one long number, without the carry beyond its end. */
function addDigest(sum: Uint8Array, added: Uint8Array): void {
  let carry = 0;
  for (let at = sum.length - 1; at >= 0; at -= 1) {
    const byte = (sum[at] ?? 0) + (added[at] ?? 0) + carry;
    sum[at] = byte;
    carry = byte >> 8;
  }
}

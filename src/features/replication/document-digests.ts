// Compares a primary region's secrets with their replicas: first a digest for each of 256 buckets,
// then the entries of the buckets that differ.
import { createHash } from "node:crypto";
import { arnSuffix } from "../../base/arn.ts";
import { hasSameBytes, utf8 } from "../../base/bytes.ts";
import type { EndSignal } from "../../base/call-end.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { homeRegionOf, markOf } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { sharedSecrets, type SecretWalk } from "../../core/services/walk-secrets.ts";
import type { Fields } from "../../core/storage/codecs/internal-codec.ts";
import { offerBytes, offerOf } from "./offered-secret.ts";

export const bucketCount = 256;
/** The size limit for the entries of one response; the whole response is limited to 4 MiB. */
const maxResponseBytes = 3 * 1_048_576;

export function bucketOf(name: string): number {
  return createHash("sha256").update(utf8(name)).digest()[0] ?? 0;
}

/**
 * One digest for each bucket: the sum of its documents' digests, so their order does not matter.
 */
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
 * This region's entries for the buckets that differ from the primary's: as many buckets as fit, and
 * at least one.
 */
export async function differentBuckets(
  view: QueryView,
  home: string,
  { buckets, only }: Fields<"RegionDigests">,
  signal?: EndSignal,
): Promise<Fields<"RegionDigestsAnswer">> {
  const isTheirs = (secret: SecretRecord): boolean => homeRegionOf(secret) === home;
  if (only && only.length > 0) return listBuckets(view, isTheirs, { requested: only, signal });
  const own = await documentDigests(view, isTheirs, { signal });
  const requested = own.flatMap((digest, bucket) =>
    hasSameBytes(digest, buckets?.[bucket] ?? new Uint8Array()) ? [] : [bucket],
  );
  return listBuckets(view, isTheirs, { requested, signal });
}

interface ListedBucket {
  readonly secrets: Fields<"OfferedSecret">[];
  bytes: number;
}

async function listBuckets(
  view: QueryView,
  isTheirs: (secret: SecretRecord) => boolean,
  { requested, signal }: Pick<SecretWalk, "signal"> & { readonly requested: readonly number[] },
): Promise<Fields<"RegionDigestsAnswer">> {
  const listed = new Map(
    requested.map((bucket): [number, ListedBucket] => [bucket, emptyBucket()]),
  );
  const left: number[] = [];
  if (listed.size === 0) return { buckets: [], left };
  let bytes = 0;
  const isNamed = (name: string): boolean => listed.has(bucketOf(name));
  for await (const secret of sharedSecrets(view, isTheirs, { isNamed, signal })) {
    const familyDigest = digestOf(secret.placement?.family ?? "");
    const offered = { ...offerOf(secret), versions: [], familyDigest };
    const weight = offerBytes(offered);
    const bucket = listed.get(bucketOf(secret.name));
    bucket?.secrets.push(offered);
    if (bucket !== undefined) bucket.bytes += weight;
    bytes += weight;
    if (bytes <= maxResponseBytes || listed.size === 1) continue;
    const [last = 0] = [...listed.keys()].slice(-1);
    bytes -= listed.get(last)?.bytes ?? 0;
    listed.delete(last);
    left.push(last);
  }
  return { buckets: [...listed].map(([bucket, { secrets }]) => ({ bucket, secrets })), left };
}

function emptyBucket(): ListedBucket {
  return { secrets: [], bytes: 0 };
}

function documentDigest({ name, arn, placement }: SecretRecord): Uint8Array {
  const mark = placement && Object.values(markOf(placement)).join(" ");
  return createHash("sha256")
    .update(`${name} ${arnSuffix(arn)} ${mark}`)
    .digest();
}

/** Adds modulo 2^256. */
function addDigest(sum: Uint8Array, added: Uint8Array): void {
  let carry = 0;
  for (let at = sum.length - 1; at >= 0; at -= 1) {
    const byte = (sum[at] ?? 0) + (added[at] ?? 0) + carry;
    sum[at] = byte;
    carry = byte >> 8;
  }
}

// Splits an unseal key into Shamir shares: any `threshold` of them reconstruct it, and fewer reveal
// nothing. The arithmetic detects neither a wrong share nor a missing one, so each share carries
// its set ID and number, and the seal record stores a digest of each.
import { createHash, createHmac } from "node:crypto";
import { assert } from "../../base/assert.ts";
import { concat, hex } from "../../base/bytes.ts";
import type { Entropy } from "../../base/entropy.ts";
import type { SealSource } from "../../contract/seal-source.ts";
import { contextOf, purposes } from "./purpose.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { joinSecret, splitSecret, type Point } from "./secret-sharing.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";

export type SharesSource = Extract<SealSource, { kind: "shares" }>;

/** The minimum threshold and the maximum count. With a threshold of 1, a share would be the key. */
export const shareLimits = { threshold: 2, count: 20 } as const;

const prefix = "hfshare-";
const format = 1;
const setIdBytes = 8;
const checksumBytes = 4;
/** Format, set ID, share number, x, zero, y, checksum: a multiple of 3, so base64 needs no pad. */
const lengthBytes = 1 + setIdBytes + 3 + keyBytes + checksumBytes;

export type ShareFailure = "malformed" | "of_another_set" | "altered";

/** A share was rejected. The message is for the operator, and contains no key material. */
export class ShareError extends Error {
  override readonly name = "ShareError";
  readonly failure: ShareFailure;

  constructor(failure: ShareFailure, message: string) {
    super(message);
    this.failure = failure;
  }
}

export interface SplitKey {
  readonly source: SharesSource;
  /** One for each key holder, to be displayed only once. */
  readonly shares: readonly string[];
}

export interface Splitting {
  readonly count: number;
  readonly threshold: number;
}

export function splitKey(key: SecretKey, splitting: Splitting, entropy: Entropy): SplitKey {
  const setId = entropy.bytes(setIdBytes);
  const { threshold } = splitting;
  const points = splitSecret(key.reveal(), splitting, entropy);
  const checks = points.map(({ x, y }) => ({ x, digest: digestOf(hex(setId), { x, y }) }));
  const shares = points.map((point, place) => shareText(setId, place + 1, point));
  for (const { y } of points) y.fill(0);
  return { source: { kind: "shares", setId: hex(setId), threshold, checks }, shares };
}

/** A share that matches its stored digest. */
export interface ProvedShare {
  /** The share's number in order of issue, from 1. */
  readonly place: number;
  /** The owner must wipe `y`. */
  readonly point: Point;
}

/** Throws `ShareError`. */
export function proveShare(text: string, source: SharesSource): ProvedShare {
  const { setId, place, point } = parseShare(text);
  if (setId !== source.setId) {
    point.y.fill(0);
    throw new ShareError(
      "of_another_set",
      `Share ${place} belongs to set ${setId}. Enter a share of the region's current set, ${source.setId}`,
    );
  }
  const check = source.checks[place - 1];
  const digest = digestOf(setId, point);
  const isRight = check?.x === point.x && isSameSecret(check.digest, digest);
  if (isRight) return { place, point };
  point.y.fill(0);
  throw new ShareError(
    "altered",
    `Share ${place} was altered: it does not match the share that was issued. Enter the original`,
  );
}

/** Reconstructs the key. The caller must pass at least `threshold` distinct verified shares. */
export function joinShares(shares: readonly ProvedShare[]): SecretKey {
  return SecretKey.take(joinSecret(shares.map(({ point }) => point)));
}

function shareText(setId: Uint8Array, place: number, { x, y }: Point): string {
  const content = concat([Uint8Array.of(format), setId, Uint8Array.of(place, x, 0), y]);
  const bytes = concat([content, checksumOf(content)]);
  assert(bytes.length === lengthBytes, "a share has one length");
  return prefix + Buffer.from(bytes).toString("base64url");
}

function parseShare(text: string): {
  readonly setId: string;
  readonly place: number;
  readonly point: Point;
} {
  const digits = text.startsWith(prefix) ? text.slice(prefix.length) : "";
  const bytes = Uint8Array.from(Buffer.from(digits, "base64url"));
  const content = bytes.subarray(0, -checksumBytes);
  const isWhole =
    bytes.length === lengthBytes &&
    Buffer.from(bytes).toString("base64url") === digits &&
    bytes[0] === format &&
    isSameSecret(checksumOf(content), bytes.subarray(-checksumBytes));
  if (!isWhole) {
    throw new ShareError(
      "malformed",
      `The share is malformed or mistyped: expected ${prefix} followed by 64 characters`,
    );
  }
  const [place = 0, x = 0] = content.subarray(1 + setIdBytes);
  const point = { x, y: content.slice(-keyBytes) };
  const setId = hex(content.subarray(1, 1 + setIdBytes));
  bytes.fill(0);
  return { setId, place, point };
}

/** Safe to store: a share is 32 random bytes, so it cannot be brute-forced from its digest. */
function digestOf(setId: string, { x, y }: Point): Uint8Array {
  const context = contextOf(purposes.shareCheck, [setId, String(x)]);
  return Uint8Array.from(createHmac("sha256", y).update(context).digest());
}

/** Detects typing errors, not tampering. */
function checksumOf(content: Uint8Array): Uint8Array {
  return Uint8Array.from(createHash("sha256").update(content).digest().subarray(0, checksumBytes));
}

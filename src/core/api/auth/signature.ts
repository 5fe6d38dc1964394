// Computes Signature Version 4 (AWS: "Create a signed AWS API request"): the string to sign and the
// signing key. The path is always `/` and the query always empty: the server accepts no others.
import { createHmac, hash } from "node:crypto";
import { concat, utf8 } from "../../../base/bytes.ts";
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import { memoized } from "../../../base/lru-cache.ts";

export interface SignedContent {
  /** By lower-case name; it holds every name of `signedHeaders`. */
  readonly headers: ReadonlyMap<string, string>;
  readonly signedHeaders: readonly string[];
  readonly bodySha256: string;
}

/** The credential scope: the time, region and service that a signature is valid for. */
export interface Scope {
  /** `yyyymmddThhmmssZ`, as sent in the request. */
  readonly time: string;
  readonly region: string;
  readonly service: string;
}

export function canonicalRequest({ headers, signedHeaders, bodySha256 }: SignedContent): string {
  let lines = "";
  for (const name of signedHeaders) lines += `${name}:${canonicalValue(headers.get(name) ?? "")}\n`;
  return `POST\n/\n\n${lines}\n${signedHeaders.join(";")}\n${bodySha256}`;
}

/** Trims the value and collapses runs of spaces. */
function canonicalValue(value: string): string {
  return (value.includes("  ") ? value.replace(/ +/g, " ") : value).trim();
}

export function stringToSign(scope: Scope, request: string): string {
  return `AWS4-HMAC-SHA256\n${scope.time}\n${scopeText(scope)}\n${sha256Hex(request)}`;
}

/** Derives the signing key for one day, region and service. */
export function signingKey(secretAccessKey: Uint8Array, scope: Scope): Uint8Array {
  const first = concat([utf8("AWS4"), secretAccessKey]);
  const day = hmac(first, scope.time.slice(0, 8));
  first.fill(0);
  return hmac(hmac(hmac(day, scope.region), scope.service), "aws4_request");
}

/** The 32 bytes of the signature. */
export function sign(key: Uint8Array, text: string): Uint8Array {
  return hmac(key, text);
}

export function sha256Hex(content: string | Uint8Array): string {
  return hash("sha256", content, "hex");
}

/** The credential scope string: `yyyymmdd/region/service/aws4_request`. */
export function scopeText({ time, region, service }: Scope): string {
  return `${time.slice(0, 8)}/${region}/${service}/aws4_request`;
}

function hmac(key: Uint8Array, content: string): Uint8Array {
  return createHmac("sha256", key).update(content).digest();
}

// Checks a request's signing time for clock skew. SDKs match on these error messages, and correct
// their clock from the response's Date header.

const toleranceMs = 5 * 60 * 1000;

/** The last millisecond at which the signature is accepted: server time is truncated to seconds. */
export function validUntil(signedAt: EpochMs): EpochMs {
  return epochMs(signedAt + toleranceMs + 999);
}

/** A regular expression match as numbers: the whole match, then its six groups. */
type SixNumbers = [number, number, number, number, number, number, number];

/** Parses `yyyymmddThhmmssZ` (ISO 8601 basic format). Returns undefined for an invalid time. */
export function parseSignedTime(text: string): EpochMs | undefined {
  return text.length === "yyyymmddThhmmssZ".length ? timeOf(text) : undefined;
}

const timeOf = memoized((text) => {
  const match = /^(\d{4})(\d{2})(\d{2})T(\d{2})(\d{2})(\d{2})Z$/.exec(text);
  if (match === null) return undefined;
  const [, year, month, day, hour, minute, second] = match.map(Number) as SixNumbers;
  const millis = Date.UTC(year, month - 1, day, hour, minute, second);
  if (year < 1970 || hour > 23 || minute > 59 || second > 59) return undefined;
  // `Date.UTC` rolls February 30 over into March, which is not the date that was signed.
  const read = new Date(millis);
  const isThere = read.getUTCMonth() === month - 1 && read.getUTCDate() === day;
  return isThere ? epochMs(millis) : undefined;
});

export function formatSignedTime(millis: number): string {
  return new Date(millis).toISOString().replace(/[-:]|\.\d{3}/g, "");
}

/** AWS's error message for clock skew, or undefined if the skew is at most five minutes. */
export function skewReason(signedAt: EpochMs, clockTime: EpochMs): string | undefined {
  // Request times are in whole seconds, so the server's time is truncated to match.
  const now = clockTime - (clockTime % 1000);
  if (Math.abs(signedAt - now) <= toleranceMs) return undefined;
  const signed = formatSignedTime(signedAt);
  const server = formatSignedTime(now);
  if (signedAt < now - toleranceMs) {
    const earliest = formatSignedTime(now - toleranceMs);
    return `Signature expired: ${signed} is now earlier than ${earliest} (${server} - 5 min.)`;
  }
  const latest = formatSignedTime(now + toleranceMs);
  return `Signature not yet current: ${signed} is still later than ${latest} (${server} + 5 min.)`;
}

// The signatures that a node has accepted for writes without a client request token, kept until
// they expire. Each node has its own set, so a replay sent to another node is not detected.

/** About 16 MB: enough for 100 signatures per second, each kept until it expires. */
const maxStandard = 65_536;

/** Signing times are in whole seconds, so two legitimate calls can have the same signature. */
const repeatableMs = 5_000;

interface Use {
  readonly firstAt: EpochMs;
  readonly validUntil: EpochMs;
  /** Accepted requests that changed something, or may have. */
  count: number;
}

export class UsedSignatures {
  readonly #limit: number;
  /** In order of arrival. */
  readonly #uses = new Map<string, Use>();

  /** Once `limit` signatures are stored, each new one evicts the oldest. */
  constructor(limit: number = maxStandard) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#uses.size;
  }

  /** Whether the signature is new here, or first arrived within the last five seconds. */
  use(signature: string, validUntil: EpochMs, now: EpochMs): boolean {
    this.#forgetOld(now);
    const use = this.#uses.get(signature) ?? { firstAt: now, validUntil, count: 0 };
    if (now - use.firstAt > repeatableMs) return false;
    use.count += 1;
    this.#uses.set(signature, use);
    return true;
  }

  /** Call when a request changed nothing. If none with its signature did, it may be reused. */
  forget(signature: string): void {
    const use = this.#uses.get(signature);
    if (use !== undefined && --use.count === 0) this.#uses.delete(signature);
  }

  #forgetOld(now: EpochMs): void {
    for (const [signature, { validUntil }] of this.#uses) {
      if (validUntil >= now && this.#uses.size < this.#limit) return;
      this.#uses.delete(signature);
    }
  }
}

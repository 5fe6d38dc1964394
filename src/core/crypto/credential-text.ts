// String formats of credentials: AWS-style access keys, and tokens. Their fixed prefixes let secret
// scanners find leaked credentials.
import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { assert } from "../../base/assert.ts";
import type { Entropy } from "../../base/entropy.ts";
import { LruCache } from "../../base/lru-cache.ts";

export interface AccessKeyPair {
  /** `HFKA` and sixteen characters of base 32. */
  readonly accessKeyId: string;
  /** Forty characters of base 64. */
  readonly secretAccessKey: string;
}

interface MintedToken {
  /** `hft_<id: 22 base62>_<secret: 43 base62>_<checksum: 6 base62>` */
  readonly token: string;
  readonly id: string;
  readonly secretSha256: Uint8Array;
}

/** The ID and secret digest parsed from a token, not yet verified against the stored record. */
type TokenClaim = Pick<MintedToken, "id" | "secretSha256">;

const base32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const base62 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const idBytes = 16;
const idLength = 22;
const secretBytes = 32;
const secretLength = 43;
const checksumLength = 6;
const tokenForm = /^(hft_([0-9A-Za-z]{22})_([0-9A-Za-z]{43}))_([0-9A-Za-z]{6})$/;

export function mintAccessKey(entropy: Pick<Entropy, "bytes">): AccessKeyPair {
  return {
    accessKeyId: mintId("HFKA", entropy),
    secretAccessKey: Buffer.from(entropy.bytes(30)).toString("base64"),
  };
}

/** A random unique ID: the four-letter prefix `kind`, then sixteen base32 characters. */
export function mintId(kind: string, entropy: Pick<Entropy, "bytes">): string {
  assert(kind.length === 4, "a kind has four letters");
  return kind + Array.from(entropy.bytes(16), (byte) => base32.charAt(byte & 31)).join("");
}

export function mintToken(entropy: Pick<Entropy, "bytes">): MintedToken {
  const id = inBase62(entropy.bytes(idBytes), idLength);
  const secret = inBase62(entropy.bytes(secretBytes), secretLength);
  const body = `hft_${id}_${secret}`;
  return { token: `${body}_${checksumOf(body)}`, id, secretSha256: digestOfSecret(secret) };
}

/** Undefined if the format or the checksum is wrong, as in a mistyped token. */
export function readToken(text: string): TokenClaim | undefined {
  const [, body = "", id = "", secret = "", checksum] = tokenForm.exec(text) ?? [];
  return checksum === checksumOf(body) ? { id, secretSha256: digestOfSecret(secret) } : undefined;
}

interface PresentedToken {
  /** SHA-256 of the whole token. */
  readonly sha256: Uint8Array;
  readonly claim: TokenClaim | undefined;
}

const maxCachedTokens = 10_000;
/** Longer tokens are not cached. Holdfast's own are shorter; others may have any length. */
const maxCachedLength = 128;
const presentedTokens = new LruCache<string, PresentedToken>(maxCachedTokens);

/**
 * Parses and hashes a presented token, for comparison with stored digests. The result is cached,
 * because clients send the same token with every call. Timing reveals a cache hit only to a caller
 * who already has the token.
 */
export function parsePresentedToken(token: string): PresentedToken {
  const known = presentedTokens.get(token);
  if (known !== undefined) return known;
  const presented = { sha256: hash("sha256", token, "buffer"), claim: readToken(token) };
  if (token.length <= maxCachedLength) presentedTokens.set(token, presented);
  return presented;
}

function digestOfSecret(secret: string): Uint8Array {
  return Uint8Array.from(hash("sha256", secret, "buffer"));
}

function checksumOf(body: string): string {
  let rest = crc32(body);
  let text = "";
  while (text.length < checksumLength) {
    text = base62.charAt(rest % 62) + text;
    rest = Math.floor(rest / 62);
  }
  return text;
}

/** A number written in base 62, with leading zeros to a fixed width. */
function inBase62(bytes: Uint8Array, width: number): string {
  let rest = BigInt(`0x${Buffer.from(bytes).toString("hex")}`);
  let text = "";
  while (text.length < width) {
    text = base62.charAt(Number(rest % 62n)) + text;
    rest /= 62n;
  }
  return text;
}

// Session credentials: the three parts that AWS issues and, for gRPC, one bearer token that
// contains all three.

export interface SessionKeys extends AccessKeyPair {
  /** The session's state, encrypted by the region. */
  readonly sessionToken: string;
}

const bearerForm = /^hfs_(ASIA[A-Z2-7]{16})_([\w-]{40})_([\w-]{1,8192})$/;

/** The ID is `ASIA` and sixteen base32 characters. The prefix marks a temporary credential. */
export function mintSessionKey(entropy: Pick<Entropy, "bytes">): AccessKeyPair {
  return { ...mintAccessKey(entropy), accessKeyId: mintId("ASIA", entropy) };
}

/**
 * `hfs_<access key id>_<secret>_<session token>`. The session token alone authenticates no caller:
 * it is sent with every signed request, and a proxy may have logged it.
 */
export function bearerOf({ accessKeyId, secretAccessKey, sessionToken }: SessionKeys): string {
  const secret = secretAccessKey.replaceAll("+", "-").replaceAll("/", "_");
  return `hfs_${accessKeyId}_${secret}_${sessionToken}`;
}

/** Undefined if `text` is not in the format of `bearerOf`. */
export function readBearer(text: string): SessionKeys | undefined {
  const [, accessKeyId, secret, sessionToken] = bearerForm.exec(text) ?? [];
  if (accessKeyId === undefined || secret === undefined || sessionToken === undefined) {
    return undefined;
  }
  const secretAccessKey = secret.replaceAll("-", "+").replaceAll("_", "/");
  return { accessKeyId, secretAccessKey, sessionToken };
}

/** A session token is base64url without padding, so it contains no `=` of its own. */
export function padSessionToken(sessionToken: string, minLength: number): string {
  return sessionToken.padEnd(minLength, "=");
}

export function unpadSessionToken(text: string): string {
  return /^([^=]+)=+$/.exec(text)?.[1] ?? text;
}

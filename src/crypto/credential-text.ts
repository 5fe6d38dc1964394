// What callers sign in with, as text: access keys as AWS has them, and tokens. Their beginnings let
// scanners find what somebody has left lying about.
import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { assert } from "../base/assert.ts";
import type { Entropy } from "../base/entropy.ts";
import { LruCache } from "../base/lru-cache.ts";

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

/** What a token says of itself. */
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

/** A name nobody else has: four letters that say of what kind, and sixteen of base 32. */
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

/** Nothing for a text that was never a token, such as one that was mistyped. */
export function readToken(text: string): TokenClaim | undefined {
  const [, body = "", id = "", secret = "", checksum] = tokenForm.exec(text) ?? [];
  return checksum === checksumOf(body) ? { id, secretSha256: digestOfSecret(secret) } : undefined;
}

interface ShownToken {
  /** SHA-256 of all of it. */
  readonly sha256: Uint8Array;
  readonly claim: TokenClaim | undefined;
}

const rememberedTokens = 1_000;
/** Ours are shorter; what others are like is theirs. */
const rememberedLength = 128;
const shownTokens = new LruCache<string, ShownToken>(rememberedTokens);

/**
 * The same for whoever compares a token with what is kept of it. Callers show the same one with
 * each call: what was made of it is remembered. That it was shown before can only be told, from the
 * time it takes, by somebody who has it.
 */
export function readShownToken(token: string): ShownToken {
  const known = shownTokens.get(token);
  if (known !== undefined) return known;
  const shown = { sha256: hash("sha256", token, "buffer"), claim: readToken(token) };
  if (token.length <= rememberedLength) shownTokens.set(token, shown);
  return shown;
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

// What somebody in a session signs in with, as text: the three parts that AWS gives, and for gRPC
// one token that holds them all.

export interface SessionKeys extends AccessKeyPair {
  /** What the session is, sealed by the region. */
  readonly sessionToken: string;
}

const bearerForm = /^hfs_(ASIA[A-Z2-7]{16})_([\w-]{40})_([\w-]{1,8192})$/;

/** `ASIA` and sixteen characters of base 32: by it SDKs and people know that it does not last. */
export function mintSessionKey(entropy: Pick<Entropy, "bytes">): AccessKeyPair {
  return { ...mintAccessKey(entropy), accessKeyId: mintId("ASIA", entropy) };
}

/**
 * `hfs_<access key id>_<secret>_<session token>`. The session token alone proves nothing: it goes
 * over the wire with every signed request, and may have been written down by a proxy.
 */
export function bearerOf({ accessKeyId, secretAccessKey, sessionToken }: SessionKeys): string {
  const secret = secretAccessKey.replaceAll("+", "-").replaceAll("/", "_");
  return `hfs_${accessKeyId}_${secret}_${sessionToken}`;
}

/** Nothing for a text that was never such a token. */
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

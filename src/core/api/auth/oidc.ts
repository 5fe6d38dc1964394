// Verifies the OpenID Connect tokens that other platforms issue to their workloads, and caches the
// result while the token is valid. A token cannot choose how it is verified: its algorithm must fit
// the key's type, and any keys or URLs in its header are ignored.
import { createHash } from "node:crypto";
import {
  decodeJwt,
  errors,
  jwtVerify,
  createLocalJWKSet,
  type JWTPayload,
  type JWTVerifyGetKey,
  type JWTVerifyOptions,
  type JWTVerifyResult,
  type JWK,
} from "jose";
import { sessionClaims } from "../../access/web-identity.ts";
import type { Clock } from "../../../base/clock.ts";
import { epochMs } from "../../../base/ids.ts";
import { LruCache } from "../../../base/lru-cache.ts";
import { jwtAlgorithms, signingKeysOf } from "../../crypto/signing-jwk.ts";
import type { IdentityProvider } from "../../../generated/record-types.ts";
import {
  audiencesOf,
  type OutsideIdentity,
} from "../../services/authorization/outside-identity.ts";
import { sendRequest, type OutboundRequest } from "../../../base/outbound-http.ts";

export interface TokenProofDeps {
  /** Finds the provider whose issuer matches exactly. */
  readonly providerOf: (issuer: string) => IdentityProvider | undefined;
  readonly keys: Pick<ProviderKeys, "of">;
  readonly clock: Clock;
}

/** The tolerated clock skew between the issuer and this node. */
const leewaySeconds = 60;
/** The maximum token age, whatever `exp` says, so that an old leaked token is useless. */
const longestSeconds = 86_400;
/** A cached token is verified again after this long, in case the issuer has revoked its key. */
const provedForMs = 300_000;
const maxCachedTokens = 10_000;
const maxFaults = 1_000;
/** How much of an untrusted `iss` claim is quoted in the explanation of a rejection. */
const issuerLength = 200;
const tokenTypes = /^(?:application\/)?(?:(?:at\+)?jwt|jose)$/i;
const maxCandidateKeys = 8;
/** A binding cannot refer to a longer claim name. */
const maxClaimNameLength = 128;
const scalarTypes = ["string", "number", "boolean"];

interface Proof {
  readonly identity: OutsideIdentity;
  readonly provedAtMs: number;
}

export type FaultKind = "invalid" | "expired" | "no_keys";

interface Fault {
  readonly kind: FaultKind;
  readonly reason: string;
}

class KeysUnavailable extends errors.JWKSNoMatchingKey {
  constructor() {
    super("the keys of its identity provider could not be fetched; see the node's log");
  }
}

function faultKindOf(error: errors.JOSEError): FaultKind {
  if (error instanceof KeysUnavailable) return "no_keys";
  return error instanceof errors.JWTExpired ? "expired" : "invalid";
}

export class TokenProofs {
  readonly #deps: TokenProofDeps;
  /** Keyed by the token's digest, so that no token is retained. */
  readonly #proofs = new LruCache<string, Proof>(maxCachedTokens);
  /** Why verification failed, by token digest. */
  readonly #faults = new LruCache<string, Fault>(maxFaults);

  constructor(deps: TokenProofDeps) {
    this.#deps = deps;
  }

  /** The cached identity of a verified token, unless it has expired or its provider has changed. */
  identityOf(token: string): OutsideIdentity | undefined {
    const identity = this.#proofs.get(digestOf(token))?.identity;
    if (identity === undefined || identity.expiresAt <= this.#deps.clock.now()) return undefined;
    const { provider } = identity;
    // Use the current provider record: its bindings and trust settings may have changed.
    const now = this.#deps.providerOf(provider.issuer);
    if (now?.name !== provider.name || now.changedAt !== provider.changedAt) return undefined;
    return { ...identity, provider: now };
  }

  /** Why the token failed verification, if that result is still cached. */
  faultOf(token: string): string | undefined {
    return this.#faults.get(digestOf(token))?.reason;
  }

  faultKindOf(token: string): FaultKind {
    return this.#faults.get(digestOf(token))?.kind ?? "invalid";
  }

  /** Verifies the token for `identityOf`. Returns undefined if a fresh result is already cached. */
  prove(token: string): Promise<void> | undefined {
    const proof = this.#proofs.get(digestOf(token));
    const nowMs = this.#deps.clock.monotonicMs();
    const isFresh = proof !== undefined && nowMs - proof.provedAtMs < provedForMs;
    if (isFresh && this.identityOf(token) !== undefined) return undefined;
    return this.#prove(token, nowMs);
  }

  async #prove(token: string, provedAtMs: number): Promise<void> {
    const digest = digestOf(token);
    this.#proofs.delete(digest);
    try {
      const found = await this.#identityIn(token);
      if (typeof found === "string") this.#faults.set(digest, { kind: "invalid", reason: found });
      else this.#proofs.set(digest, { identity: found, provedAtMs });
    } catch (error) {
      // Record the reason instead of throwing it: an unauthenticated caller must not see it.
      if (!(error instanceof errors.JOSEError)) throw error;
      this.#faults.set(digest, { kind: faultKindOf(error), reason: error.message });
    }
  }

  /** Returns the identity, or the reason why the token is invalid. May also throw `JOSEError`. */
  async #identityIn(token: string): Promise<OutsideIdentity | string> {
    const { iss } = decodeJwt(token);
    if (typeof iss !== "string") return "its iss claim is missing or not a string";
    const provider = this.#deps.providerOf(iss);
    if (provider?.kind !== "oidc") {
      return `no identity provider has the issuer ${JSON.stringify(iss.slice(0, issuerLength))}`;
    }
    const { payload, protectedHeader } = await this.#verify(token, provider);
    const { typ = "JWT" } = protectedHeader;
    // Other types, such as logout tokens, are signed with the same keys but must not authenticate.
    if (!tokenTypes.test(typ)) return "its typ header is not that of an identity or access token";
    const expiresAt = epochMs(((payload.exp ?? 0) + leewaySeconds) * 1_000);
    return { provider, claims: claimsIn(payload), expiresAt };
  }

  async #verify(token: string, provider: IdentityProvider): Promise<JWTVerifyResult> {
    try {
      return await this.#verifyWith(token, provider, "usual");
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey) || provider.keys !== undefined) {
        throw error;
      }
      return this.#verifyWith(token, provider, "missing");
    }
  }

  async #verifyWith(
    token: string,
    provider: IdentityProvider,
    wanted: "usual" | "missing",
  ): Promise<JWTVerifyResult> {
    const keys = await this.#deps.keys.of(provider, wanted);
    if (keys === undefined) throw new KeysUnavailable();
    return verifyWithAny(token, keys, {
      issuer: provider.issuer,
      audience: audiencesOf(provider),
      algorithms: [...jwtAlgorithms],
      clockTolerance: leewaySeconds,
      maxTokenAge: longestSeconds,
      requiredClaims: ["exp", "iat", "sub"],
      currentDate: new Date(this.#deps.clock.now()),
    });
  }
}

/** A token without `kid`, or a key set in which two keys have the same one, is tried with each. */
async function verifyWithAny(
  token: string,
  keys: JWTVerifyGetKey,
  options: JWTVerifyOptions,
): Promise<JWTVerifyResult> {
  try {
    return await jwtVerify(token, keys, options);
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    return verifyWithEach(token, error, options);
  }
}

async function verifyWithEach(
  token: string,
  candidates: errors.JWKSMultipleMatchingKeys,
  options: JWTVerifyOptions,
): Promise<JWTVerifyResult> {
  let tried = 0;
  for await (const key of candidates) {
    try {
      return await jwtVerify(token, key, options);
    } catch (error) {
      const isOtherKey = error instanceof errors.JWSSignatureVerificationFailed;
      if (!isOtherKey || ++tried === maxCandidateKeys) throw error;
    }
  }
  throw new errors.JWSSignatureVerificationFailed();
}

/**
 * Strings, numbers and booleans, and those in a list. A nested claim is named by its JSON Pointer
 * (RFC 6901), such as `/realm_access/roles`: names with dots are common at the top level.
 */
export function claimsIn(payload: JWTPayload): OutsideIdentity["claims"] {
  const claims = new Map<string, readonly string[]>();
  const add = (name: string, value: unknown): void => {
    const values = [value].flat().filter((each) => scalarTypes.includes(typeof each));
    if (values.length > 0) claims.set(name, values.map(String));
  };
  const addNested = (parent: string, value: unknown): void => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return;
    for (const [name, inner] of Object.entries(value)) {
      const pointer = `${parent}/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`;
      if (pointer.length > maxClaimNameLength) continue;
      if (parent !== "") add(pointer, inner);
      addNested(pointer, inner);
    }
  };
  for (const [name, value] of Object.entries(payload)) add(name, value);
  addNested("", payload);
  for (const [name, value] of flatSessionTags(payload[sessionClaims.tags])) add(name, value);
  return claims;
}

/** AWS accepts session tags in one nested claim, or in the flat claims that this returns. */
function flatSessionTags(nested: unknown): (readonly [string, unknown])[] {
  const { principal_tags: tags, transitive_tag_keys: keys } = Object(nested) as JWTPayload;
  return [
    ...Object.entries(Object(tags) as object).map(
      ([key, value]) => [`${sessionClaims.tagPrefix}${key}`, value as unknown] as const,
    ),
    [sessionClaims.transitiveTagKeys, keys],
  ];
}

function digestOf(token: string): string {
  return createHash("sha256").update(token).digest("base64");
}

// Caches each provider's signing keys, whether configured inline or fetched. Refetching is
// rate-limited, so tokens with an unknown key ID cannot make a node flood the provider.

export interface ProviderKeysDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Fetches a JWKS, trusting the CA bundle `ca`. Rejects if the keys are unavailable. */
  readonly fetchKeys: (url: string, ca: string | undefined) => Promise<string>;
  /** For a provider with neither keys nor their URL. */
  readonly discoverKeys: (provider: IdentityProvider) => Promise<string>;
  /** Called with the reason when a provider's keys cannot be loaded. */
  readonly onError: (provider: string, error: unknown) => void;
}

interface Kept {
  readonly changedAt: number;
  readonly askedAtMs: number;
  readonly keys: Promise<JWTVerifyGetKey | undefined>;
}

/** Keys are refetched after `keptMs`, or after `refetchMs` if a token names an unknown key. */
const keptMs = 300_000;
const refetchMs = 60_000;
const maxProviders = 1_000;

export class ProviderKeys {
  readonly #deps: ProviderKeysDeps;
  readonly #kept = new LruCache<string, Kept>(maxProviders);

  constructor(deps: ProviderKeysDeps) {
    this.#deps = deps;
  }

  /** Undefined if the keys are unavailable. `missing`: the cached set lacked the token's key. */
  async of(
    provider: IdentityProvider,
    wanted: "usual" | "missing" = "usual",
  ): Promise<JWTVerifyGetKey | undefined> {
    const nowMs = this.#deps.clock.monotonicMs();
    const kept = this.#kept.get(provider.name);
    const goodMs = wanted === "missing" ? refetchMs : keptMs;
    const isInline = provider.keys !== undefined;
    if (kept?.changedAt === provider.changedAt && (isInline || nowMs - kept.askedAtMs < goodMs)) {
      return kept.keys;
    }
    const keys = this.#keysOf(provider, kept);
    this.#kept.set(provider.name, { changedAt: provider.changedAt, askedAtMs: nowMs, keys });
    return keys;
  }

  /** If loading fails, keeps the previous keys, unless the provider's settings have changed. */
  async #keysOf(
    provider: IdentityProvider,
    before: Kept | undefined,
  ): Promise<JWTVerifyGetKey | undefined> {
    const { name, keys, keysUrl, authorities, changedAt } = provider;
    const { fetchKeys, discoverKeys, onError } = this.#deps;
    try {
      const ca = authorities === "" ? undefined : authorities;
      const text =
        keys ?? (await (keysUrl === undefined ? discoverKeys(provider) : fetchKeys(keysUrl, ca)));
      const published = JSON.parse(text) as { readonly keys: readonly JWK[] };
      return createLocalJWKSet({ keys: signingKeysOf(published.keys) });
    } catch (error) {
      onError(name, error);
      return before?.changedAt === changedAt ? before.keys : undefined;
    }
  }
}

export const keysTimeoutMs = 5_000;
export const maxResponseBytes = 256 * 1024;

export type FetchOptions = Partial<
  Pick<OutboundRequest, "addresses" | "allowPartialTrustChain">
> & {
  readonly signal?: AbortSignal;
};

/** Rejects unless the URL itself responds with 200. `ca` is PEM, and replaces the system's CAs. */
export async function fetchKeys(
  url: string,
  ca: string | undefined,
  options: FetchOptions = {},
): Promise<string> {
  // Kubernetes serves its JWKS only as application/jwk-set+json.
  const headers = { accept: "application/json, application/jwk-set+json" };
  const request = { signal: AbortSignal.timeout(keysTimeoutMs), ...options, headers, ca };
  const { status, body } = await sendRequest(url, { ...request, maxBytes: maxResponseBytes });
  if (status === 200) return body;
  throw new Error(`The server returned HTTP ${status}`);
}

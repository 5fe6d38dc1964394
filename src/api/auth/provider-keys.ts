// The keys that each provider signs with: those it was described with, or those it tells, kept for
// a while. Tokens that name a key nobody knows cannot make a node ask again and again.
import type { JsonWebKey } from "node:crypto";
import { createLocalJWKSet, type JWTVerifyGetKey } from "jose";
import type { Clock } from "../../base/clock.ts";
import { LruCache } from "../../base/lru-cache.ts";
import { signingKeysOf } from "../../crypto/signing-jwk.ts";
import type { IdentityProvider } from "../../generated/record-types.ts";

export interface ProviderKeysParts {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Told the URL and the authorities to trust there. Rejects when there are no keys to be had. */
  readonly fetchKeys: (url: string, ca: string | undefined) => Promise<string>;
  /** Told why the keys of a provider could not be had. */
  readonly onTrouble: (provider: string, error: unknown) => void;
}

interface Kept {
  readonly changedAt: number;
  readonly askedAtMs: number;
  readonly keys: Promise<JWTVerifyGetKey | undefined>;
}

/** They are asked for anew after so long, and after the shorter time when one is missing. */
const keptMs = 300_000;
const askedAgainMs = 60_000;
const providersMost = 1_000;

export class ProviderKeys {
  readonly #parts: ProviderKeysParts;
  readonly #kept = new LruCache<string, Kept>(providersMost);

  constructor(parts: ProviderKeysParts) {
    this.#parts = parts;
  }

  /** Nothing when they cannot be had. `missing`: one that is wanted was not among the last. */
  async of(
    provider: IdentityProvider,
    wanted: "usual" | "missing" = "usual",
  ): Promise<JWTVerifyGetKey | undefined> {
    const nowMs = this.#parts.clock.monotonicMs();
    const kept = this.#kept.get(provider.name);
    const goodMs = wanted === "missing" ? askedAgainMs : keptMs;
    const isInline = provider.keysUrl === undefined;
    if (kept?.changedAt === provider.changedAt && (isInline || nowMs - kept.askedAtMs < goodMs)) {
      return kept.keys;
    }
    const keys = this.#keysOf(provider, kept);
    this.#kept.set(provider.name, { changedAt: provider.changedAt, askedAtMs: nowMs, keys });
    return keys;
  }

  /** An issuer that does not answer is taken at the last word it gave, until it does. */
  async #keysOf(
    { name, keys, keysUrl, authorities, changedAt }: IdentityProvider,
    before: Kept | undefined,
  ): Promise<JWTVerifyGetKey | undefined> {
    const { fetchKeys, onTrouble } = this.#parts;
    try {
      const ca = authorities === "" ? undefined : authorities;
      const text = keysUrl === undefined ? (keys ?? "") : await fetchKeys(keysUrl, ca);
      const published = JSON.parse(text) as { readonly keys: readonly JsonWebKey[] };
      return createLocalJWKSet({ keys: signingKeysOf(published.keys) });
    } catch (error) {
      onTrouble(name, error);
      return before?.changedAt === changedAt ? before.keys : undefined;
    }
  }
}

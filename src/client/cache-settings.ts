// The cache's options, their defaults, and its events.
import type { CallErrorCode } from "./call-errors.ts";

export interface CacheOptions {
  /** The most secret versions to cache. Default: 1,024. */
  readonly maxEntries?: number;
  /** The most bytes of values and metadata to cache. Default: 16 MiB. */
  readonly maxBytes?: number;
  /** The age, less up to 10% of jitter, at which a value expires. Default: 5 minutes. */
  readonly ttlMs?: number;
  /**
   * A `get` reads an older value again, even within its TTL. A watch reports no changes to
   * permissions, so this bounds how long a denied caller keeps a value. Default: 5 seconds.
   */
  readonly revalidateMs?: number;
  /** The age of the oldest value to return while no node responds. Default: 1 day. */
  readonly maxStaleMs?: number;
  /** How long an error, such as `secret_not_found`, is cached. Default: 5 seconds. */
  readonly negativeTtlMs?: number;
  /** The minimum interval between refreshes after authentication failures. Default: 5 seconds. */
  readonly authRefreshMs?: number;
  /** `on` (default): refresh a secret as soon as it changes. Requires `ListSecrets`. */
  readonly watch?: "on" | "off";
  /** Watch only these name prefixes, which must cover an environment's sources. Default: all. */
  readonly watchPrefixes?: readonly string[];
  /** Called for every cache event, for metrics. Must not throw. */
  readonly onEvent?: (event: CacheEvent) => void;
}

/** Why the cache read a secret from the server. */
export type ReadCause = "missing" | "expired" | "changed" | "auth_failure" | "requested";

/** Never contains a secret value, or anything derived from one. */
export type CacheEvent =
  /** A fresh value was returned from the cache. */
  | { readonly kind: "hit"; readonly secretId: string }
  /** A value was read from the server. */
  | { readonly kind: "read"; readonly secretId: string; readonly cause: ReadCause }
  /** No node responded, so the last good value was returned. */
  | { readonly kind: "stale"; readonly secretId: string; readonly ageMs: number }
  /** A read from the server failed. */
  | { readonly kind: "failed"; readonly secretId: string; readonly code: CallErrorCode }
  /** A cached error was returned. */
  | { readonly kind: "refused"; readonly secretId: string; readonly code: CallErrorCode }
  /** The watch reported a change. */
  | { readonly kind: "changed"; readonly name: string }
  | { readonly kind: "evicted"; readonly secretId: string; readonly why: "entries" | "bytes" }
  /** The watch connected or disconnected. */
  | { readonly kind: "watch"; readonly state: "live" | "lost" };

type Needed = "watch" | "watchPrefixes" | "onEvent";
export type CacheSettings = Required<Omit<CacheOptions, Needed>> & Pick<CacheOptions, Needed>;

const minuteMs = 60_000;

const defaults = {
  maxEntries: 1_024,
  maxBytes: 16 * 1024 * 1024,
  ttlMs: 5 * minuteMs,
  revalidateMs: 5_000,
  maxStaleMs: 24 * 60 * minuteMs,
  negativeTtlMs: 5_000,
  authRefreshMs: 5_000,
} as const;

const least: Readonly<Record<keyof typeof defaults, number>> = {
  maxEntries: 1,
  maxBytes: 1,
  ttlMs: 0,
  revalidateMs: 0,
  maxStaleMs: 0,
  negativeTtlMs: 0,
  authRefreshMs: 0,
};

/** Throws a `RangeError` that names the setting and says what was expected. */
export function settingsOf(options: CacheOptions): CacheSettings {
  const settings = { ...defaults, ...withoutAbsent(options) };
  for (const name of Object.keys(defaults) as (keyof typeof defaults)[]) {
    const given = settings[name];
    if (Number.isFinite(given) && given >= least[name]) continue;
    throw new RangeError(
      `Cannot make a cache with ${name} ${given}: expected a number from ${least[name]} on`,
    );
  }
  return settings;
}

/** Removes `undefined` options, so that they do not override the defaults. */
function withoutAbsent(options: CacheOptions): CacheOptions {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given);
}

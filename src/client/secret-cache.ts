// An in-process cache of secrets. Concurrent callers share one read. A value is refreshed when it
// changes or expires, and is returned stale, with its age, while no node of the region responds.
// A value that is a few seconds old is read again before it is returned, which notices a denial.
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { backoffMs } from "../base/backoff.ts";
import { systemClock, type Clock } from "../base/clock.ts";
import { systemEntropy, type Entropy } from "../base/entropy.ts";
import { definedFolder } from "../contract/environment-definition.ts";
import type {
  GetSecretValueRequest,
  GetSecretValueResponse,
} from "../generated/public-contract.ts";
import { AuthRefreshes, Readings, type FoundValue, type Reading } from "./readings.ts";
import { CacheStore, type ValueRequest, type Entry } from "./cache-store.ts";
import {
  settingsOf,
  type CacheEvent,
  type CacheOptions,
  type CacheSettings,
} from "./cache-settings.ts";
import { followChanges, type SecretChange, type WatchStep } from "./cache-watch.ts";
import type { CachedSecret, KeptValue } from "./cached-secret.ts";
import {
  codeOf,
  HoldfastError,
  isOutage,
  isUnauthenticated,
  type CallErrorCode,
} from "./call-errors.ts";
import { keepsEnvironment } from "./environment-stamp.ts";
import { isLoginUnavailable, moveDelayMs, recheckMs, type TimedVersion } from "./leased-login.ts";
import type { WatchOptions } from "./watch.ts";

/** The methods of a client that the cache uses. */
export interface SecretSource {
  getSecretValue(request: GetSecretValueRequest): Promise<GetSecretValueResponse>;
  /** Without it, values are refreshed only when their TTL expires. */
  watch?(options: WatchOptions): AsyncIterable<WatchStep>;
}

/** The clock, randomness and timer of a cache. Tests supply their own. */
export interface CacheWorld {
  readonly clock: Clock;
  readonly entropy: Pick<Entropy, "below">;
  /** Ends early when `signal` aborts. */
  readonly wait: (ms: number, signal: AbortSignal) => Promise<void>;
}

const realWorld: CacheWorld = {
  clock: systemClock,
  entropy: systemEntropy,
  wait: async (ms, signal) => {
    // An abort ends the wait without an error. The timer does not keep the process alive.
    await sleep(ms, undefined, { signal, ref: false }).catch(() => undefined);
  },
};

const retryBackoff = { firstMs: 1_000, mostMs: 60_000 };
/** How long callers wait for a read that will probably only confirm their value, or fail. */
const slowReadMs = 1_000;
/** Jitter, as a fraction of the TTL, so that caches filled together do not refresh together. */
const randomPart = 0.1;

/** Errors that probably apply to every version of the secret, under each of its IDs. */
const secretWide: ReadonlySet<CallErrorCode> = new Set([
  "access_denied",
  "decryption_failed",
  "kms_access_denied",
  "secret_deleted",
  "secret_not_found",
]);
const deletions = ["deletion_planned", "removed"];

/** Selects a version. Default: the one labelled AWSCURRENT. */
export type Which = Omit<ValueRequest, "secretId">;

export class SecretCache implements Disposable {
  readonly #source: SecretSource;
  readonly #settings: CacheSettings;
  readonly #world: CacheWorld;
  readonly #store: CacheStore;
  readonly #readings: Readings;
  readonly #authRefreshes: AuthRefreshes;
  readonly #closing = new AbortController();
  readonly #turn: number;
  #isFollowing = false;

  /** Sends no request yet. Throws a `RangeError` for an invalid option. `world` is for tests. */
  constructor(source: SecretSource, options: CacheOptions = {}, world: CacheWorld = realWorld) {
    this.#source = source;
    this.#settings = settingsOf(options);
    this.#world = world;
    this.#turn = this.#random();
    this.#store = new CacheStore({
      ...this.#settings,
      onEvicted: ({ asked: { secretId } }, why) => {
        this.#emit({ kind: "evicted", secretId, why });
      },
    });
    this.#readings = new Readings({
      ask: (request) => source.getSecretValue(request),
      clock: world.clock,
      onValue: (reading, found) => {
        this.#settle(reading, found);
      },
      onFailure: (reading, error) => {
        this.#fail(reading, error);
      },
    });
    const { authRefreshMs: everyMs, maxEntries: limit } = this.#settings;
    this.#authRefreshes = new AuthRefreshes(world.clock, { everyMs, most: limit });
  }

  /** The number of entries, including cached errors. */
  get size(): number {
    return this.#store.size;
  }

  /** The size of the values, plus 512 bytes for each entry. */
  get bytes(): number {
    return this.#store.bytes;
  }

  /** Whether any value is young enough to be returned during an outage. */
  get hasUsableValue(): boolean {
    return this.#store.all().some(([, { value }]) => value !== undefined && this.#isUsable(value));
  }

  /**
   * Returns a copy of the value, from the cache or the server. Rejects with a `HoldfastError`; a
   * definite error from the server evicts the cached value.
   */
  async get(secretId: string, which: Which = {}): Promise<CachedSecret> {
    this.#mustBeOpen();
    this.#follow();
    const request = { ...which, secretId };
    const key = keyOf(request);
    const now = this.#now();
    const entry = this.#store.touch(key, now);
    if (entry?.refusal !== undefined) this.#refuseAgain(secretId, entry.refusal, now);
    if (entry?.value === undefined) return await this.#readings.join(key, request, "missing");
    if (this.#isFresh(entry, now)) {
      this.#emit({ kind: "hit", secretId });
      return entry.value.handOut({ ageMs: now - entry.value.readAt, isStale: false });
    }
    // The last read found an outage: return the stale value now, and retry in the background.
    if (this.#isInOutage(entry, now) && this.#isUsable(entry.value)) {
      if (now >= entry.retryAt) this.#readings.begin(key, request, "expired");
      return this.#handOutStale(entry.asked, entry.value);
    }
    const reading = this.#readings.find(key);
    if (this.#mayServeIfSlow(entry)) {
      if (reading?.isSlow === true) return this.#handOutStale(entry.asked, entry.value);
      if (reading === undefined) {
        void this.#limitWait(this.#readings.begin(key, request, "expired"));
      }
    }
    return await this.#readings.join(key, request, "expired");
  }

  /**
   * Like `get`, but the value is read after this call began. During an outage it rejects, and the
   * cached value stays.
   */
  async refresh(secretId: string, which: Which = {}): Promise<CachedSecret> {
    const request = { ...which, secretId };
    const key = keyOf(request);
    if (this.#readings.has(key)) {
      (await this.#readings.join(key, request, "requested").catch(() => undefined))?.dispose();
    }
    this.#mustBeOpen();
    this.#follow();
    this.#store.touch(key, this.#now());
    return this.#readings.join(key, request, "requested");
  }

  /**
   * Runs `use` with the value. If it fails to authenticate, as after a rotation, refreshes the
   * secret and runs `use` once more with the new version. Rethrows the failure if there is no new
   * version, or if the secret was refreshed for this reason within `authRefreshMs`. The value is
   * wiped when `use` finishes.
   */
  async withFreshOnAuthFailure<Result>(
    secretId: string,
    use: (secret: CachedSecret) => Promise<Result> | Result,
    isAuthFailure: (error: unknown) => boolean,
  ): Promise<Result> {
    using first = await this.get(secretId);
    try {
      return await use(first);
    } catch (error) {
      if (!isAuthFailure(error)) throw error;
      using other = await this.#otherThan(first, secretId);
      if (other === undefined) throw error;
      return await use(other);
    }
  }

  /** Makes the next `get` read from the server. Accepts a name or an ARN. */
  invalidate(secretId: string): void {
    this.#outdate({ name: secretId }, "next_time");
  }

  /** Wipes the cached values. The cache stays usable. */
  clear(): void {
    for (const [key] of this.#store.all()) this.#store.drop(key);
  }

  /** Wipes the cached values. Pending and later calls are rejected. */
  dispose(): void {
    this.#closing.abort();
    this.#store[Symbol.dispose]();
    this.#readings.close(closedError());
  }

  [Symbol.dispose](): void {
    this.dispose();
  }

  toJSON(): object {
    return { entries: this.size, bytes: this.bytes };
  }

  [inspect.custom](): string {
    return `SecretCache { entries: ${this.size}, bytes: ${this.bytes} }`;
  }

  /** Gives a slow read's callers the cached value, so that an outage does not hold them up. */
  async #limitWait(reading: Reading): Promise<void> {
    await this.#world.wait(slowReadMs, this.#closing.signal);
    const entry = this.#store.find(reading.key);
    if (this.#readings.find(reading.key) !== reading || entry?.value === undefined) return;
    if (!this.#mayServeIfSlow(entry)) return;
    reading.isSlow = true;
    for (const waiter of reading.waiters.splice(0)) {
      if (waiter.cause === "expired") waiter.resolve(this.#handOutStale(entry.asked, entry.value));
      else reading.waiters.push(waiter);
    }
  }

  /** Whether the value is within its TTL and has not changed, or its last read found an outage. */
  #mayServeIfSlow({ value, expiresAt, failures }: Entry): boolean {
    if (value === undefined || !this.#isUsable(value)) return false;
    const isCurrent = expiresAt > -Infinity && this.#now() - value.readAt < this.#settings.ttlMs;
    return isCurrent || failures > 0;
  }

  /** Throws the cached error, unless it has expired. */
  #refuseAgain(
    secretId: string,
    { error, until }: NonNullable<Entry["refusal"]>,
    now: number,
  ): void {
    if (now >= until) return;
    this.#emit({ kind: "refused", secretId, code: error.code });
    throw error;
  }

  #settle(reading: Reading, { value: current, isOutdated }: FoundValue): void {
    const { key, asked, cause, waiters } = reading;
    const { value, forMs } = this.#choose(reading, current);
    this.#emit({ kind: "read", secretId: asked.secretId, cause });
    const now = this.#now();
    // Copy the value for the waiters first: storing it may evict and wipe it immediately.
    for (const { resolve } of waiters) {
      resolve(value.handOut({ ageMs: now - value.readAt, isStale: false }));
    }
    const requestedAt = this.#store.find(key)?.askedAt ?? now;
    const expiresAt = isOutdated ? -Infinity : now + Math.min(this.#lifeMs(), forMs);
    this.#store.keep(key, {
      asked,
      value,
      expiresAt,
      failures: 0,
      retryAt: 0,
      askedAt: requestedAt,
    });
  }

  /**
   * The value to serve: `current`, a newer state of an environment unless that has failed to
   * authenticate, or the previous period's login until this cache's turn.
   */
  #choose({ key, waiters }: Reading, current: KeptValue): { value: KeptValue; forMs: number } {
    const now = this.#wallTime();
    const held = this.#store.find(key)?.value ?? current;
    const timed = ({ facts, validUntil }: KeptValue): TimedVersion => ({ ...facts, validUntil });
    const isKept = keepsEnvironment(held.stamp, current.stamp);
    const forMs = isKept ? Infinity : moveDelayMs(timed(held), timed(current), now, this.#turn);
    const isUrgent = waiters.some(
      ({ cause }) => cause === "auth_failure" || (cause === "requested" && !isKept),
    );
    if (forMs === 0 || isUrgent) return { value: current, forMs: recheckMs(current, now) };
    held.readAt = current.readAt;
    current[Symbol.dispose]();
    return { value: held, forMs };
  }

  #fail({ key, asked, waiters }: Reading, error: unknown): void {
    const code = codeOf(error);
    this.#emit({ kind: "failed", secretId: asked.secretId, code });
    const before = this.#store.find(key);
    if (error instanceof HoldfastError && !isOutage(code) && !isLoginUnavailable(code)) {
      this.#dropAffected(error, before);
      this.#keepRefusal(key, asked, error);
    } else if (before?.value !== undefined && this.#isUsable(before.value)) {
      const failures = before.failures + 1;
      const pauseMs = backoffMs(retryBackoff, failures, this.#random());
      const retryAt = this.#now() + Math.min(pauseMs, this.#settings.revalidateMs);
      this.#store.keep(key, { ...before, failures, retryAt });
      for (const { resolve, reject, cause } of waiters) {
        if (cause === "requested") reject(error);
        else resolve(this.#handOutStale(asked, before.value));
      }
      return;
    } else {
      this.#store.drop(key);
    }
    for (const { reject } of waiters) reject(error);
  }

  /** Drops values that the caller may no longer read, so that a later outage cannot serve them. */
  #dropAffected(error: HoldfastError, entry: Entry | undefined): void {
    if (isUnauthenticated(error)) this.clear();
    else if (entry?.value !== undefined && secretWide.has(error.code)) {
      this.#dropSecret(entry.value.facts.arn);
    }
  }

  #dropSecret(secretId: string): void {
    for (const [key] of this.#store.under(secretId)) this.#store.drop(key);
  }

  /** Only a recent failure counts as evidence that the region is still down. */
  #isInOutage({ failures, retryAt }: Entry, now: number): boolean {
    return failures > 0 && now <= retryAt + this.#settings.revalidateMs;
  }

  #keepRefusal(key: string, request: ValueRequest, error: HoldfastError): void {
    const now = this.#now();
    const refusal = { error, until: now + this.#settings.negativeTtlMs };
    this.#store.keep(key, {
      asked: request,
      expiresAt: -Infinity,
      refusal,
      failures: 0,
      retryAt: 0,
      askedAt: now,
    });
  }

  /** Returns a version other than `used`, which failed to authenticate, if there is one. */
  async #otherThan(used: CachedSecret, secretId: string): Promise<CachedSecret | undefined> {
    const request = { secretId };
    const key = keyOf(request);
    const kept = this.#store.find(key)?.value;
    // The cache already has another version, for example after another caller's refresh.
    if (kept !== undefined && kept.facts.versionId !== used.versionId) {
      return kept.handOut({ ageMs: this.#now() - kept.readAt, isStale: false });
    }
    if (this.#isClosed || !(this.#readings.has(key) || this.#authRefreshes.take(key))) {
      return undefined;
    }
    try {
      const fresh = await this.#readings.join(key, request, "auth_failure");
      if (fresh.versionId !== used.versionId) return fresh;
      fresh.dispose();
      return undefined;
    } catch (error) {
      // A `failed` event reports this error. The caller gets its own authentication failure.
      if (error instanceof HoldfastError) return undefined;
      throw error;
    }
  }

  #follow(): void {
    const source = this.#source;
    if (this.#isFollowing || source.watch === undefined || this.#settings.watch === "off") return;
    this.#isFollowing = true;
    const { entropy, wait } = this.#world;
    const parts = {
      watch: source.watch.bind(source),
      namePrefixes: this.#settings.watchPrefixes,
      entropy,
      wait,
      onChange: (change: SecretChange) => {
        this.#emit({ kind: "changed", name: change.name ?? "" });
        if (deletions.includes(change.kind ?? "")) {
          this.#dropSecret(change.arn ?? "");
          this.#dropSecret(definedFolder(change.name ?? "") ?? "");
        }
        this.#outdate(change, "at_once");
      },
      onUnauthenticated: () => {
        this.clear();
      },
      onGap: () => {
        this.#outdateAll();
      },
      onState: (state: "live" | "lost") => {
        this.#emit({ kind: "watch", state });
      },
    };
    void followChanges(parts, this.#closing.signal);
  }

  #outdate(change: SecretChange, when: "at_once" | "next_time"): void {
    this.#readings.outdate(({ secretId }) => mayMean(secretId, change));
    const { name = "", arn = "" } = change;
    this.#readings.noteChange(name);
    const found = new Map([
      ...this.#store.under(name),
      ...this.#store.under(arn),
      ...this.#store.dependingOn(name),
    ]);
    for (const [key, entry] of found) {
      this.#expire(key, entry);
      // Refresh eagerly only an entry that a caller requested within the last TTL.
      const isWanted = this.#now() - entry.askedAt < this.#settings.ttlMs;
      const hasValue = entry.value !== undefined;
      if (when === "at_once" && hasValue && isWanted) {
        this.#readings.begin(key, entry.asked, "changed");
      }
    }
  }

  #outdateAll(): void {
    this.#readings.outdate(() => true);
    for (const [key, entry] of this.#store.all()) this.#expire(key, entry);
  }

  #expire(key: string, entry: Entry): void {
    if (entry.value === undefined) this.#store.drop(key);
    else this.#store.keep(key, { ...entry, expiresAt: -Infinity, failures: 0 });
  }

  #handOutStale({ secretId }: ValueRequest, value: KeptValue): CachedSecret {
    const ageMs = this.#now() - value.readAt;
    this.#emit({ kind: "stale", secretId, ageMs });
    return value.handOut({ ageMs, isStale: true });
  }

  #isFresh({ value, expiresAt }: Entry, now: number): boolean {
    return value !== undefined && now < expiresAt && this.#isValid(value);
  }

  #isUsable(value: KeptValue): boolean {
    return this.#now() - value.readAt <= this.#settings.maxStaleMs && this.#isValid(value);
  }

  /** By the wall clock, because the monotonic one stops while the machine is suspended. */
  #isValid({ validUntil }: KeptValue): boolean {
    return this.#wallTime() < validUntil;
  }

  #lifeMs(): number {
    const { ttlMs, revalidateMs } = this.#settings;
    return Math.min(ttlMs, revalidateMs) * (1 - randomPart * this.#random());
  }

  #random(): number {
    return this.#world.entropy.below(1_000) / 1_000;
  }

  #wallTime(): number {
    return this.#world.clock.now();
  }

  #now(): number {
    return this.#world.clock.monotonicMs();
  }

  #emit(event: CacheEvent): void {
    this.#settings.onEvent?.(event);
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  #mustBeOpen(): void {
    if (this.#isClosed) throw closedError();
  }
}

function closedError(): TypeError {
  return new TypeError("The cache was disposed of: it has no secrets any more");
}

function keyOf({ secretId, versionId, versionStage }: ValueRequest): string {
  return JSON.stringify([secretId, versionId, versionStage]);
}

/** A secret ID may be a name, an ARN, or an ARN without its seven-character suffix. */
function mayMean(secretId: string, { name = "", arn = "" }: SecretChange): boolean {
  return secretId === name || arn.startsWith(secretId);
}

// The cache's reads: concurrent requests share one, it is repeated if the secret changes meanwhile,
// and refreshes after authentication failures are rate limited.
import type { Clock } from "../base/clock.ts";
import type { GetSecretValueResponse } from "../generated/public-contract.ts";
import type { ReadCause } from "./cache-settings.ts";
import type { ValueRequest } from "./cache-store.ts";
import { KeptValue, type CachedSecret } from "./cached-secret.ts";
import { environmentIn, sourcesWith } from "./environment-sources.ts";

/** A caller that waits for a read in flight. */
interface Waiter {
  readonly resolve: (secret: CachedSecret) => void;
  readonly reject: (error: unknown) => void;
  readonly cause: ReadCause;
}

/** A read in flight: one request, repeated if the secret changes meanwhile. */
export interface Reading {
  readonly key: string;
  readonly asked: ValueRequest;
  readonly cause: ReadCause;
  readonly waiters: Waiter[];
  /** The number of changes to the secret since the read began. */
  changes: number;
  /** The sources that changed during the request. Only its response says which of them matter. */
  readonly changedSources: Set<string>;
  /** Callers have stopped waiting for this read, and take the cached value. */
  isSlow?: true;
}

export interface FoundValue {
  readonly value: KeptValue;
  /** The secret changed during the last request, so the value may be out of date. */
  readonly isOutdated: boolean;
}

export interface ReadingDeps {
  readonly ask: (request: ValueRequest) => Promise<GetSecretValueResponse>;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Takes ownership of the value, and must settle the waiters. */
  readonly onValue: (reading: Reading, found: FoundValue) => void;
  /** Must settle the waiters. */
  readonly onFailure: (reading: Reading, error: unknown) => void;
}

/** The maximum number of requests for one read of a secret that keeps changing. */
const maxRequests = 3;
const maxChangedSources = 1_000;

export class Readings {
  readonly #parts: ReadingDeps;
  readonly #underWay = new Map<string, Reading>();
  #isClosed = false;

  constructor(parts: ReadingDeps) {
    this.#parts = parts;
  }

  has(key: string): boolean {
    return this.#underWay.has(key);
  }

  find(key: string): Reading | undefined {
    return this.#underWay.get(key);
  }

  /** Waits for the read in flight for `key`, and starts one if there is none. */
  join(key: string, request: ValueRequest, cause: ReadCause): Promise<CachedSecret> {
    return new Promise((resolve, reject) => {
      this.begin(key, request, cause).waiters.push({ resolve, reject, cause });
    });
  }

  begin(key: string, request: ValueRequest, cause: ReadCause): Reading {
    const underWay = this.#underWay.get(key);
    if (underWay !== undefined) return underWay;
    const reading: Reading = {
      key,
      asked: request,
      cause,
      waiters: [],
      changes: 0,
      changedSources: new Set(),
    };
    this.#underWay.set(key, reading);
    void this.#carryOut(reading);
    return reading;
  }

  /** Marks the matching reads in flight as possibly returning a value from before a change. */
  outdate(isMeant: (request: ValueRequest) => boolean): void {
    for (const reading of this.#underWay.values()) {
      if (isMeant(reading.asked)) reading.changes += 1;
    }
  }

  /** Records a changed secret for the reads in flight that may return an environment. */
  noteChange(name: string): void {
    for (const reading of this.#underWay.values()) {
      if (environmentIn(reading.asked.secretId) === undefined) continue;
      if (reading.changedSources.size >= maxChangedSources) reading.changes += 1;
      else for (const source of sourcesWith(name)) reading.changedSources.add(source);
    }
  }

  /** Rejects all waiters. Values that arrive later are wiped. */
  close(reason: Error): void {
    this.#isClosed = true;
    const readings = [...this.#underWay.values()];
    this.#underWay.clear();
    for (const { waiters } of readings) {
      for (const { reject } of waiters) reject(reason);
    }
  }

  async #carryOut(reading: Reading): Promise<void> {
    const { onValue, onFailure } = this.#parts;
    try {
      const found = await this.#newest(reading);
      this.#underWay.delete(reading.key);
      if (this.#isClosed) found.value[Symbol.dispose]();
      else onValue(reading, found);
    } catch (error) {
      this.#underWay.delete(reading.key);
      if (!this.#isClosed) onFailure(reading, error);
    }
  }

  async #newest(reading: Reading): Promise<FoundValue> {
    const { ask, clock } = this.#parts;
    for (let count = 1; ; count += 1) {
      const { changes, changedSources } = reading;
      changedSources.clear();
      const requestedAt = clock.monotonicMs();
      const value = new KeptValue(await ask(reading.asked), requestedAt);
      const isOutdated =
        reading.changes > changes || value.sources.some((each) => changedSources.has(each));
      if (!isOutdated || count === maxRequests || this.#isClosed) return { value, isOutdated };
      value[Symbol.dispose]();
    }
  }
}

export interface AuthRefreshBounds {
  /** The minimum interval between two refreshes of one secret, in milliseconds. */
  readonly everyMs: number;
  /** The maximum number of secrets refreshed within that interval. */
  readonly most: number;
}

export class AuthRefreshes {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #bounds: AuthRefreshBounds;
  /** The time of each recent refresh, oldest first. */
  readonly #times = new Map<string, number>();

  constructor(clock: Pick<Clock, "monotonicMs">, bounds: AuthRefreshBounds) {
    this.#clock = clock;
    this.#bounds = bounds;
  }

  /** Whether a refresh is allowed now. If so, counts it against the limits. */
  take(key: string): boolean {
    const { everyMs, most } = this.#bounds;
    const now = this.#clock.monotonicMs();
    for (const [other, at] of this.#times) {
      if (now - at < everyMs) break;
      this.#times.delete(other);
    }
    if (this.#times.has(key) || this.#times.size >= most) return false;
    this.#times.set(key, now);
    return true;
  }
}

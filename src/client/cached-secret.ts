// Cached secret values, and the copies that callers get. Both hold bytes, which unlike strings can
// be wiped. Neither reveals the value when it is logged or serialized.
import { inspect } from "node:util";
import { textOf, utf8 } from "../base/bytes.ts";
import type { GetSecretValueResponse } from "../generated/public-contract.ts";
import { stampOfValue, type Stamp } from "./environment-stamp.ts";
import { loginExpiry } from "./leased-login.ts";

/** The metadata of a version. */
export interface VersionAttributes {
  readonly arn: string;
  readonly name: string;
  readonly versionId: string;
  readonly versionStages: readonly string[];
  /** Milliseconds since the Unix epoch. */
  readonly createdDate: number | undefined;
}

/** A value in the cache. Its owner must dispose of it, which wipes it. */
export class KeptValue implements Disposable {
  readonly facts: VersionAttributes;
  /** When the last read that confirmed it began, in milliseconds on the monotonic clock. */
  readAt: number;
  /** When a leased login expires, in epoch milliseconds. Infinity for any other value. */
  readonly validUntil: number;
  /** Empty unless the value is an environment's: see environment-sources.ts. */
  readonly sources: readonly string[];
  readonly stamp: Stamp | undefined;
  readonly #kind: "text" | "binary";
  readonly #bytes: Uint8Array;

  /** Copies the value, and wipes the response's `secretBinary`. */
  constructor(response: GetSecretValueResponse, readAt: number) {
    const { arn = "", name = "", versionId = "", versionStages, createdDate } = response;
    this.facts = { arn, name, versionId, versionStages: [...versionStages], createdDate };
    this.readAt = readAt;
    this.validUntil = loginExpiry(response);
    this.sources = response.environment?.sources ?? [];
    this.stamp = stampOfValue(response);
    this.#kind = response.secretBinary === undefined ? "text" : "binary";
    this.#bytes = response.secretBinary?.slice() ?? utf8(response.secretString ?? "");
    response.secretBinary?.fill(0);
  }

  get sizeBytes(): number {
    return this.#bytes.length;
  }

  /** Returns an independent copy, which the caller owns. */
  handOut(freshness: Freshness): CachedSecret {
    return new CachedSecret(
      this.facts,
      { kind: this.#kind, bytes: this.#bytes.slice() },
      freshness,
    );
  }

  [Symbol.dispose](): void {
    this.#bytes.fill(0);
  }
}

export interface Freshness {
  /** Milliseconds since the server returned this value. */
  readonly ageMs: number;
  /** Whether the value has expired and could not be refreshed because no node responds. */
  readonly isStale: boolean;
}

interface OwnValue {
  readonly kind: "text" | "binary";
  readonly bytes: Uint8Array;
}

/**
 * The caller's own copy of a value. `using` or `dispose()` wipes it, after which reading it throws.
 * A string that was read from it cannot be wiped.
 */
export class CachedSecret implements VersionAttributes, Freshness, Disposable {
  readonly arn: string;
  readonly name: string;
  readonly versionId: string;
  readonly versionStages: readonly string[];
  readonly createdDate: number | undefined;
  readonly ageMs: number;
  readonly isStale: boolean;
  #value: OwnValue | undefined;

  constructor(facts: VersionAttributes, value: OwnValue, { ageMs, isStale }: Freshness) {
    this.arn = facts.arn;
    this.name = facts.name;
    this.versionId = facts.versionId;
    this.versionStages = facts.versionStages;
    this.createdDate = facts.createdDate;
    this.ageMs = ageMs;
    this.isStale = isStale;
    this.#value = value;
  }

  /** The value, if it was stored as a string. */
  get secretString(): string | undefined {
    const { kind, bytes } = this.#own();
    return kind === "text" ? textOf(bytes) : undefined;
  }

  /** The value, if it was stored as binary. Not a copy: `dispose()` wipes these bytes. */
  get secretBinary(): Uint8Array | undefined {
    const { kind, bytes } = this.#own();
    return kind === "binary" ? bytes : undefined;
  }

  dispose(): void {
    this.#value?.bytes.fill(0);
    this.#value = undefined;
  }

  [Symbol.dispose](): void {
    this.dispose();
  }

  toJSON(): object {
    const { name, versionId, ageMs, isStale } = this;
    return { name, versionId, ageMs, isStale, value: "[plaintext]" };
  }

  [inspect.custom](): object {
    return this.toJSON();
  }

  #own(): OwnValue {
    if (this.#value === undefined) {
      throw new TypeError(`The value of ${this.name} was wiped: its user is done with it`);
    }
    return this.#value;
  }
}

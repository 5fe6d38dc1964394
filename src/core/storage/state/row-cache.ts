// An LRU cache of state rows. A miss takes three times as long as a hit. Secrets and values have
// separate budgets, so that they cannot evict the policies and keys that every call needs.
import { LruCache } from "../../../base/lru-cache.ts";
import type { VersionId } from "../../secrets/secret.ts";
import { type KeyText, secretRowKey, valueRowKey, rowKindOf } from "../codecs/keys.ts";
import type { RowOfState } from "./stored-row.ts";
import { ownBytes } from "../../../base/bytes.ts";
import { packedSpan } from "../codecs/packed-versions.ts";
import { rowNumber, type StateDigest } from "../codecs/state-digest.ts";
import type { MemoryPlan } from "../../../base/memory-plan.ts";

// A cached row holds its bytes or its decoded record and, once computed, its contribution to the
// digest. All of these stay valid until the row changes.

/** Measured: decoded strings and maps take this many times their encoded size. */
const decodedGrowth = 7;

/** The record and digest contribution of a row that was just encoded. */
interface WrittenRow {
  readonly record: object;
  readonly number: StateDigest;
}

export class CachedRow {
  readonly isThere: boolean;
  /** Approximate memory use in bytes. */
  readonly weight: number;
  /** Not kept if the constructor was given the decoded record. */
  readonly #payload: Uint8Array | undefined;
  #number: StateDigest | undefined;
  #decoded: unknown;

  /** `payload` is `undefined` if there is no such row. */
  constructor(key: KeyText, payload: Uint8Array | undefined, written?: WrittenRow) {
    this.isThere = payload !== undefined;
    this.weight = 500 + key.length + (payload === undefined ? 0 : weightOf(key, payload));
    if (written === undefined) {
      this.#payload = payload && ownBytes(payload);
    } else {
      this.#number = written.number;
      this.#decoded = written.record;
    }
  }

  /** The row's contribution to the state digest. `key` must be this row's key. */
  number(key: KeyText): StateDigest {
    this.#number ??= this.#payload === undefined ? 0n : rowNumber(key, this.#payload);
    return this.#number;
  }

  /** The result is cached, so every call for a row must pass the same `decode`. */
  decoded<Row>(decode: (payload: Uint8Array) => Row): Row | undefined {
    if (this.#payload !== undefined) this.#decoded ??= decode(this.#payload);
    return this.#decoded as Row | undefined;
  }
}

/** Encrypted values and packed versions are not expanded by decoding. */
function weightOf(key: KeyText, payload: Uint8Array): number {
  const kind = rowKindOf(key);
  if (kind === "value") return payload.length;
  if (kind === "record") return 2 * payload.length;
  const span = kind === "secret" ? packedSpan(payload) : undefined;
  const packedBytes = span === undefined ? 0 : span.end - span.start;
  return packedBytes + decodedGrowth * (payload.length - packedBytes);
}

interface CachedValue {
  readonly versionId: VersionId;
  readonly row: CachedRow;
}

const byWeight = { weightOf: ({ weight }: CachedRow): number => weight };

export class RowCache {
  readonly #load: (key: KeyText) => Uint8Array | undefined;
  readonly #secrets: LruCache<string, CachedRow>;
  /** By secret name, only the version that was read last: nearly always the current one. */
  readonly #values: LruCache<string, CachedValue>;
  readonly #others: LruCache<KeyText, CachedRow>;

  /** `load` returns a row's bytes, or `undefined` if the row does not exist. */
  constructor(load: (key: KeyText) => Uint8Array | undefined, room: MemoryPlan["rowCacheBytes"]) {
    this.#load = load;
    this.#secrets = new LruCache(room.secrets, byWeight);
    this.#values = new LruCache(room.values, { weightOf: ({ row }) => row.weight });
    this.#others = new LruCache(room.others, byWeight);
  }

  /** With `once`, a miss does not fill the cache. */
  secret(name: string, use?: "once"): CachedRow {
    const known = this.#secrets.get(name);
    if (known !== undefined) return known;
    const row = this.#loaded(secretRowKey(name));
    if (use !== "once") this.#secrets.set(name, row);
    return row;
  }

  value(name: string, versionId: VersionId, use?: "once"): CachedRow {
    const known = this.#values.get(name);
    if (known?.versionId === versionId) return known.row;
    const row = this.#loaded(valueRowKey(name, versionId));
    if (use !== "once") this.#values.set(name, { versionId, row });
    return row;
  }

  other(key: KeyText): CachedRow {
    const known = this.#others.get(key);
    if (known !== undefined) return known;
    const row = this.#loaded(key);
    this.#others.set(key, row);
    return row;
  }

  /** The row that a change is about to replace. `key` is the change's row key. */
  before(change: RowOfState, key: KeyText): CachedRow {
    if (change.row === "secret") return this.secret(change.name, "once");
    if (change.row !== "value") return this.#others.get(key) ?? this.#loaded(key);
    // Most values are new, and a futile lookup for each would slow down applying entries.
    if (change.isNew === true) return new CachedRow(key, undefined);
    return this.value(change.name, change.versionId, "once");
  }

  /** Updates the cache after a change. Without `written`, the next read loads the row again. */
  after(change: RowOfState, key: KeyText, written: CachedRow | undefined): void {
    if (change.row === "value") {
      this.#values.delete(change.name);
      return;
    }
    const rows = change.row === "secret" ? this.#secrets : this.#others;
    const place = change.row === "secret" ? change.name : key;
    // A record that was written without being read first will not be read soon either.
    const isCold = change.row === "record" && rows.get(place) === undefined;
    if (written === undefined || isCold) rows.delete(place);
    else rows.set(place, written);
  }

  #loaded(key: KeyText): CachedRow {
    return new CachedRow(key, this.#load(key));
  }
}

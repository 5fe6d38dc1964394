// The state rows that were read or written last. A read that finds nothing here takes three times
// as long. Secrets and values have room of their own: no number of them pushes out the policies and
// keys that every call needs.
import { LruCache } from "../../base/lru-cache.ts";
import type { VersionId } from "../../secrets/secret.ts";
import { type KeyText, secretRowKey, valueRowKey, rowKindOf } from "../codecs/keys.ts";
import type { RowOfState } from "./stored-row.ts";
import { ownBytes } from "../../base/bytes.ts";
import { packedSpan } from "../codecs/packed-versions.ts";
import { rowNumber, type StateDigest } from "../codecs/state-digest.ts";
import type { MemoryPlan } from "../../base/memory-plan.ts";

// A state row as it was last read or written: its bytes or what they say, and once somebody asked,
// what it counts in the digest. None of it changes until the row does.

/** As measured: texts and maps take so much more than their bytes. */
const decodedGrowth = 7;

/** What is known of a row that was encoded just now. */
interface WrittenRow {
  readonly record: object;
  readonly number: StateDigest;
}

export class RememberedRow {
  readonly isThere: boolean;
  /** About what it takes of the memory, in bytes. */
  readonly weight: number;
  /** Not kept of a row whose record is known from the start. */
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

  /** What it is in the digest of the state. `key` is the row's own, each time. */
  number(key: KeyText): StateDigest {
    this.#number ??= this.#payload === undefined ? 0n : rowNumber(key, this.#payload);
    return this.#number;
  }

  /** Each key has one kind of row, so `decode` is the same each time. */
  decoded<Row>(decode: (payload: Uint8Array) => Row): Row | undefined {
    if (this.#payload !== undefined) this.#decoded ??= decode(this.#payload);
    return this.#decoded as Row | undefined;
  }
}

/** Sealed values and packed versions stay the bytes that they are. */
function weightOf(key: KeyText, payload: Uint8Array): number {
  const kind = rowKindOf(key);
  if (kind === "value") return payload.length;
  if (kind === "record") return 2 * payload.length;
  const span = kind === "secret" ? packedSpan(payload) : undefined;
  const packedBytes = span === undefined ? 0 : span.end - span.start;
  return packedBytes + decodedGrowth * (payload.length - packedBytes);
}

interface RememberedValue {
  readonly versionId: VersionId;
  readonly row: RememberedRow;
}

const byWeight = { weightOf: ({ weight }: RememberedRow): number => weight };

export class RememberedRows {
  readonly #load: (key: KeyText) => Uint8Array | undefined;
  readonly #secrets: LruCache<string, RememberedRow>;
  /** By the name of the secret, the version that was read last: nearly always the current one. */
  readonly #values: LruCache<string, RememberedValue>;
  readonly #others: LruCache<KeyText, RememberedRow>;

  /** `load` gives the bytes of a row, or nothing when there is none. */
  constructor(load: (key: KeyText) => Uint8Array | undefined, room: MemoryPlan["rowCacheBytes"]) {
    this.#load = load;
    this.#secrets = new LruCache(room.secrets, byWeight);
    this.#values = new LruCache(room.values, { weightOf: ({ row }) => row.weight });
    this.#others = new LruCache(room.others, byWeight);
  }

  /** `once`: what is not remembered yet will not be. */
  secret(name: string, use?: "once"): RememberedRow {
    const known = this.#secrets.get(name);
    if (known !== undefined) return known;
    const row = this.#loaded(secretRowKey(name));
    if (use !== "once") this.#secrets.set(name, row);
    return row;
  }

  value(name: string, versionId: VersionId, use?: "once"): RememberedRow {
    const known = this.#values.get(name);
    if (known?.versionId === versionId) return known.row;
    const row = this.#loaded(valueRowKey(name, versionId));
    if (use !== "once") this.#values.set(name, { versionId, row });
    return row;
  }

  other(key: KeyText): RememberedRow {
    const known = this.#others.get(key);
    if (known !== undefined) return known;
    const row = this.#loaded(key);
    this.#others.set(key, row);
    return row;
  }

  /** The row that a change is about to replace. `key` is that of the change. */
  before(change: RowOfState, key: KeyText): RememberedRow {
    if (change.row === "secret") return this.secret(change.name, "once");
    if (change.row !== "value") return this.#others.get(key) ?? this.#loaded(key);
    // Most values are new: to look for each in vain would hold up all that is applied.
    if (change.isNew === true) return new RememberedRow(key, undefined);
    return this.value(change.name, change.versionId, "once");
  }

  /** The change is made. Without `written`, its row is read when somebody next asks for it. */
  after(change: RowOfState, key: KeyText, written: RememberedRow | undefined): void {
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

  #loaded(key: KeyText): RememberedRow {
    return new RememberedRow(key, this.#load(key));
  }
}

// The state rows that were read or written last. A read that finds nothing here takes three times
// as long. Secrets and values have room of their own: no number of them pushes out the policies and
// keys that every call needs.
import { LruCache } from "../../base/lru-cache.ts";
import type { VersionId } from "../../secrets/secret.ts";
import { secretRowKey, valueRowKey } from "../keys.ts";
import { keyText } from "../leveldb/pending-batch.ts";
import { RememberedRow } from "./remembered-row.ts";
import type { RowOfState } from "./stored-row.ts";

const mebibyte = 1024 * 1024;

/** Half of it holds 10,000 secrets with a few versions, and a value of 1 KiB for each. */
const room = { secrets: 112 * mebibyte, values: 48 * mebibyte, others: 32 * mebibyte };

interface RememberedValue {
  readonly versionId: VersionId;
  readonly row: RememberedRow;
}

const byWeight = { weightOf: ({ weight }: RememberedRow): number => weight };

export class RememberedRows {
  readonly #load: (key: Uint8Array) => Uint8Array | undefined;
  readonly #secrets = new LruCache<string, RememberedRow>(room.secrets, byWeight);
  /** By the name of the secret, the version that was read last: nearly always the current one. */
  readonly #values = new LruCache<string, RememberedValue>(room.values, {
    weightOf: ({ row }) => row.weight,
  });
  /** By the text of their keys. */
  readonly #others = new LruCache<string, RememberedRow>(room.others, byWeight);

  /** `load` gives the bytes of a row, or nothing when there is none. */
  constructor(load: (key: Uint8Array) => Uint8Array | undefined) {
    this.#load = load;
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

  /** `place`: as `rowKeyText` writes it. */
  other(place: string): RememberedRow {
    const known = this.#others.get(place);
    if (known !== undefined) return known;
    const row = this.#loaded(Buffer.from(place, "latin1"));
    this.#others.set(place, row);
    return row;
  }

  /** The row that a change is about to replace. `key` is that of the change. */
  before(change: RowOfState, key: Uint8Array): RememberedRow {
    if (change.row === "secret") return this.secret(change.name, "once");
    if (change.row !== "value") return this.#others.get(keyText(key)) ?? this.#loaded(key);
    // Most values are new: to look for each in vain would hold up all that is applied.
    if (change.isNew === true) return new RememberedRow(key, undefined);
    return this.value(change.name, change.versionId, "once");
  }

  /** The change is made. Without `written`, its row is read when somebody next asks for it. */
  after(change: RowOfState, key: Uint8Array, written: RememberedRow | undefined): void {
    if (change.row === "value") {
      this.#values.delete(change.name);
      return;
    }
    const rows = change.row === "secret" ? this.#secrets : this.#others;
    const place = change.row === "secret" ? change.name : keyText(key);
    if (written === undefined) rows.delete(place);
    else rows.set(place, written);
  }

  #loaded(key: Uint8Array): RememberedRow {
    return new RememberedRow(key, this.#load(key));
  }
}

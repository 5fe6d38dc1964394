// A state row as it was last read or written: its bytes or what they say, and once somebody asked,
// what it counts in the digest. None of it changes until the row does.
import { ownBytes } from "../../base/bytes.ts";
import type { KeyText } from "../codecs/key-text.ts";
import { packedSpan } from "../codecs/packed-versions.ts";
import { rowKindOf } from "../keys.ts";
import { rowNumber, type StateDigest } from "./state-digest.ts";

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
  const span = kind === "secret" ? packedSpan(payload) : undefined;
  const packedBytes = span === undefined ? 0 : span.end - span.start;
  return packedBytes + decodedGrowth * (payload.length - packedBytes);
}

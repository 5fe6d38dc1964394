// The values that a scan looks for, and the secrets that hold each. They exist only in memory.
import { sensitivityOf, type Sensitivity } from "../../../contract/sensitive.ts";
import { partsOf } from "../../../contract/value-parts.ts";
import type { Value } from "../../../contract/secret-value.ts";
import { isCommon } from "./common-values.ts";

/** One character for each byte. Unlike an array, it can be the key of a map. */
export type ByteString = string;

export interface Origin {
  readonly secret: string;
  readonly label: string;
  /** The innermost JSON key. Absent for the whole value. */
  readonly field?: string | undefined;
}

/** The search ignores blanks, and needs this many other bytes. */
export const minBytes = 6;
export const maxValues = 100_000;
export const maxValueMiB = 32;

export class KnownValues {
  readonly origins = new Map<ByteString, Origin[]>();
  /** Those of `origins` that must not leak. The others are common words, and only show a reuse. */
  readonly wanted = new Set<ByteString>();
  /** How many values and fields were left out as settings. */
  plainCount = 0;
  readonly #ignoredFields: readonly string[];
  readonly #includesPlain: boolean;
  #count = 0;
  #bytes = 0;

  constructor(ignoredFields: readonly string[] = [], includesPlain = false) {
    this.#ignoredFields = ignoredFields;
    this.#includesPlain = includesPlain;
  }

  get isFull(): boolean {
    return this.#count >= maxValues || this.#bytes >= maxValueMiB * 2 ** 20;
  }

  add(
    origin: Origin,
    { secretString, secretBinary }: Value,
    sensitivity: Sensitivity = sensitivityOf(),
  ): void {
    const whole = byteString(secretBinary ?? secretString ?? "");
    const text = secretString ?? textOf(whole);
    for (const { value: part, field, kind } of partsOf(text, undefined, sensitivity)) {
      // A final newline is an accident of how the value was stored.
      const value = (part === text ? whole : byteString(part)).replace(/\r?\n$/, "");
      const isWanted = !isCommon(part, { secret: origin.secret, field, text });
      const isIgnored = field !== undefined && this.#ignoredFields.includes(field);
      if (part !== text && (isIgnored || !isWanted || !isSearchable(value))) continue;
      if (!this.#includesPlain && kind !== "sensitive") {
        this.plainCount += 1;
        continue;
      }
      this.#put(value, field === undefined ? origin : { ...origin, field });
      if (isWanted && (kind === "sensitive" || isSearchable(value))) this.wanted.add(value);
    }
  }

  get searched(): ByteString[] {
    return [...this.wanted].filter(isSearchable);
  }

  /** The origins of each value that more than one secret holds. */
  reused(): Origin[][] {
    return [...this.origins.values()].filter((group) =>
      group.some(({ secret }) => secret !== group[0]?.secret),
    );
  }

  #put(key: ByteString, origin: Origin): void {
    const origins = this.origins.get(key);
    const isNew = ({ secret, label, field }: Origin): boolean =>
      secret !== origin.secret || label !== origin.label || field !== origin.field;
    if (origins === undefined) this.origins.set(key, [origin]);
    else if (isNew(origins.at(-1) ?? origin)) origins.push(origin);
    this.#count += 1;
    this.#bytes += key.length;
  }
}

export function isSearchable(value: ByteString): boolean {
  return withoutBlanks(value).length >= minBytes;
}

/** Blanks are the space and the control characters below it. */
export function withoutBlanks(value: ByteString): ByteString {
  return value.replace(/[^!-\xff]+/g, "");
}

/** What encoders double, add as a quote, or put before a character. Decoded text is without it. */
export const quoting = /[^!-\xff]|["$%'\\^`]/g;

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Of a string: its UTF-8. */
export function byteString(value: string | Uint8Array): ByteString {
  const bytes = typeof value === "string" ? encoder.encode(value) : value;
  return String.fromCharCode.apply(undefined, bytes as unknown as number[]);
}

export function bytesOf(value: ByteString): Uint8Array {
  return Uint8Array.from(value, (byte) => byte.charCodeAt(0));
}

export function textOf(value: ByteString): string {
  return decoder.decode(bytesOf(value));
}

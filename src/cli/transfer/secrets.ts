// The types and helpers shared by both ends of a transfer to or from a file or another store.
import { isDeepStrictEqual } from "node:util";
import type { Entry } from "../../base/import-plan.ts";
import { isJson } from "../../base/json-object.ts";
import { CommandError } from "../core/errors.ts";
import { jsonTokens } from "../../base/json-tokens.ts";

export type Value = string | Buffer;

export interface Version {
  /** Absent where the source has no versions. */
  readonly id?: string | undefined;
  readonly value: Value;
  readonly labels: readonly string[];
  readonly createdAt?: number | undefined;
}

export interface Secret {
  readonly name: string;
  /** Oldest first. */
  readonly versions: readonly Version[];
  readonly description?: string | undefined;
  readonly type?: string | undefined;
  readonly tags?: Readonly<Record<string, string>> | undefined;
  readonly policy?: string | undefined;
  readonly arn?: string | undefined;
  readonly createdAt?: number | undefined;
  readonly changedAt?: number | undefined;
}

/** What a destination has under a secret's name. */
export type Comparison =
  | { readonly state: "absent" }
  | { readonly state: "invalid"; readonly reason: string; readonly isDenied?: boolean }
  | {
      readonly state: "present";
      /** The parts that differ, such as `value` and `tags`. */
      readonly differences: readonly string[];
      /** Its current version, which a write must still find there. */
      readonly version?: string | undefined;
      /** Whether it is rotated, and its value differs. */
      readonly isRotated?: boolean | undefined;
      /** An interrupted run wrote only a part of it. */
      readonly isPartial?: boolean;
      /** Its current value, and when that was written. A plan does not keep the value. */
      readonly value?: Value | undefined;
      readonly writtenAt?: number | undefined;
      /** The value of its tag `holdfast:plain`. */
      readonly mark?: string | undefined;
    };

export interface Write {
  readonly secret: Secret;
  readonly found: Comparison;
}

export interface Fitted {
  readonly secret: Secret;
  readonly notes: readonly string[];
}

export interface Destination {
  /** Leaves out, and names, the metadata that it cannot hold. */
  fit(secret: Secret): Promise<Fitted>;
  compare(secret: Secret): Promise<Comparison>;
  /** Notes and rejections that only the destination can know. Writes nothing. */
  check?(writes: readonly Write[]): Promise<readonly Entry[]>;
  write(writes: readonly Write[], onProgress: (done: number) => void): Promise<void>;
}

export class TransferError extends CommandError {
  override readonly name = "TransferError";
  readonly hint: string;

  constructor(message: string, hint: string) {
    super(message);
    this.hint = hint;
  }
}

export const currentLabel = "AWSCURRENT";
/** The default of the quota `versionsPerSecret`. */
export const maxVersions = 100;
const limits = { entries: 200_000, bytes: 256 * 1024 * 1024 };

/** All that was read from a source. It stays in memory, so no temporary file holds a value. */
export class Contents {
  readonly secrets: Secret[] = [];
  readonly entries: Entry[] = [];
  #bytes = 0;

  add(secret: Secret): void {
    this.secrets.push(secret);
    for (const { value } of secret.versions) this.#bytes += Buffer.byteLength(value);
    requireWithinLimits(this.secrets.length, this.#bytes);
  }

  get bytes(): number {
    return this.#bytes;
  }

  report(action: Entry["action"], name: string, detail: string): void {
    this.entries.push({ action, name, detail });
  }
}

export function requireWithinLimits(entries: number, bytes = 0): void {
  if (entries <= limits.entries && bytes <= limits.bytes) return;
  throw new TransferError(
    `The source has over ${limits.entries} secrets or ${limits.bytes / 2 ** 20} MiB of values`,
    "Transfer one path or prefix at a time.",
  );
}

export function secretOf(name: string, value: Value, tags?: Secret["tags"]): Secret {
  return { name, versions: [{ value, labels: [currentLabel] }], tags };
}

export function currentOf({ versions }: Secret): Version | undefined {
  return versions.find(({ labels }) => labels.includes(currentLabel));
}

/** Of a response of GetSecretValue. */
export function valueFrom(text: string | undefined, bytes: Uint8Array | undefined): Value {
  return text ?? Buffer.from(bytes ?? []);
}

/** For a store of fields, which keeps neither the spacing of a JSON object nor its keys' order. */
export function hasSameFields(one: Value | undefined, other: Value | undefined): boolean {
  if (isDeepStrictEqual(one, other)) return true;
  if (typeof one !== "string" || typeof other !== "string") return false;
  return (
    isJson(one) && isJson(other) && isDeepStrictEqual(parseLosslessly(one), parseLosslessly(other))
  );
}

/** Parses numbers as marked strings, so that none is rounded. */
function parseLosslessly(json: string): unknown {
  const tokens = Array.from(jsonTokens(json), ({ mark, start, end }) =>
    /[-\d]/.test(mark) ? `"#${json.slice(start, end)}"` : json.slice(start, end),
  );
  return JSON.parse(tokens.join(""));
}

/** Without the tags that `fits` rejects, and without those beyond `max`. */
export function withFittingTags(
  secret: Secret,
  max: number,
  fits: (key: string, value: string) => boolean,
): Fitted {
  const all = Object.entries(secret.tags ?? {});
  const kept = all.filter(([key, value]) => fits(key, value)).slice(0, max);
  const left = all.filter((tag) => !kept.includes(tag)).map(([key]) => key);
  if (left.length === 0) return { secret, notes: [] };
  return {
    secret: { ...secret, tags: kept.length === 0 ? undefined : Object.fromEntries(kept) },
    notes: [`these tags cannot be written there, and are left out: ${left.join(", ")}`],
  };
}

/** Tags that only the destination has are no difference. */
export function hasTags(found: Secret["tags"], wanted: Secret["tags"]): boolean {
  return Object.entries(wanted ?? {}).every(([key, value]) => found?.[key] === value);
}

/** The names of the checks that fail. */
export function failing(checks: Readonly<Record<string, boolean>>): string[] {
  return Object.keys(checks).filter((name) => checks[name] === false);
}

export function changedSincePlan(name: string): TransferError {
  return new TransferError(`${name} has changed since the plan was made`, "Run the command again.");
}

// Reads the values for a scan with the caller's permissions, and records what it could not read.
import { markFor } from "../../../contract/value-marks.ts";
import { markIn, sensitivityOf } from "../../../contract/sensitive.ts";
import { describeIfAllowed, isLeased, leasedReason } from "../../../contract/skip-leased.ts";
import {
  isSearchable,
  maxValueMiB,
  maxValues,
  minBytes,
  type KnownValues,
  type Origin,
} from "./values.ts";
import { absoluteId, folderOf, type Reference } from "../../../contract/references.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { checkAll } from "../../../contract/permissions.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

export interface LoadDeps {
  readonly client: ApiClient;
  readonly concurrency: number;
  /** The code of an error that concerns one request. Rethrows any other, such as an outage. */
  readonly codeOf: (error: unknown) => string;
  readonly onProgress: (secrets: number) => void;
  /** If given, the versions to which the values refer are read too. */
  readonly referencesIn?: ((value: string) => readonly Reference[]) | undefined;
}

interface Source extends Origin {
  /** Then the label only names the version in reports. */
  readonly versionId?: string | undefined;
  readonly isReferenced?: true;
}

/** Something that was not checked. Only `skipped` is outside what a scan promises to check. */
export interface Gap {
  readonly kind: "denied" | "failed" | "skipped";
  readonly name: string;
  readonly reason: string;
  /** There was nothing that a scan can find, so a commit hook lets the commit pass. */
  readonly isEmpty?: true;
}

export interface Coverage {
  /** How many secrets were read. */
  readonly secrets: number;
  readonly gaps: readonly Gap[];
}

/** A filter would read a leading "!" as a negation. */
export const prefixForm = /^(?!!)[\w/+=.@!-]{0,512}$/;
const labels = ["AWSCURRENT", "AWSPREVIOUS", "AWSPENDING"];
const tooShort = `shorter than ${minBytes} bytes`;
const maxReferenced = 10_000;
/** A reference that gives a program no value leaves nothing to look for. */
const unresolved = ["secret_not_found", "secret_deleted", "version_not_found"];

export class ValueLoader {
  readonly #deps: LoadDeps;
  readonly #values: KnownValues;
  readonly #requested = new Set<string>();
  readonly #read = new Set<string>();
  readonly #referenced = new Map<string, Source>();
  readonly #gaps: Gap[] = [];
  /** By requested ID. The tags of a secret that the caller may not describe are unknown. */
  readonly #marks = new Map<string, string | undefined>();

  constructor(values: KnownValues, deps: LoadDeps) {
    this.#values = values;
    this.#deps = deps;
  }

  async load(prefixes: readonly string[], names: readonly string[] = []): Promise<Coverage> {
    for (const secret of names) await this.#readNamed(secret);
    for (const prefix of prefixes) {
      await this.#readPrefix(prefix).catch((error: unknown) => {
        if (this.#deps.codeOf(error) !== "access_denied") throw error;
        this.#gap("failed", `${prefix}*`, "you may not list secrets");
      });
    }
    await this.#readReferenced();
    this.#noteUnsearched();
    if (this.#values.isFull) {
      const limit = `${maxValues} values or ${maxValueMiB} MiB`;
      this.#gap("failed", "further secrets", `a scan holds ${limit}; use a longer prefix`);
    }
    if (this.#read.size === 0) this.#empty("all values", "no secret was read");
    return { secrets: this.#read.size, gaps: this.#gaps };
  }

  /** A previous value cannot be replaced any more, so its gap could never be closed. */
  #noteUnsearched(): void {
    for (const [value, origins] of this.#values.origins) {
      const isWanted = this.#values.wanted.has(value);
      for (const origin of isWanted && isSearchable(value) ? [] : origins) {
        if (!isWanted) this.#gap("skipped", nameOf(origin), "a common word or number");
        else if (origin.label === "AWSPREVIOUS") this.#gap("skipped", nameOf(origin), tooShort);
        else this.#empty(nameOf(origin), `${tooShort}; replace it, or mark it as a setting`);
      }
    }
  }

  /** The loop also visits the references that its own reads add. */
  async #readReferenced(): Promise<void> {
    for (const [name, source] of this.#referenced) {
      if (this.#requested.has(name)) continue;
      const permitted = await this.#permitted([source]);
      if (permitted.length > 0) await this.#readNamed(source.secret, permitted);
    }
    if (this.#referenced.size >= maxReferenced) {
      this.#gap("failed", "further references", `a scan follows ${maxReferenced}`);
    }
  }

  #noteReferences(holder: string, value = ""): void {
    for (const { secretId, versionId, versionStage } of this.#deps.referencesIn?.(value) ?? []) {
      const secret = absoluteId(secretId, folderOf(holder));
      const label = versionId ?? versionStage ?? "AWSCURRENT";
      const source = { secret, label, versionId, isReferenced: true } as const;
      if (this.#referenced.size < maxReferenced) this.#referenced.set(nameOf(source), source);
    }
  }

  async #readNamed(secret: string, sources?: readonly Source[]): Promise<void> {
    const described = await describeIfAllowed(this.#deps.client, secret).catch((error: unknown) => {
      // The read reports an error that concerns this secret.
      this.#deps.codeOf(error);
      return undefined;
    });
    this.#marks.set(secret, markIn(described?.tags));
    if (isLeased(described)) this.#gap("skipped", secret, leasedReason);
    else await this.#readAll(sources ?? labels.map((label) => ({ secret, label })));
  }

  async #readPrefix(prefix: string): Promise<void> {
    const { client } = this.#deps;
    const filters = prefix === "" ? undefined : [{ key: "name", values: [prefix] }];
    const request = { filters, includePlannedDeletion: true, maxResults: 100, sortBy: "name" };
    let count = 0;
    for await (const page of pagesOf((nextToken) =>
      client.listSecrets({ ...request, nextToken }),
    )) {
      const listed = page.secretList.filter(({ name = "" }) => name.startsWith(prefix));
      const origins = listed.flatMap(
        ({ name: secret = "", deletedDate, owningService, secretVersionsToStages, tags }) => {
          if (deletedDate !== undefined) {
            this.#gap("skipped", secret, "scheduled for deletion");
            return [];
          }
          if (isLeased({ owningService })) {
            this.#gap("skipped", secret, leasedReason);
            return [];
          }
          this.#marks.set(secret, markIn(tags));
          const present = Object.values(secretVersionsToStages).flat();
          return labels
            .filter((label) => present.includes(label))
            .map((label) => ({ secret, label }));
        },
      );
      await this.#readAll(await this.#permitted(origins));
      count += listed.length;
      if (this.#values.isFull) break;
    }
    const { isPartial } = await client.listFolder({ prefix, maxResults: 0 });
    if (isPartial === true) {
      this.#gap("denied", `${prefix}*`, "you may not see all of these secrets");
    } else if (count === 0) this.#empty(`${prefix}*`, "no secret has this prefix");
  }

  /** Checks first, because a denied read is audited and could raise an alarm. */
  async #permitted(origins: readonly Source[]): Promise<Source[]> {
    const checks = origins.map((origin) => ({
      action: "holdfast:GetSecretValue",
      resource: origin.secret,
      request: JSON.stringify(versionOf(origin)),
    }));
    const allowed = await checkAll(this.#deps.client, checks);
    for (const origin of origins.filter((_, at) => allowed[at] === false)) this.#deny(origin);
    return origins.filter((_, at) => allowed[at] !== false);
  }

  async #readAll(origins: readonly Source[]): Promise<void> {
    const { concurrency, onProgress } = this.#deps;
    for (let at = 0; at < origins.length && !this.#values.isFull; at += concurrency) {
      await Promise.all(origins.slice(at, at + concurrency).map((each) => this.#readOne(each)));
      onProgress(this.#read.size);
    }
  }

  async #readOne(origin: Source): Promise<void> {
    if (this.#requested.has(nameOf(origin))) return;
    this.#requested.add(nameOf(origin));
    const { secret: secretId, label } = origin;
    try {
      const value = await this.#deps.client.getSecretValue({ secretId, ...versionOf(origin) });
      const { name: secret = secretId } = value;
      const stored = { name: secret, mark: this.#marks.get(secretId), value: value.secretString };
      this.#values.add({ secret, label }, value, sensitivityOf(markFor(stored)));
      this.#read.add(secret);
      if (label === "AWSPREVIOUS") {
        this.#gap("skipped", secret, "any value before the previous one");
      }
      this.#noteReferences(secret, value.secretString);
    } catch (error) {
      const code = this.#deps.codeOf(error);
      if (origin.isReferenced && unresolved.includes(code)) return;
      if (code === "access_denied") this.#deny(origin);
      else if (code !== "label_not_found") this.#gap("failed", nameOf(origin), code);
    }
  }

  #deny(origin: Origin): void {
    this.#gap("denied", nameOf(origin), "you may not read the value");
  }

  #empty(name: string, reason: string): void {
    this.#gaps.push({ kind: "failed", name, reason, isEmpty: true });
  }

  #gap(kind: Gap["kind"], name: string, reason: string): void {
    this.#gaps.push({ kind, name, reason });
  }
}

function versionOf({ label, versionId }: Source): { versionStage: string } | { versionId: string } {
  return versionId === undefined ? { versionStage: label } : { versionId };
}

export function nameOf({ secret = "", label = "", field }: Partial<Origin>): string {
  return `${secret} ${label}${field === undefined ? "" : ` field ${field}`}`;
}

/** A sentence for each reason of the given kinds, with the first few names. */
export function describeGaps(all: readonly Gap[], kinds: readonly Gap["kind"][]): string[] {
  const gaps = all.filter(({ kind }) => kinds.includes(kind));
  return Array.from(new Set(gaps.map(({ reason }) => reason)), (reason) => {
    const names = gaps.filter((gap) => gap.reason === reason).map(({ name }) => name);
    const more = names.length > 5 ? ` and ${names.length - 5} more` : "";
    return `Not checked (${reason}): ${names.slice(0, 5).join(", ")}${more}`;
  });
}

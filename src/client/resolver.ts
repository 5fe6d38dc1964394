// Resolves references with the caller's own permissions, and renders templates. A resolver reads
// each version once, so a user name and a password from one secret always belong together.
import { isUtf8 } from "node:buffer";
import { wellFormed } from "../base/bytes.ts";
import { jsonFields, plainValue, withField } from "../base/json-object.ts";
import {
  markFor,
  wrappedValue,
  type Content,
  type Naming,
} from "../contract/environment/variables.ts";
import { sensitivityOf } from "../contract/sensitive.ts";
import { partsOf } from "../contract/value-parts.ts";
import type { GetSecretValueResponse } from "../generated/public-contract.ts";
import { HoldfastError } from "./call-errors.ts";
import { lastLoginNotice, loginExpiry } from "./leased-login.ts";
import {
  folderOf,
  inFolder,
  maxDepth,
  nameOf,
  parseTemplate,
  ResolveError,
  textFilters,
  type Reference,
  type Template,
} from "../contract/references.ts";
import type { SecretSource } from "./secret-cache.ts";
import { valueInJson } from "../base/json-value.ts";

/** See docs/reference/limits.md. `bytes` counts every substitution, so it bounds the work. */
const limits = { depth: maxDepth, secrets: 1_000, bytes: 16 * 1024 * 1024 };

const jsonString = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

/** The references that led to a value, outermost first. */
type Chain = readonly string[];

/** Its methods reject with a `ResolveError`, or with the `HoldfastError` of a failed read. */
export class Resolver {
  /** The sensitive parts of all that references have resolved to, for masking. */
  readonly revealed = new Set<string>();
  /** The IDs that were requested and the names that they belong to. */
  readonly secretIds = new Set<string>();
  /** For each leased login that was read, a sentence that says when it expires. */
  readonly expiryNotices = new Set<string>();
  readonly #source: SecretSource;
  readonly #reads = new Map<string, Promise<GetSecretValueResponse>>();
  readonly #fields = new Map<GetSecretValueResponse, ReadonlyMap<string, string> | undefined>();
  readonly #values = new Map<string, Buffer>();
  readonly #overrides = new Map<string, Template>();
  readonly #naming: Naming;
  #bytes = 0;

  /** In an environment, a secret that wraps one variable stands for that variable's value. */
  constructor(source: SecretSource, naming: Naming = "keys") {
    this.#source = source;
    this.#naming = naming;
  }

  render(template: Template): Promise<Buffer> {
    return this.#render(template, []);
  }

  /** If `source` is one plain reference, other values that contain it get `value` in its place. */
  override([source, ...rest]: Template, value: Template): void {
    if (typeof source !== "object" || rest.length > 0 || source.filter !== undefined) return;
    this.#overrides.set(nameOf(source), value);
  }

  /** Starts the reads concurrently. A failure is reported when its value is needed. */
  prefetch(template: Template): void {
    for (const part of template) {
      if (typeof part === "string" || this.#overrides.has(nameOf(part))) continue;
      this.read(part).catch(() => undefined);
    }
  }

  /** The version as it is stored. */
  read({ secretId, versionId, versionStage }: Reference): Promise<GetSecretValueResponse> {
    const key = nameOf({ secretId, versionId, versionStage });
    const known = this.#reads.get(key);
    if (known !== undefined) return known;
    if (this.#reads.size >= limits.secrets) {
      return Promise.reject(new ResolveError(`Cannot read more than ${limits.secrets} secrets`));
    }
    this.secretIds.add(secretId);
    const read = this.#source.getSecretValue({ secretId, versionId, versionStage });
    this.#reads.set(key, read);
    return read;
  }

  /** The version's name and its value as it is stored. */
  async content(reference: Reference): Promise<{ name: string; value: Content }> {
    const stored = await this.#stored(reference, [nameOf(reference)]);
    const bytes = bytesOf(stored);
    return { name: stored.name ?? "", value: isUtf8(bytes) ? bytes.toString() : bytes };
  }

  async #render(template: Template, chain: Chain): Promise<Buffer> {
    this.prefetch(template);
    const parts: Buffer[] = [];
    for (const part of template) {
      const isAlone = template.length === 1 && chain.length === 0;
      const bytes =
        typeof part === "string"
          ? Buffer.from(part)
          : this.#filtered(
              part,
              await this.#insert(part, chain, isAlone ? "stored" : "own"),
              chain,
            );
      this.#bytes += bytes.length;
      if (this.#bytes > limits.bytes) {
        throw new ResolveError(`The references expand to more than ${limits.bytes} bytes`);
      }
      parts.push(bytes);
    }
    return Buffer.concat(parts);
  }

  /** `own`: an override applies, except inside itself. */
  async #insert(reference: Reference, outer: Chain, which: "own" | "stored"): Promise<Buffer> {
    const name = nameOf(reference);
    const [override, step] = [this.#overrides.get(name), `the override of ${name}`];
    if (override !== undefined && which === "own" && !outer.includes(step)) {
      return await this.#render(override, [...outer, step]);
    }
    const chain = [...outer, name];
    if (outer.includes(name)) throw failure(chain, "the references form a cycle");
    if (outer.length > limits.depth) {
      throw failure(chain, `references are nested more than ${limits.depth} deep`);
    }
    // With the depth in the key, the limit holds whichever path reaches a value first.
    const key = `${outer.length} ${reference.isRelative ?? ""} ${name}`;
    const value = this.#values.get(key) ?? (await this.#resolve(reference, chain));
    this.#values.set(key, value);
    return value;
  }

  #filtered(reference: Reference, value: Buffer, outer: Chain): Buffer {
    const { filter } = reference;
    if (filter === undefined) return value;
    const chain = [...outer, nameOf(reference)];
    const filtered =
      filter === "base64" ? value.toString("base64") : textFilters[filter](textIn(value, chain));
    if (filtered !== value.toString()) this.revealed.add(filtered);
    return Buffer.from(filtered);
  }

  async #resolve(reference: Reference, chain: Chain): Promise<Buffer> {
    const stored = await this.#stored(reference, chain);
    const { key } = reference;
    const bytes = key === undefined ? bytesOf(stored) : fieldOf(this.#fieldsOf(stored), key, chain);
    if (!isUtf8(bytes)) return bytes;
    const [{ name = "" }, text] = [stored, bytes.toString()];
    const isVariable = key === undefined && (reference.isRelative ?? this.#naming !== "keys");
    const own = (isVariable ? wrappedValue(name, text) : undefined) ?? text;
    const value = await this.#expand(own, folderOf(name), chain);
    const mark = markFor({ name, mark: stored.plain, value: stored.secretString });
    for (const part of partsOf(value.toString(), key, sensitivityOf(mark))) {
      if (part.kind === "sensitive") this.revealed.add(part.value);
    }
    return value;
  }

  /** Inside a JSON object, substitutions are escaped and everything else stays as written. */
  async #expand(text: string, folder: string, chain: Chain): Promise<Buffer> {
    const source = `the value of ${chain.at(-1) ?? ""}`;
    const render = (part: string): Promise<Buffer> =>
      this.#render(inFolder(parseTemplate(part, source), folder), chain);
    if (jsonFields(text) === undefined) return render(text);
    let result = "";
    let end = 0;
    for (const { 0: literal, index } of text.matchAll(jsonString)) {
      const before = wellFormed(plainValue(literal));
      if (!before.includes("{{")) continue;
      const after = textIn(await render(before), chain);
      result += text.slice(end, index) + (after === before ? literal : JSON.stringify(after));
      end = index + literal.length;
    }
    return Buffer.from(result + text.slice(end));
  }

  /** Parsed once, however many of its keys are used. */
  #fieldsOf(stored: GetSecretValueResponse): ReadonlyMap<string, string> | undefined {
    if (!this.#fields.has(stored)) {
      const bytes = bytesOf(stored);
      this.#fields.set(stored, isUtf8(bytes) ? jsonFields(bytes.toString()) : undefined);
    }
    return this.#fields.get(stored);
  }

  async #stored(reference: Reference, chain: Chain): Promise<GetSecretValueResponse> {
    try {
      const stored = await this.read(reference);
      this.secretIds.add(stored.name ?? "");
      const expiry = loginExpiry(stored);
      if (expiry !== Infinity) {
        const time = new Date(expiry).toJSON();
        const notice = `The login from ${stored.name ?? ""} expires at ${time}.`;
        this.expiryNotices.add(lastLoginNotice(stored) ?? notice);
      }
      return stored;
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      throw new HoldfastError(failure(chain, error.message).message, error, { cause: error });
    }
  }
}

/** A version with the references in its string resolved: those under `key`, or all of them. */
export async function resolvedVersion(
  source: SecretSource,
  version: Reference,
  key: string | undefined,
): Promise<GetSecretValueResponse> {
  const resolver = new Resolver(source);
  const found = await resolver.read(version);
  const { secretString: stored } = found;
  if (stored === undefined) return found;
  const resolved = async (): Promise<string> =>
    textIn(await resolver.render([{ ...version, key }]), [nameOf(version)]);
  if (key === undefined) return { ...found, secretString: await resolved() };
  const field = jsonFields(stored)?.get(key);
  if (field === undefined || typeof valueInJson(field) !== "string") return found;
  const json = field.startsWith('"') ? JSON.stringify(await resolved()) : await resolved();
  return { ...found, secretString: withField(stored, key, json) };
}

function bytesOf({ secretString = "", secretBinary }: GetSecretValueResponse): Buffer {
  return secretBinary === undefined ? Buffer.from(secretString) : Buffer.from(secretBinary);
}

function fieldOf(
  fields: ReadonlyMap<string, string> | undefined,
  key: string,
  chain: Chain,
): Buffer {
  if (fields === undefined) throw failure(chain, "the value is not a JSON object");
  const field = fields.get(key);
  if (field === undefined) throw failure(chain, "the value has no such key");
  return Buffer.from(valueInJson(field));
}

function textIn(value: Buffer, chain: Chain): string {
  if (isUtf8(value)) return value.toString();
  throw failure(chain, "a binary value is used as text; add the filter base64");
}

function failure(chain: Chain, reason: string): ResolveError {
  return new ResolveError(`Cannot resolve ${chain.join(" -> ")}: ${reason}`);
}

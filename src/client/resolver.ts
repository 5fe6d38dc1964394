// Supplies the evaluator with secrets that it reads with the caller's own permissions. It reads
// each version once, so a user name and a password from one secret always belong together.
import { jsonFields, withField } from "../base/json-object.ts";
import { binaryInJson } from "../base/base64.ts";
import {
  contentOf,
  evaluateAsync,
  Evaluator,
  maxSecretsRead,
  textIn,
  UnresolvedError,
  type Need,
  type Stored,
} from "../features/environments/shared/evaluator.ts";
import { markFor } from "../contract/value-marks.ts";
import type { Content, Naming } from "../features/environments/shared/variables.ts";
import { nameOf, ResolveError, type Reference, type Template } from "../contract/references.ts";
import { sensitivityOf } from "../contract/sensitive.ts";
import { partsOf } from "../contract/value-parts.ts";
import type { GetSecretValueResponse } from "../generated/public-contract.ts";
import { HoldfastError } from "./call-errors.ts";
import { sourcesAfter } from "./environment-sources.ts";
import { lastLoginNotice, loginExpiry } from "./leased-login.ts";
import type { SecretSource } from "./secret-cache.ts";

type Version = Stored & { readonly value: Content };

/** Its methods reject with a `ResolveError`, or with the `HoldfastError` of a failed read. */
export class Resolver {
  /** The sensitive parts of all that references have resolved to, for masking. */
  readonly revealed = new Set<string>();
  /** The IDs that were requested and the names that they belong to. */
  readonly secretIds = new Set<string>();
  /** Those of the environments among them: see environment-sources.ts. */
  readonly sources = new Set<string>();
  /** For each leased login that was read, a sentence that says when it expires. */
  readonly expiryNotices = new Set<string>();
  readonly evaluator: Evaluator;
  /** Called for each reference in the value of the secret `from`, once `name` has been read. */
  onFollowed: ((name: string, from: string, key?: string) => void) | undefined;
  readonly #source: SecretSource;
  readonly #reads = new Map<string, Promise<GetSecretValueResponse>>();
  readonly #versions = new Map<GetSecretValueResponse, Version>();

  constructor(source: SecretSource, naming: Naming = "keys") {
    this.#source = source;
    this.evaluator = new Evaluator(naming, {
      // A failure is reported when its value is needed.
      onAhead: (reference) => void this.read(reference).catch(() => undefined),
      onFiltered: (value) => void this.revealed.add(value),
      onResolved: (stored, key, value) => {
        const text = typeof value === "string" ? value : Buffer.from(value).toString();
        for (const part of partsOf(text, key, sensitivityOf(markFor(stored)))) {
          if (part.kind === "sensitive") this.revealed.add(part.value);
        }
      },
    });
  }

  async render(template: Template): Promise<Buffer> {
    const steps = this.evaluator.render(template);
    return Buffer.from(await evaluateAsync(steps, (need) => this.#supply(need)));
  }

  override(source: Template, value: Template): void {
    this.evaluator.override(source, value);
  }

  /** Starts the reads concurrently. */
  prefetch(template: Template): void {
    this.evaluator.announce(template);
  }

  /** The version as it is stored. */
  read({ secretId, versionId, versionStage }: Reference): Promise<GetSecretValueResponse> {
    const key = nameOf({ secretId, versionId, versionStage });
    const known = this.#reads.get(key);
    if (known !== undefined) return known;
    if (this.#reads.size >= maxSecretsRead) {
      return Promise.reject(new ResolveError(`Cannot read more than ${maxSecretsRead} secrets`));
    }
    this.secretIds.add(secretId);
    const read = this.#source.getSecretValue({ secretId, versionId, versionStage });
    this.#reads.set(key, read);
    return read;
  }

  /** The version's name and its value as it is stored. */
  content(reference: Reference): Promise<Version> {
    return this.#supply({ reference, chain: [nameOf(reference)], from: undefined });
  }

  async #supply({ reference, chain, from }: Need): Promise<Version> {
    try {
      const stored = await this.read(reference);
      const version = this.#versions.get(stored) ?? this.#noted(stored);
      if (from !== undefined) this.onFollowed?.(version.name, from, reference.key);
      return version;
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      for (const each of sourcesAfter(error, reference.secretId)) this.sources.add(each);
      const { message } = new UnresolvedError(chain, error.message);
      throw new HoldfastError(message, error, { cause: error });
    }
  }

  #noted(stored: GetSecretValueResponse): Version {
    const { name = "", plain: mark, secretString = "", secretBinary, environment } = stored;
    this.secretIds.add(name);
    for (const each of environment?.sources ?? []) this.sources.add(each);
    const expiry = loginExpiry(stored);
    if (expiry !== Infinity) {
      const notice = `The login from ${name} expires at ${new Date(expiry).toJSON()}.`;
      this.expiryNotices.add(lastLoginNotice(stored) ?? notice);
    }
    const value = secretBinary ? contentOf(secretBinary) : secretString;
    const version = { name, mark, value, isResolved: environment !== undefined };
    this.#versions.set(stored, version);
    return version;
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
    textIn(contentOf(await resolver.render([{ ...version, key }])), [nameOf(version)]);
  if (key === undefined) return { ...found, secretString: await resolved() };
  const field = jsonFields(stored)?.get(key);
  if (field === undefined || binaryInJson(field) !== undefined) return found;
  const json = field.startsWith('"') ? JSON.stringify(await resolved()) : await resolved();
  return { ...found, secretString: withField(stored, key, json) };
}

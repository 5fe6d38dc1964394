// Supplies the evaluator with secrets that it reads with the caller's own permissions. It reads
// each version once, so a user name and a password from one secret always belong together.
//
// A reference in the caller's own text may name any secret. A reference in a stored value was
// chosen by that value's author, who may have fewer rights than the caller. So each stored value
// gets the scope of its environment, and the evaluator follows only what the server would.
import { exactNameIn, secretNameIn } from "../base/arn.ts";
import { jsonFields, withField } from "../base/json-object.ts";
import { binaryInJson } from "../base/base64.ts";
import { definedFolder } from "../contract/environment-definition.ts";
import { leasedReason, scopeOf } from "../features/environments/shared/binding.ts";
import {
  contentOf,
  evaluateAsync,
  Evaluator,
  maxSecretsRead,
  missingError,
  textIn,
  UnresolvedError,
  type Need,
  type Scope,
  type Stored,
} from "../features/environments/shared/evaluator.ts";
import { markFor } from "../contract/value-marks.ts";
import type {
  Content,
  Folder,
  Naming,
  Variable,
} from "../features/environments/shared/variables.ts";
import {
  mayRefer,
  nameOf,
  ResolveError,
  type Reference,
  type Template,
} from "../contract/references.ts";
import { sensitivityOf } from "../contract/sensitive.ts";
import { partsOf } from "../contract/value-parts.ts";
import type {
  GetEnvironmentRequest,
  GetEnvironmentResponse,
  GetSecretValueResponse,
} from "../generated/public-contract.ts";
import { codeOf, HoldfastError } from "./call-errors.ts";
import { sourcesAfter } from "./environment-sources.ts";
import { lastLoginNotice, loginExpiry } from "./leased-login.ts";
import type { OwnScopes } from "./own-scopes.ts";
import type { SecretSource } from "./secret-cache.ts";

type Version = Stored & { readonly value: Content };

export interface ReferenceSource extends SecretSource {
  getEnvironment(request: GetEnvironmentRequest): Promise<GetEnvironmentResponse>;
}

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
  readonly #source: ReferenceSource;
  readonly #leased: "resolve" | "reject";
  readonly #reads = new Map<string, Promise<GetSecretValueResponse>>();
  readonly #versions = new Map<GetSecretValueResponse, Version>();
  /** Holds one object for each version in each scope, so that its JSON is parsed only once. */
  readonly #scoped = new Map<Version, Map<Scope, Version>>();
  #entered: { readonly folders: readonly Folder[]; readonly scope: Scope } | undefined;
  #ownScopes: OwnScopes | undefined;

  /** `leased` says what a stored reference to a leased secret does. */
  constructor(
    source: ReferenceSource,
    naming: Naming = "keys",
    leased: "resolve" | "reject" = "resolve",
  ) {
    this.#source = source;
    this.#leased = leased;
    this.evaluator = new Evaluator(naming, {
      // A failure is reported when its value is needed.
      onAhead: (need) => void this.#readFor(need).catch(() => undefined),
      onFiltered: (value) => void this.revealed.add(value),
      onResolved: (stored, key, value) => {
        const text = typeof value === "string" ? value : Buffer.from(value).toString();
        for (const part of partsOf(text, key, sensitivityOf(markFor(stored)))) {
          if (part.kind === "sensitive") this.revealed.add(part.value);
        }
      },
    });
  }

  /**
   * Makes the secrets of a loaded environment, and the caller's own `./`, resolve as in that
   * environment.
   */
  enter(folders: readonly Folder[], variables: ReadonlyMap<string, Variable>): void {
    const scope = scopeOf(folders, variables);
    this.#entered = { folders, scope };
    this.evaluator.binding = scope.binding;
  }

  resolve(template: Template): Promise<Content> {
    return evaluateAsync(this.evaluator.render(template), (need) => this.#supply(need));
  }

  async render(template: Template): Promise<Buffer> {
    return Buffer.from(await this.resolve(template));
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
  async content(reference: Reference): Promise<Version> {
    const stored = await this.read(reference).catch((error: unknown) => {
      throw this.#failed(error, { reference, chain: [nameOf(reference)] });
    });
    return this.#versions.get(stored) ?? this.#noted(stored);
  }

  async #supply(need: Need): Promise<Version> {
    try {
      const stored = await this.#readFor(need);
      const version = this.#versions.get(stored) ?? this.#noted(stored);
      const { name, value, isResolved } = version;
      if (need.from !== undefined) {
        if (isResolved === true || definedFolder(name) !== undefined) {
          throw missingError(need.chain, "a stored value cannot refer to an environment");
        }
        if (this.#leased === "reject" && loginExpiry(stored) !== Infinity) {
          throw new UnresolvedError(need.chain, leasedReason);
        }
      }
      if (isResolved === true || typeof value !== "string" || !mayRefer(value)) return version;
      const scope = await this.#findScope(version, need);
      return this.#scoped
        .getOrInsertComputed(version, () => new Map())
        .getOrInsertComputed(scope, () => ({ ...version, scope }));
    } catch (error) {
      throw this.#failed(error, need);
    }
  }

  /** As on the server, an ARN in a stored value names the local secret, whatever its region. */
  async #readFor({ reference, chain, from = "", scope }: Need): Promise<GetSecretValueResponse> {
    const { secretId } = reference;
    const short = secretNameIn(secretId);
    if (scope === undefined || short === secretId) return this.read(reference);
    let arn: string | undefined;
    if (scope.findObjection(short, from) === undefined) {
      try {
        ({ arn } = await this.read({ ...reference, secretId: short }));
      } catch (error) {
        if (codeOf(error) !== "secret_not_found") throw error;
      }
    }
    const name = exactNameIn(secretId, () => arn);
    const objection = scope.findObjection(name, from);
    if (objection !== undefined) throw new UnresolvedError(chain, objection);
    return this.read({ ...reference, secretId: name });
  }

  async #findScope(version: Version, { reference, scope }: Need): Promise<Scope> {
    const isMember = ({ secrets }: Folder): boolean =>
      secrets.some(({ name }) => name === version.name);
    const entered = this.#entered;
    if (entered && (scope ? scope === entered.scope : entered.folders.some(isMember))) {
      return entered.scope;
    }
    const { OwnScopes } = await import("./own-scopes.ts");
    this.#ownScopes ??= new OwnScopes(this, this.#source);
    return this.#ownScopes.find(version, reference.key, scope);
  }

  /** Adds the chain to the error of a call, and returns any other error unchanged. */
  #failed(error: unknown, { reference, chain }: Pick<Need, "reference" | "chain">): unknown {
    if (!(error instanceof HoldfastError)) return error;
    for (const each of sourcesAfter(error, reference.secretId)) this.sources.add(each);
    const { message } = new UnresolvedError(chain, error.message);
    return new HoldfastError(message, error, { cause: error });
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
  source: ReferenceSource,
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

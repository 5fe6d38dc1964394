// Loads an environment, lists the secrets of a prefix, and reads what is still missing in batches.
import { byName } from "../../base/objects.ts";
import { codeOf, HoldfastError } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { ReferenceSource, Resolver } from "../../client/resolver.ts";
import {
  folderSecret,
  hasVariables,
  maxSecretsInFolder,
  type FolderSecret,
} from "../../features/environments/shared/variables.ts";
import { foldersIn, type LoadedFolder } from "../../features/environments/shared/load.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { pagesOf } from "../../contract/pages.ts";
import { ResolveError } from "../../contract/references.ts";
import type {
  GetEnvironmentRequest,
  GetEnvironmentResponse,
  GetSecretValueRequest,
  GetSecretValueResponse,
  SecretValueEntry,
} from "../../generated/public-contract.ts";
import { isCallError } from "../core/errors.ts";
import { partialNotice, type PartialNotice } from "../core/partial-list.ts";
import { requestEnvironment, type EnvironmentRequest } from "./personal-overrides.ts";
import type { Environment } from "./project.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { warnOfDefault } from "./token-mismatch.ts";

type Loader = (request: EnvironmentRequest) => Promise<GetEnvironmentResponse>;

const batchSize = 20;

export interface ListedFolder extends LoadedFolder {
  /** What to say if the caller may not see all of it. */
  readonly notice: PartialNotice | undefined;
}

/** Reads that are requested together go into one call, if their secrets have been listed. */
export class Listing implements ReferenceSource {
  readonly client: HoldfastClient;
  /** Of the last environment that was loaded. */
  watchPrefixes: readonly string[] = [];
  folders: readonly LoadedFolder[] = [];
  /** This is set if a service token has loaded the default environment, which is not its own. */
  tokenWarning: string | undefined;
  readonly #values = new Map<string, GetSecretValueResponse>();
  #wasDefined = false;
  /** Those of every listing so far that have variables, by name. */
  readonly #secrets = new Map<string, FolderSecret>();
  #waiting: { readonly name: string; readonly resolve: (entry?: SecretValueEntry) => void }[] = [];
  #mayBatch: Promise<boolean> | undefined;
  readonly #load: Loader;

  constructor(
    client: HoldfastClient,
    load: Loader = (request) => requestEnvironment(client, request),
  ) {
    this.#load = load;
    this.client = client;
  }

  /** With `needs`, their values are loaded too. Without, deleted secrets are included. */
  async load(environment: Environment): Promise<readonly ListedFolder[]> {
    const response = await this.#request(environment);
    this.#values.clear();
    this.watchPrefixes = response.watchPrefixes;
    this.tokenWarning = warnOfDefault(response.tokenFolder, environment);
    for (const { mark, ...each } of [
      ...response.used,
      ...response.folders.flatMap(({ secrets }) => secrets),
    ]) {
      if (each.arn === undefined) continue;
      this.#values.set(each.name ?? "", {
        ...each,
        versionStages: [],
        ...(mark && { plain: mark }),
      });
    }
    const folders = foldersIn(response);
    this.folders = folders;
    this.#wasDefined = folders.at(-1)?.definition !== undefined;
    for (const { secrets } of folders) this.#note(secrets);
    return folders.map((each) => ({ ...each, notice: partialNotice(each.prefix, each) }));
  }

  async #request({ folders, definition, needs }: Environment): Promise<GetEnvironmentResponse> {
    // A running program must not lose its inherited variables to a region without the definition.
    const isRequired = definition === "required" || this.#wasDefined;
    const name = definition && folders.at(-1);
    const view = needs ? "sources" : "secrets";
    try {
      return await this.#load({
        name,
        folders: isRequired ? [] : folders,
        view,
        ...(needs ?? { withDetails: true }),
      });
    } catch (error) {
      if (!isCallError(error) || error.code !== "secret_not_found") throw error;
      throw new HoldfastError(describeUndefined(String(name)), error, { cause: error });
    }
  }

  getEnvironment(request: GetEnvironmentRequest): Promise<GetEnvironmentResponse> {
    return this.client.getEnvironment(request);
  }

  #note(secrets: readonly FolderSecret[]): void {
    for (const secret of secrets.filter(hasVariables)) this.#secrets.set(secret.name, secret);
  }

  /** The value that came with the environment, if the request is for that. */
  loaded({
    secretId,
    versionId,
    versionStage,
  }: GetSecretValueRequest): GetSecretValueResponse | undefined {
    return (versionId ?? versionStage) === undefined ? this.#values.get(secretId) : undefined;
  }

  /** By name, with those that have no variables. */
  async list(prefix: string): Promise<FolderSecret[]> {
    const secrets: FolderSecret[] = [];
    const filters = [{ key: "name", values: [prefix] }];
    const request = { filters, maxResults: 100 };
    for await (const { secretList } of pagesOf((nextToken) =>
      this.client.listSecrets({ ...request, nextToken }),
    )) {
      secrets.push(...secretList.map(folderSecret).filter(({ name }) => name.startsWith(prefix)));
      if (secrets.filter(hasVariables).length > maxSecretsInFolder) {
        throw new ResolveError(
          `More than ${maxSecretsInFolder} secrets have the prefix "${prefix}"`,
        );
      }
    }
    this.#note(secrets);
    // Early, so that during an outage it waits along with the caller's next call.
    if (this.#secrets.size > 2) this.#mayBatch ??= this.#isAllowed();
    return secrets.sort(byName);
  }

  known(prefix: string): FolderSecret[] {
    const secrets = [...this.#secrets.values()].filter(({ name }) => name.startsWith(prefix));
    return secrets.sort(byName);
  }

  /** Another region lists only its replicas, so a name is dropped only if a read finds it gone. */
  async dropMissing(
    prefix: string,
    listed: readonly FolderSecret[],
    resolver: Resolver,
  ): Promise<void> {
    const found = new Set(listed.filter(hasVariables).map(({ name }) => name));
    for (const { name } of this.known(prefix).filter((each) => !found.has(each.name))) {
      await resolver.read({ secretId: name }).catch((error: unknown) => {
        if (!/^(?:secret_deleted|(?:secret|label|version)_not_found)$/.test(codeOf(error))) {
          throw error;
        }
        this.#secrets.delete(name);
      });
    }
  }

  /** Whatever a batch does not deliver is read by itself, which also gives the usual error. */
  async getSecretValue(request: GetSecretValueRequest): Promise<GetSecretValueResponse> {
    const loaded = this.loaded(request);
    if (loaded !== undefined) return loaded;
    const { secretId: name, versionId = request.versionStage } = request;
    const listed = versionId === undefined ? this.#secrets.get(name) : undefined;
    if (listed === undefined) return this.client.getSecretValue(request);
    const entry = await new Promise<SecretValueEntry | undefined>((resolve) => {
      if (this.#waiting.push({ name, resolve }) === 1) queueMicrotask(() => void this.#flush());
    });
    // A batch does not carry the mark, and the listed one holds only for the listed version.
    if (entry === undefined || entry.versionId !== listed.versionId) {
      return this.client.getSecretValue(request);
    }
    return listed.mark === undefined ? entry : { ...entry, plain: listed.mark };
  }

  async #flush(): Promise<void> {
    const waiting = this.#waiting;
    this.#waiting = [];
    const isBatched = waiting.length > 2 && (await (this.#mayBatch ??= this.#isAllowed()));
    for (let at = 0; at < waiting.length; at += batchSize) {
      const group = waiting.slice(at, at + batchSize);
      const entries = isBatched ? this.#batch(group.map(({ name }) => name)) : Promise.resolve([]);
      void entries.then((found) => {
        for (const { name, resolve } of group) resolve(found.find((each) => each.name === name));
      });
    }
  }

  /** Checks first, because a denied call is audited and could raise an alarm. */
  async #isAllowed(): Promise<boolean> {
    const checks = [{ action: "secretsmanager:BatchGetSecretValue", resource: "*" }];
    const response = await this.client.checkPermissions({ checks }).catch(unlessCallError);
    return response?.allowed[0] === true;
  }

  async #batch(secretIdList: readonly string[]): Promise<readonly SecretValueEntry[]> {
    const response = await this.client.batchGetSecretValue({ secretIdList }).catch(unlessCallError);
    return response?.secretValues ?? [];
  }
}

function unlessCallError(error: unknown): undefined {
  if (!isCallError(error)) throw error;
  return undefined;
}

function describeUndefined(name: string): string {
  const list = quotedCommand("env list");
  const create = quotedCommand("env create", name);
  const restore = quotedCommand("secret restore", definitionName(name));
  return `The environment ${name} is not defined in this region. ${list} shows those that are, and ${create} defines it. If it was deleted, ${restore} brings it back.`;
}

// Lists the secrets of a folder or a prefix for `holdfast run`, and reads them in batches.
import { byName } from "../../base/objects.ts";
import { codeOf } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { Resolver } from "../../client/resolver.ts";
import type { SecretSource } from "../../client/secret-cache.ts";
import {
  folderSecret,
  hasVariables,
  maxSecretsInFolder,
  type FolderSecret,
} from "../../contract/environment/variables.ts";
import { pagesOf } from "../../contract/pages.ts";
import { ResolveError } from "../../contract/references.ts";
import type {
  GetSecretValueRequest,
  GetSecretValueResponse,
  SecretValueEntry,
} from "../../generated/public-contract.ts";
import { isCallError } from "../core/errors.ts";

const batchSize = 20;

/** Reads that are requested together go into one call, if their secrets have been listed. */
export class Listing implements SecretSource {
  readonly client: HoldfastClient;
  /** Those of every listing so far that have variables, by name. */
  readonly #secrets = new Map<string, FolderSecret>();
  #waiting: { readonly name: string; readonly resolve: (entry?: SecretValueEntry) => void }[] = [];
  #mayBatch: Promise<boolean> | undefined;

  constructor(client: HoldfastClient) {
    this.client = client;
  }

  /** By name, with those that have no variables. */
  async list(prefix: string, deleted?: "with deleted"): Promise<FolderSecret[]> {
    const secrets: FolderSecret[] = [];
    const filters = [{ key: "name", values: [prefix] }];
    const request = { filters, maxResults: 100, includePlannedDeletion: deleted && true };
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
    for (const secret of secrets.filter(hasVariables)) this.#secrets.set(secret.name, secret);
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
    const isBatched = waiting.length > 2 && (await this.#mayBatch) === true;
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

// Finds and reads the definitions of environments, and says which permissions guard them. The
// definition of `shop/prod/` is the secret `shop/prod/.environment`.
//
// A caller may see a definition only if they may describe or read that secret. A definition holds
// no credential, so the caller needs no permission on the key that encrypts it.
import { epochMs, type EpochMs } from "../../base/ids.ts";
import { unmintedArn } from "../../base/arn.ts";
import { assert } from "../../base/assert.ts";
import {
  definitionName,
  parseDefinition,
  type Definition,
} from "../../contract/environment-definition.ts";
import { contentOf } from "./shared/evaluator.ts";
import type { Content } from "./shared/variables.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { folderOf } from "../../contract/references.ts";
import type { IndexedName, IndexPlace, QueryView } from "../../core/machine/state-view.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { currentLabel, type SealedValue, type SecretRecord } from "../../core/secrets/secret.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import {
  isMet,
  own,
  unlessDenied,
  type CallerInState,
  type Permission,
} from "../../core/services/requirements.ts";
import { environmentOf, lookUpSecret } from "../../core/services/secrets/find-secret.ts";
import { requireSealedValue } from "../../core/services/keys/stored-value.ts";
import { openStored } from "../../core/services/secrets/read-secret.ts";
import { secretResource } from "../../core/services/secrets/requirements.ts";
import { environmentTerm } from "../../core/secrets/queries/index-entries.ts";

const indexPageSize = 256;

/** Returns the secret that defines the folder as an environment, without checking permissions. */
export function findDefinition(call: CallerInState, folder: string): SecretRecord | undefined {
  const { secret } = lookUpSecret(call, definitionName(folder));
  return secret && definesEnvironment(secret) ? secret : undefined;
}

/** Records the day of a read of an environment, as the last access to its definition. */
export function noteEnvironmentRead(call: CallerInState, folder: string): void {
  const secret = findDefinition(call, folder);
  const versionId = secret?.labels.get(currentLabel);
  if (secret === undefined || versionId === undefined || call.deps.isSimulated) return;
  call.deps.accessNotes.note(secret, versionId);
}

/**
 * Returns the permission that the caller needs to see a folder's definition. That is normally
 * DescribeSecret. GetSecretValue is accepted instead, because an application's policy often allows
 * nothing else, and that action reveals the definition anyway.
 */
export function toSeeDefinition(call: CallerInState, folder: string): Permission {
  const context = { secretId: definitionName(folder) };
  const resource = secretResource(call, context);
  const describe = own({ operation: "DescribeSecret", context }, resource);
  const read = own({ operation: "GetSecretValue", context }, resource);
  return !isMet(call, [describe]) && isMet(call, [read]) ? read : describe;
}

/**
 * Returns the permissions that GetEnvironment needs before it reads any value. The first is the
 * permission to see the definition. If the definition exists, the second concerns the environment's
 * own ARN: the caller needs no Allow on that ARN, but a Deny stops the read.
 */
export function toReadEnvironment(call: CallerInState, folder: string): readonly Permission[] {
  const toSee = toSeeDefinition(call, folder);
  const resource = toSee.resource && { ...toSee.resource, readFor: { environment: folder } };
  const placed = findDefinition(call, folder);
  if (placed === undefined) return [{ ...toSee, resource }];
  const arnIfAbsent = unmintedArn(call.deps.identity, folder);
  const { arn } = environmentOf(placed);
  const environment = { named: folder, arn, arnIfAbsent, placed, keptTags: placed.tags };
  const toRead = own({ operation: "GetSecretValue", context: { secretId: folder } }, environment);
  return [{ ...toSee, resource }, unlessDenied(toRead)];
}

export function maySeeDefinition(call: CallerInState, folder: string): boolean {
  return isMet(call, [toSeeDefinition(call, folder)]);
}

/**
 * Decrypts and parses the secret's current value as a definition. If a batch has yet to store that
 * value, pass it as `planned`. Throws `definition_invalid` and `decryption_failed`.
 */
export function readDefinition(
  call: OperationCall,
  secret: SecretRecord,
  planned?: SealedValue,
): Definition {
  const versionId = secret.labels.get(currentLabel);
  assert(versionId !== undefined, "a definition has a current version");
  const value = decryptVersion(call, secret, versionId, planned);
  // A binary value gets the same error as empty text: it is not a JSON object.
  const text = typeof value === "string" ? value : "";
  const parsed = parseDefinition(folderOf(secret.name), text);
  if (typeof parsed === "string") throw refuseCall("definition_invalid", { reason: parsed });
  return parsed;
}

/** Decrypts one version of a secret. This function neither authorizes nor audits the read. */
export function decryptVersion(
  call: OperationCall,
  secret: SecretRecord,
  versionId: string,
  stored = requireSealedValue(call.deps.group.view, secret, versionId),
): Content {
  using plaintext = openStored(call, { secret, versionId, stored });
  return contentOf(plaintext.reveal());
}

/**
 * Reads one page of an index. Throws `index_rebuilding` while the index is incomplete, because the
 * page could then silently lack secrets.
 */
export async function readIndexPage(
  view: QueryView,
  index: "name" | "environment",
  prefix: string,
  after: IndexPlace | undefined,
): Promise<{ readonly entries: readonly IndexedName[]; readonly isLast: boolean }> {
  const wasComplete = view.isIndexComplete();
  const limit = indexPageSize;
  const entries = await view.indexed({ index, prefix, after, limit, direction: "ascending" });
  if (!wasComplete || !view.isIndexComplete()) throw refuseCall("index_rebuilding", {});
  return { entries, isLast: entries.length < limit };
}

/**
 * Yields the entries of the index `environment` that have the prefix. An entry is only a candidate:
 * use `findDefinition` to confirm that its secret defines an environment now.
 */
export async function* indexedDefinitions(
  view: QueryView,
  prefix: string,
  start?: IndexPlace,
): AsyncGenerator<IndexedName> {
  for (let after = start; ;) {
    const { entries, isLast } = await readIndexPage(view, "environment", prefix, after);
    yield* entries;
    if (isLast) return;
    after = entries.at(-1);
  }
}

/** Returns the folders of the environments under the prefix, without checking permissions. */
export async function listDefinedFolders(
  call: CallerInState,
  prefix: string,
): Promise<readonly string[]> {
  const folders: string[] = [];
  for await (const { name } of indexedDefinitions(call.deps.group.view, environmentTerm(prefix))) {
    const folder = folderOf(name);
    if (folder.startsWith(prefix) && findDefinition(call, folder)) folders.push(folder);
  }
  return folders;
}

/** The date may be in the past, so that a cached response stays true. */
export function describeReviewEnd(secret: SecretRecord | undefined): { reviewEndDate?: EpochMs } {
  const until = secret?.definition?.reviewUntil;
  return until === undefined ? {} : { reviewEndDate: epochMs(until) };
}

// Finds and reads definitions. One holds no credential, so reading it needs no right to its key.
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
import { openStored } from "../../core/services/secrets/read-secret.ts";
import { secretResource } from "../../core/services/secrets/requirements.ts";

export function findDefinition(call: CallerInState, folder: string): SecretRecord | undefined {
  const { secret } = lookUpSecret(call, definitionName(folder));
  return secret && definesEnvironment(secret) ? secret : undefined;
}

/** An application's policy often allows only GetSecretValue, which shows the definition anyway. */
export function toSeeDefinition(call: CallerInState, folder: string): Permission {
  const context = { secretId: definitionName(folder) };
  const resource = secretResource(call, context);
  const describe = own({ operation: "DescribeSecret", context }, resource);
  const read = own({ operation: "GetSecretValue", context }, resource);
  return !isMet(call, [describe]) && isMet(call, [read]) ? read : describe;
}

/** GetEnvironment needs no Allow on the environment's ARN, but a Deny there stops the read. */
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

/** Throws `definition_invalid` and `decryption_failed`. `planned`: a value not yet stored. */
export function readDefinition(
  call: OperationCall,
  secret: SecretRecord,
  planned?: SealedValue,
): Definition {
  const text = decrypted(call, secret, secret.labels.get(currentLabel) ?? "", planned);
  const parsed = parseDefinition(folderOf(secret.name), typeof text === "string" ? text : "");
  if (typeof parsed === "string") throw refuseCall("definition_invalid", { reason: parsed });
  return parsed;
}

export function decrypted(
  call: OperationCall,
  secret: SecretRecord,
  versionId: string,
  stored = call.deps.group.view.sealedValue(secret.name, versionId),
): Content {
  assert(stored !== undefined, "a version has a value");
  using plaintext = openStored(call, { secret, versionId, stored });
  return contentOf(plaintext.reveal());
}

/** Throws `index_rebuilding`: an incomplete index would silently leave secrets out. */
export async function indexPage(
  view: QueryView,
  index: "name" | "environment",
  prefix: string,
  after: IndexPlace | undefined,
): Promise<{ readonly entries: readonly IndexedName[]; readonly isLast: boolean }> {
  const [wasComplete, limit] = [view.isIndexComplete(), 256];
  const entries = await view.indexed({ index, prefix, after, limit, direction: "ascending" });
  if (!wasComplete || !view.isIndexComplete()) throw refuseCall("index_rebuilding", {});
  return { entries, isLast: entries.length < limit };
}

/** The entries of the index `environment`. Each must still be checked with `findDefinition`. */
export async function* indexedDefinitions(
  view: QueryView,
  prefix: string,
  start?: IndexPlace,
): AsyncGenerator<IndexedName> {
  for (let after = start; ;) {
    const { entries, isLast } = await indexPage(view, "environment", prefix, after);
    yield* entries;
    if (isLast) return;
    after = entries.at(-1);
  }
}

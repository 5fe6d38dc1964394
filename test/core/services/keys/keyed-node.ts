// A node with keys of its own, and secrets under them.
import assert from "node:assert/strict";
import type { Key } from "../../../../src/generated/record-types.ts";
import type { RequestOf } from "../../../../src/contract/operations.ts";
import { readRecord } from "../../../../src/core/storage/codecs/record-table.ts";
import { token, type ServiceNode } from "../service-node.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

let tokens = 5_000;

export const freshToken = (): string => token((tokens += 1));

/** Makes a key and gives its id. */
export async function withKey(
  node: ServiceNode,
  request: RequestOf<"CreateKey"> = {},
): Promise<string> {
  const { keyMetadata } = await node.call("CreateKey", request);
  assert.ok(keyMetadata?.keyId);
  return keyMetadata.keyId;
}

/** Makes a secret with the value `hunter2` under the key. */
export async function withSealed(
  node: ServiceNode,
  name: string,
  kmsKeyId?: string,
): Promise<void> {
  const clientRequestToken = freshToken();
  await node.call("CreateSecret", { name, clientRequestToken, secretString: "hunter2", kmsKeyId });
}

export async function valueOf(node: ServiceNode, secretId: string): Promise<string | undefined> {
  return (await node.call("GetSecretValue", { secretId })).secretString;
}

export function storedKey(node: ServiceNode, keyId: string): Key | undefined {
  return readRecord(node.group.view, recordTables.key, keyId);
}

/** The key versions that seal the data keys of a secret, oldest version of the secret first. */
export function sealersOf(node: ServiceNode, name: string): readonly string[] {
  return [...(node.group.view.secret(name)?.versions.values() ?? [])].map(({ keyRef }) => keyRef);
}

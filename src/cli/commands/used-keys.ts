// Asks before a command changes something that the encrypted data of applications depends on.
import { someOf } from "../../base/text.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { KeyMetadata } from "../../generated/public-contract.ts";
import { allPages } from "../core/connection.ts";
import { isCallError, unlessDenied } from "../core/errors.ts";
import { confirm, type PlanOptions } from "../core/input.ts";

const maxNamed = 50;

function isUsed({ lastUsedDate, keyState }: KeyMetadata): boolean {
  return lastUsedDate !== undefined && keyState !== "Destroyed";
}

/**
 * Returns a sentence that names the used keys, followed by `consequence`. It is undefined if no key
 * is used, or if the caller may not list keys.
 */
export async function describeUsedKeys(
  client: HoldfastClient,
  consequence: string,
): Promise<string | undefined> {
  const page = (marker?: string) => client.listKeys({ limit: 1_000, marker });
  const { keys = [] } = (await unlessDenied(allPages("keys", page, "nextMarker"))) ?? {};
  const names = keys.filter(isUsed).map(({ aliases, keyId = "" }) => aliases[0] ?? keyId);
  if (names.length === 0) return undefined;
  return oneLine(`Applications encrypt data with ${someOf(names, maxNamed)}. ${consequence}`);
}

export function arnsStopWorking(region: string): string {
  return `Files that name such a key by its ARN in ${region}, as sops files do, cannot be decrypted through this region afterwards.`;
}

/** Says what `region identities follow SOURCE` does to the used keys of the region that runs it. */
export async function describeKeysOfFollower(
  client: HoldfastClient,
  source: string,
): Promise<string | undefined> {
  const { region } = await client.status();
  return describeUsedKeys(
    client,
    source === region
      ? "The regions will no longer exchange new versions, so each may encrypt what the others cannot decrypt."
      : `Their material will be sent to ${source}, whose policies and grants will decide who may decrypt. An alias that ${source} also has will name its key instead.`,
  );
}

/** Throws `UsageError` if there is a warning, and the operator does not agree. */
export async function confirmDespite(
  warning: string | undefined,
  options: PlanOptions,
): Promise<void> {
  if (warning === undefined) return;
  printErr(`${warning}\n`);
  await confirm(options, "yes");
}

/** Call it before an alias is moved or deleted. `target` is the key that it will then name. */
export async function confirmAliasChange(
  client: HoldfastClient,
  { alias, target }: { readonly alias: string; readonly target?: string },
  options: PlanOptions,
): Promise<void> {
  const key = await findKey(client, alias);
  if (key === undefined || !isUsed(key)) return;
  if (target !== undefined && (await findKey(client, target))?.keyId === key.keyId) return;
  const warning = `Applications have encrypted data with the key ${key.keyId}, which ${alias} names. Files that name the key by this alias cannot be decrypted afterwards, until it names that key again. Grants stay with the key, and do not follow the alias.`;
  await confirmDespite(oneLine(warning), options);
}

/** The change itself reports a key that does not exist, or that the caller may not see. */
export async function findKey(
  client: HoldfastClient,
  keyId: string,
): Promise<KeyMetadata | undefined> {
  try {
    return (await client.describeKey({ keyId })).keyMetadata;
  } catch (error) {
    const codes = ["access_denied", "kms_key_not_found", "kms_key_elsewhere"];
    if (isCallError(error) && codes.includes(error.code)) return undefined;
    throw error;
  }
}

// Finds the hazards of a command for the data that applications have encrypted.
import type { HoldfastClient } from "../../client/client.ts";
import { hazard, type Hazard } from "../../contract/hazards.ts";
import { isUsedKey, nameUsedKeys } from "../../contract/used-keys.ts";
import type { KeyMetadata } from "../../generated/public-contract.ts";
import { allPages } from "../core/connection.ts";
import { isCallError, unlessDenied } from "../core/errors.ts";

/** Returns an empty string if no key is used, or if the caller may not list keys. */
export async function listUsedKeys(client: HoldfastClient): Promise<string> {
  const page = (marker?: string) => client.listKeys({ limit: 1_000, marker });
  const { keys = [] } = (await unlessDenied(allPages("keys", page, "nextMarker"))) ?? {};
  return nameUsedKeys(keys);
}

/** Judges `region identities follow SOURCE` by the used keys of the region that runs it. */
export async function findFollowerHazards(
  client: HoldfastClient,
  source: string,
): Promise<Hazard[]> {
  const keys = await listUsedKeys(client);
  if (keys === "") return [];
  const { region } = await client.status();
  return [
    source === region
      ? hazard("keys_diverge", { keys })
      : hazard("keys_handed_over", { keys, source }),
  ];
}

/** Judges the move or the deletion of an alias. `target` is the key that it would then name. */
export async function findAliasHazards(
  client: HoldfastClient,
  alias: string,
  target?: string,
): Promise<Hazard[]> {
  const key = await findKey(client, alias);
  if (key === undefined || !isUsedKey(key)) return [];
  if (target !== undefined && (await findKey(client, target))?.keyId === key.keyId) return [];
  return [hazard("key_alias_in_use", { alias })];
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

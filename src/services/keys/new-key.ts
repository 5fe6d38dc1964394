// A key as it begins: with its first version, and whom its policy names.
import type { RegionIdentity } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { Key } from "../../generated/record-types.ts";
import { accountPolicy } from "../../keys/default-key.ts";
import { principalsNamedIn } from "../named-principals.ts";
import type { PlannedRecords } from "../change-records.ts";

export interface KeyWish extends Pick<Key, "description" | "tags"> {
  /** Without one, the policies of the account's principals decide (AWS: "Default key policy"). */
  readonly policy?: string | undefined;
}

export interface KeySetting {
  readonly id: string;
  readonly createdAt: EpochMs;
  readonly keyring: Keyring;
  readonly identity: RegionIdentity;
}

/** Part of a plan, which has yet to put it. */
export function newKey(
  records: PlannedRecords,
  { description, tags, policy }: KeyWish,
  { id, createdAt, keyring, identity }: KeySetting,
): Key {
  const { version, sealedMaterial } = keyring.drawMaterial(id, 1);
  const given = policy ?? accountPolicy(identity);
  return {
    id,
    createdAt,
    description,
    tags,
    state: "Enabled",
    versions: [{ version, createdAt, sealedMaterial }],
    aliases: [],
    policy: given,
    policyPrincipals: principalsNamedIn(records, given, "resource"),
  };
}

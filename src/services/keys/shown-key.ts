// A key as the contract has it.
import { epochMs } from "../../base/ids.ts";
import type { Key } from "../../generated/record-types.ts";
import { keyArn } from "../../keys/key-name.ts";
import { nextRotationAt } from "../../keys/key-states.ts";
import { defaultKeyAlias } from "../../keys/keyring-record.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { KeySearch } from "./find-key.ts";

type KeyMetadata = NonNullable<ResponseOf<"DescribeKey">["keyMetadata"]>;

export function shownKey({ identity, records }: KeySearch, key: Key): KeyMetadata {
  const { id, deletion, versions } = key;
  return {
    keyId: id,
    arn: keyArn(identity, id),
    aliases: key.aliases,
    description: key.description,
    keyState: key.state,
    keyManager: key.aliases.includes(defaultKeyAlias) ? "AWS" : "CUSTOMER",
    creationDate: epochMs(key.createdAt),
    deletionDate: deletion && epochMs(deletion.scheduledFor),
    rotationPeriodInDays: key.rotationPeriodDays,
    nextRotationDate: nextRotationAt(key),
    versions: versions.map(({ version, createdAt }) => ({
      version,
      creationDate: epochMs(createdAt),
    })),
    tags: key.tags,
    rewrapping: records.get(recordTables.keyRewrap, id) !== undefined,
  };
}

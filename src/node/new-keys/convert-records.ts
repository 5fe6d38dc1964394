// What `server restore --new-keys` does to each table.
import { receiptDigestBytes } from "../../core/services/secrets/batch-change.ts";
import { BackupError } from "../../core/storage/backups/backup-format.ts";
import { kindOfJournal } from "../../core/storage/codecs/record-tables.ts";
import type { NewKeysRule, StoredTable } from "../../core/storage/codecs/record-table.ts";

const journals: Readonly<Record<keyof typeof kindOfJournal, NewKeysRule<Uint8Array>>> = {
  // With the old keys, the digest of a request would confirm a guess of its values.
  "journal-batch": (receipt) => Uint8Array.from(receipt).fill(0, 0, receiptDigestBytes),
  "journal-history": "keep",
  "journal-purged": "keep",
  "journal-last-policy": "keep",
  "journal-action": "keep",
};

export type RuleFor = (table: string) => NewKeysRule<Uint8Array>;

/** The result throws `BackupError` for an unknown table, which could hold anything. */
export function newKeysRules(tables: readonly StoredTable[]): RuleFor {
  const byStoredName = new Map<string, NewKeysRule<Uint8Array>>([
    ...tables.map(({ name, withNewKeys }) => [name, withNewKeys] as const),
    ...Object.entries(journals),
    ...Object.keys(journals).map((name) => [`${name}-order`, "keep"] as const),
  ]);
  return (table) => {
    const rule = byStoredName.get(table);
    if (rule !== undefined) return rule;
    throw new BackupError(
      `this release cannot convert its table ${JSON.stringify(table)}. Use the release that wrote it`,
    );
  };
}

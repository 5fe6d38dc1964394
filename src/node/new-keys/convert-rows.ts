// Converts a backup's rows to new keys, as a stream. It holds one secret and the KMS keys.
import { hex } from "../../base/bytes.ts";
import { epochMs } from "../../base/ids.ts";
import { OpenError } from "../../core/crypto/open-error.ts";
import type { KeyringRecord } from "../../core/keys/keyring-record.ts";
import {
  exposedValueIds,
  namesRecordedId,
  proposedNameId,
  recordedId,
  valueDigests,
} from "../../core/services/exposure/exposed-values.ts";
import { revocationId, keyReplacementId } from "../../core/services/regions/revocation-records.ts";
import { BackupError } from "../../core/storage/backups/backup-format.ts";
import {
  keyBytes,
  keyText,
  recordIdOfRowKey,
  recordRowKey,
  rowKindOf,
  valueRowKey,
  type RowKind,
} from "../../core/storage/codecs/keys.ts";
import type {
  RecordTable,
  Conversion,
  StoredTable,
} from "../../core/storage/codecs/record-table.ts";
import {
  decodeCounters,
  decodeRecord,
  decodeSecret,
  decodeValue,
  encodeCounters,
  encodeKeyring,
  encodeRecord,
  encodeSecret,
  encodeValue,
} from "../../core/storage/codecs/row-codec.ts";
import type { SnapshotRow } from "../../core/storage/snapshots/snapshot-rows.ts";
import type { ReEncryption } from "./re-encryption.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { type RuleFor, newKeysRules } from "./convert-records.ts";

interface Run extends Conversion {
  readonly keyring: KeyringRecord;
  readonly ruleFor: RuleFor;
  /** A second reading of the backup. Values come last in it, in the order of their secrets. */
  readonly values: AsyncIterator<SnapshotRow, void>;
  /** Everything in the backup is dated up to this time. */
  at: number;
}

type ConvertRow = (
  row: SnapshotRow,
  run: Run,
) => readonly SnapshotRow[] | Promise<readonly SnapshotRow[]>;

const keep: ConvertRow = (row) => [row];
const drop: ConvertRow = () => [];

const kinds: Readonly<Record<RowKind, ConvertRow>> = {
  keyring: ({ key }, { keyring }) => [{ key, payload: encodeKeyring(keyring) }],
  counters: ({ key, payload }, run) => {
    const counters = decodeCounters(payload);
    run.at = Math.max(run.at, counters.lastAt);
    // Later changes are dated after `at`, even if this machine's clock is behind.
    return [{ key, payload: encodeCounters({ ...counters, lastAt: epochMs(run.at + 1) }) }];
  },
  record: convertRecord,
  secret: convertSecret,
  // Converted together with its secret.
  value: drop,
  member: drop,
  removed: drop,
  joinTokens: drop,
  policy: keep,
  order: keep,
  lineage: keep,
};

/** `again` has the same secrets and values as `rows`. Throws `BackupError`. */
export async function* rowsUnderNewKeys(
  rows: AsyncIterable<SnapshotRow>,
  again: AsyncIterable<SnapshotRow>,
  options: {
    readonly keys: ReEncryption;
    readonly keyring: KeyringRecord;
    readonly at: number;
    readonly tables: readonly StoredTable[];
  },
): AsyncGenerator<SnapshotRow> {
  const values = valuesIn(again);
  const run: Run = {
    ...options,
    ruleFor: newKeysRules(options.tables),
    values,
    auditHeads: [],
    formerAuditKeys: [],
    linkedRegions: new Set(),
    proposedNames: new Set(),
  };
  for await (const row of rows) {
    const kind = rowKindOf(row.key);
    if (kind === undefined) throw new BackupError("it has a row of an unknown kind");
    try {
      for (const converted of await kinds[kind](row, run)) yield converted;
    } catch (cause) {
      if (!(cause instanceof OpenError)) throw cause;
      const name = JSON.stringify(keyText(row.key).slice(1).replace("\0", " "));
      throw new BackupError(
        `the ${kind} ${name} does not decrypt, so nothing was restored. Use another backup, or delete it and take a new one`,
        { cause },
      );
    }
  }
  if ((await values.next()).done !== true) throw mismatch();
  yield* addedRecords(run);
}

async function* valuesIn(rows: AsyncIterable<SnapshotRow>): AsyncGenerator<SnapshotRow, void> {
  for await (const row of rows) if (rowKindOf(row.key) === "value") yield row;
}

function mismatch(): BackupError {
  return new BackupError("its values do not match the versions of its secrets");
}

async function convertSecret({ key, payload }: SnapshotRow, run: Run): Promise<SnapshotRow[]> {
  const secret = decodeSecret(payload);
  const { name, arn } = secret;
  const versions = new Map(secret.versions);
  const byRowKey = new Map([...versions].map((entry) => [valueRowKey(name, entry[0]), entry]));
  const rows: SnapshotRow[] = [];
  const recorded = new Set<string>();
  for (let left = versions.size; left > 0; left -= 1) {
    const next = await run.values.next();
    if (next.done === true) throw mismatch();
    const [versionId, version] = byRowKey.get(keyText(next.value.key)) ?? [];
    if (versionId === undefined || version === undefined) throw mismatch();
    const { fingerprint, value } = run.keys.value(
      { name, arn, versionId },
      decodeValue(next.value.payload),
      (plaintext) => {
        // A part that many versions share is recorded for the first.
        const digests = valueDigests(run.keys.to, secret, plaintext).filter(
          (digest) => !recorded.has(digest) && recorded.add(digest),
        );
        const ids = exposedValueIds(digests, secret, versionId);
        rows.push(...ids.map((id) => recordRow(recordTables.exposedValue, id, {})));
      },
    );
    versions.set(versionId, { ...version, fingerprint });
    // A replica's versions are dated by another region's clock.
    run.at = Math.max(run.at, version.createdAt);
    rows.push({ key: next.value.key, payload: encodeValue(value) });
  }
  return [...rows, { key, payload: encodeSecret({ ...secret, versions }) }];
}

function convertRecord(row: SnapshotRow, run: Run): SnapshotRow[] {
  const key = keyText(row.key);
  const rule = run.ruleFor(key.slice(1, key.indexOf("\0")));
  if (typeof rule === "string") return rule === "keep" ? [row] : [];
  const { revision, content: before } = decodeRecord(row.payload);
  const content = rule(before, run, recordIdOfRowKey(key));
  return content ? [{ key: row.key, payload: encodeRecord({ revision, content }) }] : [];
}

function* addedRecords(run: Run): Generator<SnapshotRow> {
  const { at, keys, auditHeads: heads, linkedRegions } = run;
  const former = { publicKey: hex(keys.from.auditSigner.publicKey), heads };
  const formerAuditKeys = [former, ...run.formerAuditKeys];
  yield recordRow(recordTables.keyReplacement, keyReplacementId, { at, formerAuditKeys });
  const ids = [recordedId(at), namesRecordedId(at), ...[...run.proposedNames].map(proposedNameId)];
  for (const id of ids) yield recordRow(recordTables.exposedValue, id, {});
  if (linkedRegions.size === 0) return;
  const holder = [...linkedRegions].join(" ");
  const revocation = { kind: "keys-replaced", subject: run.keyring.sealId, holder, count: 1, at };
  yield recordRow(recordTables.revocation, revocationId(revocation), revocation);
}

function recordRow<Content>(
  table: RecordTable<Content>,
  id: string,
  content: Content,
): SnapshotRow {
  const key = keyBytes(recordRowKey({ table: table.name, id }));
  return { key, payload: encodeRecord({ revision: 1, content: table.encode(content) }) };
}

// The source applies a follower's revocations before its own records replace the follower's.
import type { KnownRegion, Revocation } from "../../../generated/record-types.ts";
import { applyNarrowing } from "../../../core/services/access/narrowings.ts";
import { mergeRevocation } from "../../../core/services/access/revocations.ts";
import { changeRecords, type PlannedRecords } from "../../../core/services/change-records.ts";
import { impliedRevocations } from "../../../core/services/exposure/shared-credentials.ts";
import { narrowedKind, revocationId } from "../../../core/services/regions/revocation-records.ts";
import type { Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr } from "../../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type { PushDeps } from "./push-documents.ts";
import { recordTables, identityHomeId } from "../../../core/storage/codecs/record-tables.ts";

/** In one Raft entry. */
export const revocationBatch = 200;
/** Each comes with a record, and changes one, that may hold ten policies. */
export const narrowingBatch = 10;

const { revocation: table, identityHome: homes } = recordTables;

/** Throws `MalformedBytesError` and the transport's errors. */
export async function mergeRevocations(
  { call, wire }: PushDeps,
  follower: KnownRegion,
  report: Fields<"FollowerReport">,
): Promise<void> {
  const { view } = call.deps.group;
  const received = (report.revocations ?? []).map((bytes) => table.decode(bytes));
  const merge = (batch: readonly Revocation[], first?: (records: PlannedRecords) => void) =>
    changeRecords(call, (records) => {
      first?.(records);
      for (const each of batch) {
        // The session key was replaced when that region was forgotten, and is in use again.
        if (each.kind === "keys-replaced" && follower.wasForgotten) {
          records.put(table, revocationId(each), each);
        } else mergeRevocation(records, each);
      }
      const home = records.get(homes, identityHomeId);
      // Rewrite `identity-home` to advance the fence, as a local revocation does.
      if (home !== undefined && records.writes.length > 0) records.put(homes, identityHomeId, home);
    });
  // These come first, because a narrower grant is accepted only in place of the wider one.
  const narrowings = received
    .filter((each) => each.kind === narrowedKind && !readRecord(view, table, revocationId(each)))
    .sort((one, other) => one.at - other.at);
  for (let at = 0; at < narrowings.length; at += narrowingBatch) {
    const batch = narrowings.slice(at, at + narrowingBatch);
    const offer = { owed: 1, narrowed: batch.map(({ holder }) => holder) };
    const { narrowed } = await wire.ask(follower, "offer", offer);
    const theirs = new Map(
      narrowed?.map((each) => [`${each.table} ${each.id}`, bytesOr(each.content)]),
    );
    await merge(batch, (records) => {
      for (const each of batch) applyNarrowing(records, each, theirs);
    });
  }
  const rest = [...(await impliedRevocations(call.deps, follower, received)), ...received];
  for (let at = 0; at < rest.length; at += revocationBatch) {
    await merge(rest.slice(at, at + revocationBatch));
  }
}

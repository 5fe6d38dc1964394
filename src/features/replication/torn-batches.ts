// An atomic batch is "torn", or partly applied, if it exceeds one replication batch or a replica
// fails. The sender lists each atomic batch's pending secrets. The receiver records the missing
// ones in the same entry as those that it stores, so that a failover can list them.
import type { TornBatchRecord } from "../../generated/record-types.ts";
import { counterOf, type Fields } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";

export interface PendingBatch {
  /** Empty for the placeholder that represents batches that could not be examined. */
  readonly token: string;
  readonly at: number;
  /** The batch's secrets whose replica lacks a change or has yet to be created. */
  readonly names: readonly string[];
}

const maxBatches = 100;
const maxNames = 20;
/** A placeholder for batches over the limit, and those that the sender could not examine. */
const unnamed = { token: "", at: 0, missing: 0, names: [] };

/** Says which secrets of each atomic batch are among `sent`, the names being delivered. */
export function batchParts(
  batches: readonly PendingBatch[],
  sent: readonly string[],
): Fields<"BatchPart">[] {
  const positions = new Map(sent.map((name, at) => [name, at]));
  const parts = batches.flatMap(({ token, at, names }) => {
    const items = names.flatMap((name) => positions.get(name) ?? []);
    const absent = names.filter((name) => !positions.has(name));
    const part = { token, atMs: at, items, absent: absent.length };
    return token === "" || items.length > 0
      ? [{ ...part, absentNames: absent.slice(0, maxNames) }]
      : [];
  });
  const torn = parts.filter(({ absent }) => absent > 0);
  if (torn.length <= maxBatches) return parts;
  return [...parts.filter(({ absent }) => absent === 0), ...torn.slice(0, maxBatches), {}];
}

export interface ArrivedItem {
  readonly name: string;
  readonly isStored: boolean;
}

/** Returns the batches that are torn once `items` are stored. Throws `MalformedBytesError`. */
export function tornAfter(
  known: readonly TornBatchRecord[],
  parts: readonly Fields<"BatchPart">[],
  items: readonly ArrivedItem[],
): readonly TornBatchRecord[] {
  const torn = new Map(known.map((batch) => [`${batch.token} ${batch.at}`, batch]));
  for (const part of parts) {
    const [token, at] = [textOr(part.token), counterOf(part.atMs, "the time of a batch")];
    const own = (part.items ?? []).flatMap((position) => items[position] ?? []);
    const key = `${token} ${at}`;
    if (token === "") torn.set(" 0", unnamed);
    else if (own.some(({ isStored }) => isStored)) {
      const batch = { token, at, ...missingFrom(part, own) };
      if (batch.missing > 0) torn.set(key, batch);
      else torn.delete(key);
    }
  }
  const named = [...torn.values()].filter(({ token }) => token !== "");
  const isCut = named.length > maxBatches || named.length < torn.size;
  return [...named.slice(0, maxBatches), ...(isCut ? [unnamed] : [])];
}

function missingFrom({ absent, absentNames }: Fields<"BatchPart">, own: readonly ArrivedItem[]) {
  const rejected = own.filter(({ isStored }) => !isStored).map(({ name }) => name);
  const names = [...rejected, ...(absentNames ?? [])].slice(0, maxNames);
  return { missing: rejected.length + (absent ?? 0), names };
}

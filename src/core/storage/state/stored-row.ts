// Converts a row change to its stored form: the key within its generation, and the bytes.
import { utf8 } from "../../../base/bytes.ts";
import { isJournal } from "../../machine/journal.ts";
import type { RowChange } from "../../machine/state-view.ts";
import {
  countersRowKey,
  joinTokensRowKey,
  keyringRowKey,
  memberRowKey,
  orderRowKey,
  policyRowKey,
  recordRowKey,
  removedRowKey,
  secretRowKey,
  valueRowKey,
  type KeyText,
} from "../codecs/keys.ts";
import { encodeJoinTokens, encodeMember, encodeRemovedNode } from "../codecs/member-fields.ts";
import {
  encodeCounters,
  encodeKeyring,
  encodePolicy,
  encodeRecord,
  encodeSecret,
  encodeValue,
} from "../codecs/row-codec.ts";
import { packed } from "../codecs/packed-versions.ts";

/**
 * Excludes the configuration, which is stored in the applied row, and derived rows, which are not
 * part of the state.
 */
export type RowOfState = Exclude<RowChange, { row: "configuration" | "index" | "event" }>;

type RowKind = RowOfState["row"];
type ChangeOf<Kind extends RowKind> = Extract<RowOfState, { row: Kind }>;

const keys: { readonly [Kind in RowKind]: (change: ChangeOf<Kind>) => KeyText } = {
  secret: ({ name }) => secretRowKey(name),
  value: ({ name, versionId }) => valueRowKey(name, versionId),
  policy: ({ name }) => policyRowKey(name),
  order: ({ order }) => orderRowKey(order),
  keyring: () => keyringRowKey,
  record: ({ place }) => recordRowKey(place),
  counters: () => countersRowKey,
  member: ({ nodeId }) => memberRowKey(nodeId),
  removed_node: ({ record }) => removedRowKey(record.nodeId),
  join_tokens: () => joinTokensRowKey,
};

export function rowKeyOf(change: RowOfState): KeyText {
  return (keys[change.row] as (change: RowOfState) => KeyText)(change);
}

export interface EncodedRow {
  /** `undefined`: the row is removed. */
  readonly payload: Uint8Array | undefined;
  /**
   * The decoded form to cache, for rows that the next command will read again. Other rows are
   * cached only when they are read: most values are not read soon after they are written.
   */
  readonly record?: object;
}

type Encoder<Change> = (change: Change) => EncodedRow;

const encoders: { readonly [Kind in RowKind]: Encoder<ChangeOf<Kind>> } = {
  secret: ({ record }) => {
    if (record === undefined) return { payload: undefined };
    const versions = packed(record.versions);
    const kept = versions === record.versions ? record : { ...record, versions };
    return { payload: encodeSecret(kept), record: kept };
  },
  value: ({ value }) => ({ payload: value && encodeValue(value) }),
  policy: ({ policy }) => ({ payload: policy === undefined ? undefined : encodePolicy(policy) }),
  order: ({ name }) => ({ payload: name === undefined ? undefined : utf8(name) }),
  keyring: ({ record }) => ({ payload: encodeKeyring(record) }),
  record: ({ place, record }) => {
    const payload = record && encodeRecord(record);
    return record !== undefined && isJournal(place.table) ? { payload, record } : { payload };
  },
  counters: ({ counters }) => ({ payload: encodeCounters(counters), record: counters }),
  member: ({ record }) => ({ payload: record && encodeMember(record) }),
  removed_node: ({ record }) => ({ payload: encodeRemovedNode(record) }),
  join_tokens: ({ tokens }) => ({ payload: encodeJoinTokens(tokens) }),
};

export function encodeRow(change: RowOfState): EncodedRow {
  return (encoders[change.row] as Encoder<RowOfState>)(change);
}

// Encodes and decodes log entries, and computes the hash chain that links each to its predecessor.
import { hasSameBytes, ownBytes, setU64 } from "../../../base/bytes.ts";
import { logIndex, term } from "../../../base/ids.ts";
import type { Entry } from "../../raft/input.ts";
import { hashParts } from "./state-digest.ts";
import { counterOf, decodeAs, encodeAs, internal, MalformedBytesError } from "./internal-codec.ts";
import { bytesOr } from "./message-fields.ts";

/** An entry with its encoding, which is identical on every node's disk and on the network. */
export interface StoredEntry extends Entry {
  /** The first 16 bytes of the SHA-256 of the previous chain hash and this entry. */
  readonly chain: Uint8Array;
  /** The encoded LogEntry. */
  readonly bytes: Uint8Array;
}

/** In bytes. */
export const chainLength = 16;

/** Includes the field's tag and length. Fields are encoded in order, so the payload precedes it. */
const chainFieldLength = 2 + chainLength;

/** Term, index and kind, as the chain covers them. */
const headerLength = 8 + 8 + 1;

/** The chain hash before the log's first entry. */
export const rootChain: Uint8Array = new Uint8Array(chainLength);

type KindCode = ReturnType<typeof internal.LogEntry.decode>["kind"];

const kindCodes: Readonly<Record<Entry["kind"], KindCode>> = {
  empty: internal.EntryKind.ENTRY_KIND_EMPTY,
  command: internal.EntryKind.ENTRY_KIND_COMMAND,
  membership: internal.EntryKind.ENTRY_KIND_MEMBERSHIP,
  leave_joint: internal.EntryKind.ENTRY_KIND_LEAVE_JOINT,
};

function chainOf(before: Uint8Array, entry: Entry): Uint8Array {
  const header = new Uint8Array(headerLength);
  setU64(header, 0, entry.term);
  setU64(header, 8, entry.index);
  header[16] = kindCodes[entry.kind];
  const digest = hashParts([before, header, entry.payload], "binary");
  const chain = new Uint8Array(chainLength);
  for (let at = 0; at < chainLength; at += 1) chain[at] = digest.charCodeAt(at);
  return chain;
}

/**
 * Encodes an entry as the successor of the one with chain hash `before`. The result's `payload` is
 * a view into its `bytes`, which share no buffer with other data, because entries are long-lived.
 */
export function storeEntry(before: Uint8Array, entry: Entry): StoredEntry {
  const { index, payload, kind } = entry;
  const chain = chainOf(before, entry);
  const fields = { term: entry.term, index, kind: kindCodes[kind], payload, chain };
  const bytes = ownBytes(encodeAs(internal.LogEntry, fields));
  const end = bytes.length - chainFieldLength;
  const within = bytes.subarray(end - payload.length, end);
  return { term: entry.term, index, kind, payload: within, chain, bytes };
}

/** Throws `MalformedBytesError`. The caller must verify the chain. */
export function decodeEntry(bytes: Uint8Array): StoredEntry {
  const message = decodeAs(internal.LogEntry, bytes, "a log entry");
  return {
    term: term(counterOf(message.term, "an entry's term")),
    index: logIndex(counterOf(message.index, "an entry's index")),
    kind: kindOf(message.kind),
    payload: bytesOr(message.payload),
    chain: bytesOr(message.chain),
    bytes,
  };
}

/** Whether the entry is unaltered and is the successor of the one with chain hash `before`. */
export function isChained(before: Uint8Array, entry: StoredEntry): boolean {
  return hasSameBytes(chainOf(before, entry), entry.chain);
}

const kinds = Object.keys(kindCodes) as Entry["kind"][];

function kindOf(code: KindCode): Entry["kind"] {
  const kind = kinds.find((known) => kindCodes[known] === code);
  if (kind !== undefined) return kind;
  throw new MalformedBytesError(`Cannot read a log entry: its kind ${code} is not known`);
}

// Log entries as bytes and back, and the chain that ties each to the one before.
import { hasSameBytes, ownBytes, setU64 } from "../../base/bytes.ts";
import { logIndex, term } from "../../base/ids.ts";
import type { Entry } from "../../raft/input.ts";
import { hashParts } from "./state-digest.ts";
import { counterOf, decodeAs, encodeAs, internal, MalformedBytesError } from "./internal-codec.ts";
import { bytesOr } from "./message-fields.ts";

/** An entry with the bytes it has on every disk and every wire. */
export interface StoredEntry extends Entry {
  /** First 16 bytes of SHA-256 over the chain before and this entry. */
  readonly chain: Uint8Array;
  /** The encoded LogEntry. */
  readonly bytes: Uint8Array;
}

/** In bytes. */
export const chainLength = 16;

/** With what stands before it. The payload comes before that: fields are written in their order. */
const chainFieldLength = 2 + chainLength;

/** Term, index and kind, as the chain covers them. */
const headerLength = 8 + 8 + 1;

/** The chain of the log before its first entry. */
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
 * Writes an entry down after the one whose chain is `before`. Its payload is a part of its bytes,
 * and those share their memory with nothing else: a log keeps entries for long.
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

/** Throws `MalformedBytesError`. Whether the chain fits is for the caller to check. */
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

/** Whether the entry follows, unaltered, on the one whose chain is `before`. */
export function isChained(before: Uint8Array, entry: StoredEntry): boolean {
  return hasSameBytes(chainOf(before, entry), entry.chain);
}

const kinds = Object.keys(kindCodes) as Entry["kind"][];

function kindOf(code: KindCode): Entry["kind"] {
  const kind = kinds.find((known) => kindCodes[known] === code);
  if (kind !== undefined) return kind;
  throw new MalformedBytesError(`Cannot read a log entry: its kind ${code} is not known`);
}

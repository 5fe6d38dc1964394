// The region keeps one head of each chain, and a node that starts goes on from whatever its files
// hold: its next head would take the place of the one that gives away a cut. So it first writes
// that one into the trail, where every later head vouches for it.
import { readLink, type ChainHead } from "./chain.ts";
import { recordLines } from "./record-lines.ts";

/** What a record of the name `RecallAuditHead` tells: the head that the region had at a start. */
export interface RecalledHead extends ChainHead {
  /** The last whole record that the node found in its files then. */
  readonly foundSeq: number;
}

// A quotation mark inside a text has a backslash before it: no request can write this.
const mark = '"eventName":"RecallAuditHead"';

/** Those that the whole records of a file tell of. */
export function recalledHeads(file: Uint8Array): readonly RecalledHead[] {
  if (!Buffer.from(file.buffer, file.byteOffset, file.length).includes(mark)) return [];
  const heads: RecalledHead[] = [];
  for (const { text } of recordLines(file)) {
    if (!text.includes(mark) || readLink(text) === undefined) continue;
    const told = JSON.parse(text) as { readonly additionalEventData?: RecalledHead };
    if (told.additionalEventData !== undefined) heads.push(told.additionalEventData);
  }
  return heads;
}

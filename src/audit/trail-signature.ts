// The two records that anchor an audit log against being rewritten. A signature signs the record
// before it, and so all earlier ones. A recalled head is the head that the region had committed
// before the node started: the region keeps one head for each chain, so the next would otherwise
// overwrite the evidence of a truncation.
import { utf8 } from "../base/bytes.ts";
import { type ChainedRecord, type ChainHead, readLink, recordLines } from "./chain.ts";

export interface TrailSigner {
  sign(message: Uint8Array): Uint8Array;
}

/** Whether the region whose trail it is has signed the message. */
export type IsSigned = (message: Uint8Array, signature: Uint8Array) => boolean;

/** What a record of the name `SignAuditTrail` tells. */
export interface TrailSignature {
  /** How far the node had applied the region's log: what was changed by then, and what was not. */
  readonly appliedIndex: number;
  /** Since some moment in the life of the machine: it goes on when somebody sets the clock. */
  readonly monotonicMs: number;
  /** Base64. */
  readonly signature: string;
}

export function signatureOn(
  before: ChainHead,
  signer: TrailSigner,
  told: Omit<TrailSignature, "signature">,
): TrailSignature {
  const signature = signer.sign(messageOn(before, told.appliedIndex));
  return { ...told, signature: Buffer.from(signature).toString("base64") };
}

/** Whether `record`, whose text this is, rightly signs what is before it. */
export function isRightlySigned(record: ChainedRecord, text: string, isSigned: IsSigned): boolean {
  const { chainId, seq, prev } = record;
  const { additionalEventData } = JSON.parse(text) as {
    readonly additionalEventData?: Partial<TrailSignature>;
  };
  const { appliedIndex = 0, signature = "" } = additionalEventData ?? {};
  const message = messageOn({ chainId, seq: seq - 1, hash: prev }, appliedIndex);
  return isSigned(message, Uint8Array.from(Buffer.from(signature, "base64")));
}

// A quotation mark inside a text has a backslash before it: no request can write this.
export function isSignature(text: string): boolean {
  return text.includes('"eventName":"SignAuditTrail"');
}

function messageOn({ chainId, seq, hash }: ChainHead, appliedIndex: number): Uint8Array {
  return utf8(["holdfast/audit/signature/v1", chainId, seq, hash, appliedIndex].join("\n"));
}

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

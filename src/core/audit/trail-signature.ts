// The two records that anchor an audit log against being rewritten. A signature signs the record
// before it, and so all earlier ones. A recalled head is the head that the region had committed
// before the node started: the region keeps one head for each chain, so the next would otherwise
// overwrite the evidence of a truncation.
import { utf8 } from "../../base/bytes.ts";
import { type ChainedRecord, type ChainHead, readLink, recordLines } from "./chain.ts";

export interface TrailSigner {
  sign(message: Uint8Array): Uint8Array;
}

/** Verifies a signature against the public key of the region that owns the audit log. */
export type IsSigned = (message: Uint8Array, signature: Uint8Array) => boolean;

/** The data of a `SignAuditTrail` record. */
export interface TrailSignature {
  /** The node's applied Raft log index, which shows which changes preceded the signature. */
  readonly appliedIndex: number;
  /** Monotonic time from an arbitrary origin, unaffected by changes to the wall clock. */
  readonly monotonicMs: number;
  /** Base64. */
  readonly signature: string;
}

export function signatureOn(
  before: ChainHead,
  signer: TrailSigner,
  fields: Omit<TrailSignature, "signature">,
): TrailSignature {
  const signature = signer.sign(messageOn(before, fields.appliedIndex));
  return { ...fields, signature: Buffer.from(signature).toString("base64") };
}

/** Whether `record`, whose line is `text`, holds a valid signature of the preceding record. */
export function isRightlySigned(record: ChainedRecord, text: string, isSigned: IsSigned): boolean {
  const { chainId, seq, prev } = record;
  const { additionalEventData } = JSON.parse(text) as {
    readonly additionalEventData?: Partial<TrailSignature>;
  };
  const { appliedIndex = 0, signature = "" } = additionalEventData ?? {};
  const message = messageOn({ chainId, seq: seq - 1, hash: prev }, appliedIndex);
  return isSigned(message, Uint8Array.from(Buffer.from(signature, "base64")));
}

// Quotation marks are escaped inside JSON strings, so a request cannot forge this marker.
export function isSignature(text: string): boolean {
  return text.includes('"eventName":"SignAuditTrail"');
}

function messageOn({ chainId, seq, hash }: ChainHead, appliedIndex: number): Uint8Array {
  return utf8(["holdfast/audit/signature/v1", chainId, seq, hash, appliedIndex].join("\n"));
}

/** The data of a `RecallAuditHead` record: the region's committed head when the node started. */
export interface RecalledHead extends ChainHead {
  /** The sequence number of the last intact record that the node then found in its files. */
  readonly foundSeq: number;
}

// Quotation marks are escaped inside JSON strings, so a request cannot forge this marker.
const mark = '"eventName":"RecallAuditHead"';

/** The recalled heads in a file's intact records. */
export function recalledHeads(file: Uint8Array): readonly RecalledHead[] {
  if (!Buffer.from(file.buffer, file.byteOffset, file.length).includes(mark)) return [];
  const heads: RecalledHead[] = [];
  for (const { text } of recordLines(file)) {
    if (!text.includes(mark) || readLink(text) === undefined) continue;
    const fields = JSON.parse(text) as { readonly additionalEventData?: RecalledHead };
    if (fields.additionalEventData !== undefined) heads.push(fields.additionalEventData);
  }
  return heads;
}

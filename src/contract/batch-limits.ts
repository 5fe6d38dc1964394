// Apart from batch.ts, which loads the codecs.

/** A batch must fit into a forwarded request (4 MiB of JSON) and into a log entry (3 MiB). */
export const batchLimits = { changes: 500, bytes: 2.5 * 1024 * 1024 } as const;

/** Of the JSON of a proposal's changes. */
export const maxProposalBytes = 512 * 1024;

/** Whether the operation's request holds a batch, and so may be larger than others. */
export function hasBatch(operation: string): boolean {
  return operation === "ChangeSecrets" || operation === "CreateProposal";
}

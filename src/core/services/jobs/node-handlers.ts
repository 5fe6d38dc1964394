// Takes what nodes report to the leader: reads, credential use and audit heads.
import { storedSecretArn } from "../../../base/arn.ts";
import { dayMs } from "../../secrets/limits.ts";
import { noteCredentialUses } from "../access/manage-credentials.ts";
import { auditHeadHandlers } from "./audit-heads.ts";
import { propose, type Handler } from "../operation-call.ts";

/** Internal only: no public API exposes this operation. */
const noteAccesses: Handler<"NoteAccesses"> = async (call, request) => {
  // A stored access date never decreases, so a node with a fast clock must not set a future one.
  const today = Math.floor(call.deps.clock.now() / dayMs);
  const day = Math.min(request.day, today);
  // The reporting node took each ARN from the replicated state, so it needs no validation.
  const reads = request.reads.map(({ name, arn, versionIds, createdAt }) => ({
    name,
    arn: storedSecretArn(arn),
    versionIds,
    ...(createdAt?.length === versionIds.length && { createdAt }),
  }));
  await propose(call, { kind: "note_accesses", day, reads });
  return {};
};

export const nodeHandlers = {
  NoteAccesses: noteAccesses,
  NoteCredentialUses: noteCredentialUses,
  ...auditHeadHandlers,
};

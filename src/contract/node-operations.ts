// What the nodes of a region ask of its leader by themselves. No public wire has them, and no
// principal but a node may call them.
import { noteAccessesMax } from "./limits.ts";
import { longSecretName, secretArn, versionId } from "./member-shapes.ts";
import { operation } from "./operation.ts";
import { integer, listOf, required, structure, text } from "./shape.ts";

const noteAccesses = operation(
  "lead",
  {
    day: required(integer({ min: 0 })),
    reads: required(
      listOf(
        structure({
          name: required(longSecretName),
          arn: required(secretArn),
          versionIds: required(listOf(versionId, { min: 1 })),
        }),
        { min: 1, max: noteAccessesMax },
      ),
    ),
  },
  {},
);

/** Which access keys and tokens were used on a day. */
const noteCredentialUses = operation(
  "lead",
  {
    day: required(integer({ min: 0 })),
    credentials: required(listOf(text({ min: 1, max: 128 }), { min: 1, max: noteAccessesMax })),
  },
  {},
);

/** How far the audit trail has come of the node that asks. */
const noteAuditHead = operation(
  "lead",
  {
    chainId: required(text({ min: 1, max: 200 })),
    seq: required(integer({ min: 1 })),
    hash: required(text({ min: 64, max: 64, pattern: "[0-9a-f]+" })),
  },
  {},
);

const announceListener = operation(
  "write",
  { nodeId: required(text({ min: 1, max: 64 })), address: required(text({ min: 1, max: 300 })) },
  {},
);

export const nodeOperations = {
  NoteAccesses: noteAccesses,
  NoteCredentialUses: noteCredentialUses,
  NoteAuditHead: noteAuditHead,
  AnnounceListener: announceListener,
} as const;

// Applications encrypt their own data with the region's keys, through the calls of AWS KMS.
import { defineFeature, type NodeParts, type Running } from "../../core/feature/feature.ts";
import type { OperationOf } from "../../contract/operations.ts";
import type { Checks } from "../../core/services/extensions.ts";
import type { HandlersFor } from "../../core/services/operation-call.ts";
import { grants } from "../grants/feature.ts";
import { dataHandlers } from "./data-handlers.ts";
import { describeKeyUse } from "./describe-use.ts";
import { keyChecks } from "./health.ts";
import { deleteKeyGrant, putKeyGrant } from "./key-grants.ts";
import { KeyLife } from "./key-life.ts";
import { KeyUses, noteKeyUse, type KeyUsesDeps } from "./key-uses.ts";
import { encryptionRequirements } from "./requirements.ts";
import { VersionJob, type VersionJobDeps } from "./version-job.ts";

export const encryption = defineFeature({
  name: "encryption",
  dependents: {},
  needs: [grants],
  calls: ["otherRegions"],
  requirements: encryptionRequirements,
  start: (node: NodeParts) =>
    startEncryption({
      ...node,
      backup: () => node.health.status().backup,
      send: (caller, request) => node.dispatcher.call("NoteKeyUse", caller, request),
    }),
});

export interface RunningEncryption extends Running {
  readonly handlers: HandlersFor<OperationOf<"Encryption"> | "NoteKeyUse">;
  readonly hooks: { readonly applicationKeys: KeyLife };
  readonly checks: Checks<"keys">;
  readonly provides: VersionJob;
}

export function startEncryption(deps: KeyUsesDeps & VersionJobDeps): RunningEncryption {
  const job = new VersionJob(deps);
  const uses = new KeyUses(deps, job);
  return {
    handlers: {
      ...dataHandlers(uses),
      DescribeKeyUse: describeKeyUse(deps.backup),
      PutKeyGrant: putKeyGrant,
      DeleteKeyGrant: deleteKeyGrant,
      NoteKeyUse: noteKeyUse,
    },
    hooks: { applicationKeys: new KeyLife(deps.services, job) },
    checks: keyChecks(deps.backup),
    provides: job,
    close: () => Promise.all([job.close(), uses.close()]),
  };
}

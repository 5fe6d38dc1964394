// Who may allow destinations, and who may manage a sync.
import type { OperationOf } from "../../contract/operations.ts";
import {
  own,
  unlessDenied,
  type PendingRequirements,
  type RequirementTable,
  type Scope,
} from "../../core/services/requirements.ts";
import { folderIn, onFolder, toIssue } from "../grants/api.ts";

interface OfFolder {
  readonly prefix?: string | undefined;
}

/** A sync gives the values to the readers of its destination, as a token does to its holder. */
const toSend = (scope: Scope, request: OfFolder) => toIssue(scope, folderIn(request), "read");
const onOwnFolder = (scope: Scope, request: OfFolder) => [onFolder(scope, folderIn(request))];

export const syncRequirements: RequirementTable<OperationOf<"Syncs">, PendingRequirements> = {
  AllowSyncDestination: (scope) => [own(scope)],
  DisallowSyncDestination: (scope) => [own(scope)],
  CreateSync: toSend,
  UpdateSync: toSend,
  ResumeSync: toSend,
  RunSync: onOwnFolder,
  PauseSync: onOwnFolder,
  DeleteSync: onOwnFolder,
  // The handler lists only the syncs of the environments that the caller may see.
  ListSyncs: (scope, request) => [unlessDenied(onFolder(scope, folderIn(request)))],
};

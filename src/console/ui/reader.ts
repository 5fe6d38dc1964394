// The calls that the shared rules of environments make, through the console.
import type { CopyClient } from "../../features/environments/shared/copy-steps.ts";
import type { EnvironmentClient } from "../../features/environments/shared/read-definitions.ts";
import type { planShares } from "../../features/environments/shared/shares.ts";
import { call, callDryRun } from "../api.ts";
import { read } from "./calls.ts";
import type { SyncClient } from "../../features/environments/shared/visible-syncs.ts";

export const reader: EnvironmentClient & SyncClient = {
  checkPermissions: (request = {}) => read("CheckPermissions", request),
  describeSecret: (request) => read("DescribeSecret", request),
  getEnvironment: (request = {}) => read("GetEnvironment", request),
  listEnvironments: (request = {}) => read("ListEnvironments", request),
  listSyncs: (request = {}) => read("ListSyncs", request),
};

export const sharer: Parameters<typeof planShares>[0] = {
  ...reader,
  // The rules of shares send a batch only to learn which sources it needs.
  changeSecrets: (request = {}) => callDryRun("ChangeSecrets", request),
  listGrants: (request = {}) => read("ListGrants", request),
  putGrant: (request) => call("PutGrant", request),
  deleteGrant: (request) => call("DeleteGrant", request),
};

export const copier: CopyClient = {
  ...reader,
  ...sharer,
  listApprovalRules: (request = {}) => read("ListApprovalRules", request),
  putApprovalRule: (request) => call("PutApprovalRule", request),
  setEnvironmentProtection: (request) => call("SetEnvironmentProtection", request),
};

// The permissions for region-wide operations: membership, backups, reports, other regions,
// webhooks, and the internal requests that nodes send to their leader.
import type { RegionIdentity } from "../../../base/arn.ts";
import type { nodeRows } from "../../../contract/operation-table.ts";
import type { OperationOf, StreamName } from "../../../contract/operations.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { unlimited } from "../access/requirements.ts";
import { identityHomeId } from "../regions/identity-home.ts";
import { ownedByNode } from "../node-caller.ts";
import {
  listing,
  nothing,
  onRegion,
  own,
  type Permission,
  type RequirementTable,
  type Scope,
  toList,
} from "../requirements.ts";
import type { orphanRequirements } from "../../../features/replication/operations/orphan-requirements.ts";

export const toBackUp: Permission = own({ operation: "CreateBackup", context: {} });

export function webhookArn({ region, account }: RegionIdentity, name: string): string {
  return `arn:aws:holdfast:${region}:${account}:webhook/${name}`;
}

function onWebhook(scope: Scope, { name }: { readonly name?: string }): readonly Permission[] {
  const arn = name && webhookArn(scope.deps.identity, name);
  return [own(scope, arn === undefined ? undefined : { named: arn, arn })];
}

type Name =
  | Exclude<
      OperationOf<"Cluster" | "Reports" | "Regions" | "Webhooks">,
      keyof typeof orphanRequirements
    >
  | StreamName
  | "Status"
  | Exclude<keyof typeof nodeRows, "IssueLease" | "NotePeople">;

export const clusterRequirements: RequirementTable<Name> = {
  Status: nothing,
  // Each check is skipped for a caller who may not see its findings.
  CheckHealth: nothing,
  ListMembers: onRegion,
  // A member receives the region's keys.
  InviteMember: unlimited,
  ListJoinTokens: onRegion,
  RevokeJoinToken: onRegion,
  PromoteMember: onRegion,
  ReplaceMember: onRegion,
  RemoveMember: onRegion,
  TransferLeadership: onRegion,
  RotateCa: onRegion,
  DescribeCa: onRegion,
  ListAuditHeads: onRegion,
  ResumeCluster: onRegion,
  DismissFollowUp: onRegion,
  ListExposures: (scope) => [own(scope), listing],
  CreateBackup: () => [toBackUp],
  Watch: (scope) => [toList(scope)],

  SearchAudit: onRegion,
  GetUsage: onRegion,
  ListUnusedSecrets: onRegion,

  ListRegions: onRegion,
  // A peer receives the values that are replicated to it, without GetSecretValue.
  InviteRegion: unlimited,
  JoinRegion: unlimited,
  ForgetRegion: (scope, { stolen }) => (stolen === true ? unlimited(scope) : onRegion(scope)),
  *CompareRegion(scope, { decide }) {
    yield own(scope);
    if (decide === true) yield own({ operation: "FailOver", context: {} });
  },
  ShareIdentities: unlimited,
  FollowIdentities: unlimited,
  // Sends values and credentials to another region, and starts sharing identities if necessary.
  *ProtectRegion(scope, { to = "" }) {
    yield* unlimited(scope);
    const home = scope.records.get(recordTables.identityHome, identityHomeId);
    if (home?.regions.includes(to) !== true) {
      yield own({ operation: "ShareIdentities", context: {} });
    }
  },
  UnprotectRegion: onRegion,
  ListProtection: onRegion,
  // The findings name secrets.
  CheckReadiness: (scope) => [own(scope), listing],
  // Standing in for a region changes the effect here of every policy that names that region.
  SetStandIn: (scope, { enabled }) => (enabled === false ? onRegion(scope) : unlimited(scope)),
  SwitchOver: onRegion,
  FailOver: onRegion,
  FailBack: onRegion,
  ListOrphans: onRegion,

  CreateWebhook: onWebhook,
  ListWebhooks: onRegion,
  DescribeWebhook: onWebhook,
  TestWebhook: onWebhook,
  DeleteWebhook: onWebhook,

  NoteAccesses: onRegion,
  NoteCredentialUses: onRegion,
  // The ID of an audit chain or a usage batch starts with the ID of the node that owns it.
  NoteAuditHead: (scope, { chainId }) => ownedByNode(scope, chainId?.split("/")[0], chainId),
  NoteUsage: (scope, { id }) => ownedByNode(scope, id?.split("/")[0], id),
  NoteCertificates: (scope, { nodeId }) => ownedByNode(scope, nodeId, nodeId),
  AnnounceListener: (scope, { nodeId }) => ownedByNode(scope, nodeId, nodeId),
};

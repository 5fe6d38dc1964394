// Lists the write operations that protected environments never hold up, each with its reason. The
// server checks every other write, so such an operation's request needs `override_protection`. A
// test fails while a write operation has neither that field nor a row.
//
// Some steps of checked operations are exempt too, such as a change of tags. write-steps.ts in the
// environments feature lists those.
import type { OperationName } from "./operations.ts";

interface Exemption {
  readonly reason: string;
  readonly operations: readonly OperationName[];
}

const exemptions: readonly Exemption[] = [
  {
    reason: "It may be a revocation, which nothing may hold up.",
    operations: [
      // Identities and their policies.
      "CreatePrincipal",
      "UpdatePrincipal",
      "DeletePrincipal",
      "CreateGroup",
      "DeleteGroup",
      "AddToGroup",
      "RemoveFromGroup",
      "PutPolicy",
      "CreatePolicy",
      "CreatePolicyVersion",
      "SetDefaultPolicyVersion",
      "DeletePolicyVersion",
      "TagPolicy",
      "DeletePolicy",
      "AttachPolicy",
      "DetachPolicy",
      "PutResourcePolicy",
      "DeleteResourcePolicy",
      "PutIdentityProvider",
      "UpdateIdentityProvider",
      "DeleteIdentityProvider",
      "BindIdentity",
      "UnbindIdentity",
      "SetSingleSignOn",
      "RegisterManagingService",
      "DeregisterManagingService",
      "ReleaseSecret",
      "ReassignAddress",
      "Offboard",
      "Reinstate",
      // Credentials, sessions and leases.
      "CreateAccessKey",
      "UpdateAccessKey",
      "DeleteAccessKey",
      "CreateToken",
      "UpdateToken",
      "DeleteToken",
      "CreateServiceToken",
      "RenewServiceToken",
      "RevokeServiceToken",
      "EndSessions",
      "RedeemConsoleLink",
      "EndConsoleSession",
      "IssueLease",
      "UpdateLeasedSecret",
      "RevokeLeases",
      // Grants.
      "PutGrant",
      "DeleteGrant",
      "PutApprovalRule",
      "DeleteApprovalRule",
      "RequestAccess",
      "ApproveAccessRequest",
      "RejectAccessRequest",
      "EndAccessRequest",
      // Syncs. An update can take variables away from a destination.
      "DisallowSyncDestination",
      "UpdateSync",
      "PauseSync",
      "DeleteSync",
      // Access to keys.
      "DisableKey",
      "PutKeyPolicy",
      "TagKey",
      "UntagKey",
      "PutKeyGrant",
      "DeleteKeyGrant",
    ],
  },
  {
    reason: "A database's new password must become current, or the old one return.",
    operations: [
      "CancelRotateSecret",
      "RetryRotation",
      "AbandonRotation",
      "AcceptObjections",
      "RegisterRotationFunction",
      "RemoveRotationFunction",
    ],
  },
  {
    reason: "A failover or a repair of replication must work whatever state an environment is in.",
    operations: [
      "ReplicateSecretToRegions",
      "StopReplicationToReplica",
      "InviteRegion",
      "JoinRegion",
      "ForgetRegion",
      "CompareRegion",
      "ShareIdentities",
      "FollowIdentities",
      "ProtectRegion",
      "UnprotectRegion",
      "SetStandIn",
      "SwitchOver",
      "FailOver",
      "FailBack",
      "DiscardOrphan",
    ],
  },
  {
    reason: "Protection must be able to end, and its start changes no read.",
    operations: ["SetEnvironmentProtection"],
  },
  {
    reason: "It changes nothing that a read of an environment uses.",
    operations: [
      "CreateKey",
      "UpdateKeyDescription",
      "EnableKey",
      "CancelKeyDeletion",
      "RotateKeyOnDemand",
      "EnableKeyRotation",
      "DisableKeyRotation",
      "CreateProposal",
      "RejectProposal",
      "WithdrawProposal",
      "CreateWebhook",
      "DeleteWebhook",
      "AllowSyncDestination",
      "CreateSync",
      "ResumeSync",
      "InviteMember",
      "RevokeJoinToken",
      "PromoteMember",
      "ReplaceMember",
      "RemoveMember",
      "TransferLeadership",
      "RotateCa",
      "ResumeCluster",
      "DismissFollowUp",
      "FinishRetirement",
      "NoteKeyUse",
      "NotePeople",
      "NoteCertificates",
      "AnnounceListener",
    ],
  },
];

export const exemptOperations: ReadonlySet<OperationName> = new Set(
  exemptions.flatMap(({ operations }) => operations),
);

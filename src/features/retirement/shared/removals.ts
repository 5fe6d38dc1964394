// The request that removes each kind of item. The server authorizes it, and the client sends it.
import type { PublicOperationName } from "../../../contract/operations.ts";
import type { RetirementItem } from "../../../generated/public-contract.ts";

export type Item = Partial<RetirementItem>;
export type Removal = readonly [operation: PublicOperationName, request: object];

interface Kind {
  readonly noun: string;
  /** A retirement only lists the kinds without this, because they may serve other folders too. */
  readonly toRemoval?: (item: Item) => Removal;
}

const deleteSecret = ({ id }: Item): Removal => ["DeleteSecret", { secretId: id }];
const deleteGrant = ({ id, prefix }: Item): Removal => ["DeleteGrant", { holder: id, prefix }];

const kinds = {
  secret: { noun: "secret", toRemoval: deleteSecret },
  leased_secret: { noun: "leased secret", toRemoval: deleteSecret },
  logins: { noun: "leased logins", toRemoval: ({ id }) => ["RevokeLeases", { secretId: id }] },
  replicas: {
    noun: "replicas",
    toRemoval: ({ id, regions }) => [
      "RemoveRegionsFromReplication",
      { secretId: id, removeReplicaRegions: regions },
    ],
  },
  service_token: {
    noun: "service token",
    toRemoval: ({ id, prefix }) => ["RevokeServiceToken", { name: id, prefix }],
  },
  sync: { noun: "sync", toRemoval: ({ id, prefix }) => ["DeleteSync", { name: id, prefix }] },
  grant: { noun: "grant", toRemoval: deleteGrant },
  share: { noun: "share", toRemoval: deleteGrant },
  approval_rule: {
    noun: "approval rule",
    toRemoval: ({ prefix, level }) => ["DeleteApprovalRule", { prefix, level }],
  },
  access_request: { noun: "access request", toRemoval: ({ id }) => ["EndAccessRequest", { id }] },
  proposal: {
    noun: "proposal",
    toRemoval: ({ id: proposalId, isOwn }) =>
      isOwn === true
        ? ["WithdrawProposal", { proposalId }]
        : ["RejectProposal", { proposalId, reason: "Its environment was retired." }],
  },
  webhook: { noun: "webhook", toRemoval: ({ id }) => ["DeleteWebhook", { name: id }] },
  past: { noun: "history", toRemoval: ({ prefix }) => ["FinishRetirement", { folder: prefix }] },
  retired_secret: {
    noun: "deleted secret",
    toRemoval: ({ id }) => ["DeleteSecret", { secretId: id, forceDeleteWithoutRecovery: true }],
  },
  policy: { noun: "policy" },
  replication_rule: { noun: "replication rule" },
} satisfies Readonly<Record<string, Kind>>;

export type ItemKind = keyof typeof kinds;

/** A later release may list a kind that this one does not know. */
function findKind({ kind }: Item): Kind | undefined {
  return Object.entries<Kind>(kinds).find(([name]) => name === kind)?.[1];
}

export function findRemoval(item: Item): Removal | undefined {
  return findKind(item)?.toRemoval?.(item);
}

export function nameKind(item: Item): string {
  return findKind(item)?.noun ?? String(item.kind);
}

// Membership operations: list, invite, promote, replace and remove a region's members, and transfer
// leadership. The rules for a membership change itself are enforced in consensus/.
import { RefusedError, refuseCall } from "../../../contract/errors/errors.ts";
import { nodeId, type NodeId } from "../../../base/ids.ts";
import { numberedNodeId, withAddresses } from "../../../contract/join-token.ts";
import type { ClusterMember, InviteMemberRequest } from "../../../generated/public-contract.ts";
import type { Member } from "../../consensus/membership/region-membership.ts";
import { isUsed } from "../../machine/membership.ts";
import type { StateView } from "../../machine/state-view.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import { readAuthority } from "./region-authority.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { hex } from "../../../base/bytes.ts";
import { tokenDigest } from "../../consensus/membership/join-admission.ts";
import { recordCreator } from "./join-tokens.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

/** 15 minutes: an operator requests a join token just before starting the new node. */
const defaultLifetimeSeconds = 900;

/** Converts a member to its API representation. */
export function memberView({
  nodeId: id,
  standing,
  addresses,
  progress,
  site,
  roundTripMs,
  isPreferredLeader,
}: Member): Omit<ClusterMember, "certificateExpiresAt"> {
  return {
    nodeId: id,
    ...(addresses === undefined
      ? {}
      : {
          peerAddress: addresses.peer,
          grpcAddress: addresses.grpc,
          httpsAddress: `https://${addresses.https}`,
        }),
    standing,
    ...(site !== undefined && { site }),
    ...(roundTripMs !== undefined && { roundTripMs }),
    ...(isPreferredLeader && { preferredLeader: true }),
    ...(progress === undefined
      ? {}
      : { matchIndex: progress.matchIndex, active: progress.isActive, mode: progress.mode }),
  };
}

export const listMembers: Handler<"ListMembers"> = async (call) => {
  const { membership, identity } = call.deps;
  const { clusterId, leader, lastIndex, isChanging, members } = membership.members();
  return {
    clusterId,
    region: identity.region,
    leader,
    lastIndex,
    changing: isChanging,
    members: members.map(memberView),
  };
};

export const inviteMember: Handler<"InviteMember"> = async (call, request) => {
  const invitation = await invite(call, request);
  const digest = hex(tokenDigest(invitation.token.split("@")[0] ?? ""));
  return { ...invitation, tokenId: await recordCreator(call, digest, invitation.expiresAt) };
};

/** Creates a join token, without authorizing the caller. Must run on the leader. */
export async function invite(
  { deps, caller }: Pick<OperationCall, "deps" | "caller">,
  { nodeId: given, lifetimeSeconds, learner }: InviteMemberRequest,
): Promise<ResponseOf<"InviteMember"> & { readonly token: string; readonly expiresAt: number }> {
  const { membership, identity, group } = deps;
  const invited = nodeId(given ?? nextNodeId(group.view, identity.region));
  const { token: secret, expiresAt } = await membership.invite(invited, {
    deadlineMs: caller.deadlineMs,
    lifetimeMs: (lifetimeSeconds ?? defaultLifetimeSeconds) * 1_000,
    becomes: learner === true ? "learner" : "voter",
  });
  const { clusterId, members } = membership.members();
  const through = members.flatMap(({ addresses }) => (addresses ? [addresses.peer] : []));
  const token = withAddresses(secret, enrollmentAddresses(group.view, members));
  return { clusterId, region: identity.region, nodeId: invited, token, expiresAt, through };
}

/** The addresses at which a joining node requests certificates. Empty without a built-in CA. */
function enrollmentAddresses(view: StateView, members: readonly Member[]): readonly string[] {
  if (readAuthority(view) === undefined) return [];
  return members.flatMap(
    (member) => readRecord(view, recordTables["region-listener"], member.nodeId)?.address ?? [],
  );
}

/** The first `<region>-n<number>` that is not a member, a removed node or an invited one. */
function nextNodeId(view: StateView, region: string): NodeId {
  const invited = view.joinTokens().map((token) => token.nodeId);
  for (let number = 1; ; number += 1) {
    const id = numberedNodeId(region, number);
    if (!isUsed(view, id) && !invited.includes(id)) return id;
  }
}

export const promoteMember: Handler<"PromoteMember"> = async (call, { nodeId: promoted }) => {
  const { deadlineMs } = call.caller;
  const options = { deadlineMs, replacing: undefined };
  await call.deps.membership.promote(nodeId(promoted), options);
  return {};
};

/** If the replacement is already a voter, only the removal of the old member remains. */
export const replaceMember: Handler<"ReplaceMember"> = async (
  call,
  { nodeId: replaced, replacementId },
) => {
  if (replaced === replacementId) throw itself();
  const { membership } = call.deps;
  const { deadlineMs } = call.caller;
  const { members } = membership.members();
  const [old, replacement] = [needMember(members, replaced), needMember(members, replacementId)];
  if (replacement.standing === "learner") {
    const replacing = nodeId(replaced);
    await membership.promote(nodeId(replacementId), { deadlineMs, replacing });
  } else {
    requireNotSwapped(old, replacement);
    await membership.remove(nodeId(replaced), { deadlineMs, safety: "kept" });
  }
  return {};
};

/** With the two IDs in the wrong order, the new node would be removed and the dead one kept. */
function requireNotSwapped(old: Member, replacement: Member): void {
  const isOldJoining = old.standing === "learner" && old.progress?.isActive === true;
  if (!isOldJoining && replacement.progress?.isActive !== false) return;
  const problem = isOldJoining
    ? `${old.nodeId} is a running learner and ${replacement.nodeId} already votes`
    : `the replacement ${replacement.nodeId} does not respond`;
  throw refuseCall("membership_change_impossible", {
    reason: `${problem}; name the node that goes first and the new node second`,
  });
}

export const removeMember: Handler<"RemoveMember"> = async (call, { nodeId: removed, force }) => {
  const { deadlineMs } = call.caller;
  const safety = force === true ? "forced" : "kept";
  await call.deps.membership.remove(nodeId(removed), { deadlineMs, safety });
  return {};
};

export const transferLeadership: Handler<"TransferLeadership"> = async (call, { nodeId: next }) => {
  const { deadlineMs } = call.caller;
  await call.deps.membership.transfer(nodeId(next), { deadlineMs });
  return {};
};

function needMember(members: readonly Member[], id: string): Member {
  const found = members.find((member) => member.nodeId === id);
  if (found === undefined) throw refuseCall("unknown_node", { node: id });
  return found;
}

function itself(): RefusedError {
  return refuseCall("validation_failed", {
    violations: [
      "Value at 'replacementId' failed to satisfy constraint: Member must not be nodeId",
    ],
  });
}

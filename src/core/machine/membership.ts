// Commands on the region's membership: join tokens, configuration changes and member addresses. A
// rejected change leaves the configuration unchanged. When a node stops being a member, the same
// step retires its ID permanently.
import { unreachable } from "../../base/assert.ts";
import { type Refusal, accept, refuse } from "../../contract/errors/errors.ts";
import { epochMs, type EpochMs, type NodeId } from "../../base/ids.ts";
import { without } from "../../base/objects.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { members, type Configuration } from "../raft/configuration.ts";
import {
  enterChange,
  isJoint,
  leaveJoint,
  problemWith,
  type MembershipChange,
} from "../raft/membership-change.ts";
import type { Applied } from "./applied.ts";
import type { Command } from "./command.ts";
import {
  joinTokensMax,
  type IntendedRole,
  type JoinTokenRecord,
  type MemberAddresses,
  type MemberRecord,
} from "./member-record.ts";
import type { RowChange, StateView } from "./state-view.ts";

/** Creates an expiring join token for one node, replacing any earlier token for that node. */
export interface CreateJoinToken {
  readonly kind: "create_join_token";
  /** SHA-256 of the token. */
  readonly digest: Uint8Array;
  readonly nodeId: NodeId;
  /** Measured from the time at which the command is applied. */
  readonly lifetimeMs: number;
  readonly intendedRole: IntendedRole;
}

export interface CreateJoinTokenReply {
  readonly expiresAt: EpochMs;
}

/** A joining node: its addresses and the digest of the join token that it presented. */
export interface Newcomer {
  readonly nodeId: NodeId;
  readonly addresses: MemberAddresses;
  readonly tokenDigest: Uint8Array;
}

/** Proposed as a `membership` entry, never as a `command`, because the Raft core must track it. */
export interface ChangeMembership {
  readonly kind: "change_membership";
  readonly change: MembershipChange;
  /** One for each of `change.addLearners`, in any order. */
  readonly newcomers: readonly Newcomer[];
}

export interface ChangeMembershipReply {
  readonly configuration: Configuration;
}

/** Updates a member's addresses, feature level and site, but not the Raft configuration. */
export interface AnnounceMember {
  readonly kind: "announce_member";
  readonly nodeId: NodeId;
  readonly addresses: MemberAddresses;
  /** If absent, the stored level is kept. */
  readonly featureLevel?: number;
  /** If absent, the stored site is removed. */
  readonly site?: string | undefined;
}

export type AnnounceMemberReply = Record<string, never>;

export type MembershipCommand = CreateJoinToken | ChangeMembership | AnnounceMember;

export function isOfMembers(command: Command): command is MembershipCommand {
  const { kind } = command;
  return kind === "create_join_token" || kind === "change_membership" || kind === "announce_member";
}

export function applyToMembers(view: StateView, command: MembershipCommand, at: EpochMs): Applied {
  switch (command.kind) {
    case "create_join_token":
      return createJoinToken(view, command, at);
    case "change_membership":
      return changeMembership(view, command, at);
    case "announce_member":
      return announceMember(view, command, at);
    default:
      return unreachable(command, "command kind");
  }
}

/** Rejects with `node_id_used` or `too_many_join_tokens`. */
function createJoinToken(
  view: StateView,
  { digest, nodeId, lifetimeMs, intendedRole }: CreateJoinToken,
  at: EpochMs,
): Applied {
  if (isUsed(view, nodeId)) return refused(refuse("node_id_used", { node: nodeId }).refusal);
  const others = view
    .joinTokens()
    .filter((token) => token.nodeId !== nodeId && token.expiresAt > at);
  if (others.length >= joinTokensMax) {
    return refused(refuse("too_many_join_tokens", { limit: joinTokensMax }).refusal);
  }
  // Clamp the expiry so that it remains a safe integer.
  const expiresAt = epochMs(Math.min(at + lifetimeMs, Number.MAX_SAFE_INTEGER));
  const tokens = [...others, { digest, nodeId, expiresAt, intendedRole }];
  return { changes: [{ row: "join_tokens", tokens }], outcome: accept(undefined, { expiresAt }) };
}

/**
 * Rejects with `membership_changing`, `membership_change_impossible`, `node_id_used` or
 * `join_token_refused`. A learner that retries with the token that admitted it (its response was
 * lost) succeeds without a second change.
 */
function changeMembership(view: StateView, command: ChangeMembership, at: EpochMs): Applied {
  const { change, newcomers } = command;
  const before = view.configuration();
  if (isRepeated(view, command)) {
    return { changes: [], outcome: accept(undefined, { configuration: before }) };
  }
  const refusal = refusalOfChange(view, change) ?? refusalOfNewcomers(view, command, at);
  if (refusal !== undefined) return refused(refusal);

  const after = enterChange(before, change);
  return {
    changes: [
      { row: "configuration", configuration: after },
      ...newcomers.map((newcomer) => memberRow(view, newcomer, at)),
      ...burnTokens(view, newcomers),
      ...partings(before, after, at),
    ],
    outcome: accept(undefined, { configuration: after }),
  };
}

/** The rows that end a joint configuration and retire the IDs of voters that were removed. */
export function leaveJointChanges(view: StateView): readonly RowChange[] {
  const before = view.configuration();
  // A leader appends `leave_joint` only in a joint configuration. Otherwise it is a no-op.
  if (!isJoint(before)) return [];
  const after = leaveJoint(before);
  return [
    { row: "configuration", configuration: after },
    ...partings(before, after, view.counters().lastAt),
  ];
}

/** Rejects with `node_removed` or `unknown_node`. */
function announceMember(view: StateView, command: AnnounceMember, at: EpochMs): Applied {
  const { nodeId, addresses, featureLevel, site } = command;
  if (view.removedNode(nodeId) !== undefined) {
    return refused(refuse("node_removed", { node: nodeId }).refusal);
  }
  if (!members(view.configuration()).has(nodeId)) {
    return refused(refuse("unknown_node", { node: nodeId }).refusal);
  }
  const before = view.member(nodeId);
  const outcome = accept(undefined, {});
  if (isAnnounced(before, command)) return { changes: [], outcome };
  const founder = { nodeId, joinedAt: at, intendedRole: "voter", joinedWith: undefined } as const;
  const record: MemberRecord = {
    ...(before ? without(before, "site") : founder),
    addresses,
    ...(featureLevel !== undefined && { featureLevel }),
    ...(site !== undefined && { site }),
  };
  return { changes: [{ row: "member", nodeId, record }], outcome };
}

export function isAnnounced(
  known: MemberRecord | undefined,
  { addresses, featureLevel, site }: AnnounceMember,
): boolean {
  if (known === undefined || !hasSameAddresses(known.addresses, addresses)) return false;
  return site === known.site && (featureLevel === undefined || featureLevel === known.featureLevel);
}

export function hasSameAddresses(one: MemberAddresses, other: MemberAddresses): boolean {
  return one.peer === other.peer && one.grpc === other.grpc && one.https === other.https;
}

/** Whether the ID belongs to a current or removed member. */
export function isUsed(view: StateView, node: NodeId): boolean {
  return members(view.configuration()).has(node) || view.removedNode(node) !== undefined;
}

function refusalOfChange(view: StateView, change: MembershipChange): Refusal | undefined {
  const configuration = view.configuration();
  if (isJoint(configuration)) return refuse("membership_changing", {}).refusal;
  const used = change.addLearners.find((node) => isUsed(view, node));
  if (used !== undefined) return refuse("node_id_used", { node: used }).refusal;
  const reason = problemWith(configuration, change);
  return reason === undefined
    ? undefined
    : refuse("membership_change_impossible", { reason }).refusal;
}

function refusalOfNewcomers(
  view: StateView,
  { change, newcomers }: ChangeMembership,
  at: EpochMs,
): Refusal | undefined {
  const named = new Set(newcomers.map(({ nodeId }) => nodeId));
  const isComplete =
    named.size === newcomers.length &&
    named.size === change.addLearners.length &&
    change.addLearners.every((node) => named.has(node));
  if (!isComplete) {
    const reason = "the joining nodes differ from those that were admitted";
    return refuse("membership_change_impossible", { reason }).refusal;
  }
  for (const { nodeId, tokenDigest } of newcomers) {
    const reason = faultOf(tokenWith(view, tokenDigest), nodeId, at);
    if (reason !== undefined) return refuse("join_token_refused", { reason }).refusal;
  }
  return undefined;
}

function faultOf(
  token: JoinTokenRecord | undefined,
  node: NodeId,
  at: EpochMs,
): "unknown" | "expired" | "of_another_node" | undefined {
  if (token === undefined) return "unknown";
  if (token.nodeId !== node) return "of_another_node";
  return token.expiresAt <= at ? "expired" : undefined;
}

function tokenWith(view: StateView, digest: Uint8Array): JoinTokenRecord | undefined {
  return view.joinTokens().find((token) => isSameSecret(token.digest, digest));
}

/**
 * Whether this is a retry of a join that succeeded. Only a learner may retry: a voter that has lost
 * its data must not rejoin under the same ID.
 */
function isRepeated(view: StateView, { change, newcomers }: ChangeMembership): boolean {
  if (change.promote.length > 0 || change.remove.length > 0 || newcomers.length === 0) return false;
  const { learners } = view.configuration();
  return newcomers.every(({ nodeId, tokenDigest }) => {
    const joinedWith = view.member(nodeId)?.joinedWith;
    return (
      joinedWith !== undefined && isSameSecret(joinedWith, tokenDigest) && learners.has(nodeId)
    );
  });
}

function memberRow(view: StateView, newcomer: Newcomer, at: EpochMs): RowChange {
  const { nodeId, addresses, tokenDigest } = newcomer;
  const intendedRole = tokenWith(view, tokenDigest)?.intendedRole ?? "learner";
  return {
    row: "member",
    nodeId,
    record: { nodeId, addresses, joinedAt: at, intendedRole, joinedWith: tokenDigest },
  };
}

function burnTokens(view: StateView, newcomers: readonly Newcomer[]): readonly RowChange[] {
  if (newcomers.length === 0) return [];
  const arrived = new Set(newcomers.map(({ nodeId }) => nodeId));
  const tokens = view.joinTokens().filter(({ nodeId }) => !arrived.has(nodeId));
  return [{ row: "join_tokens", tokens }];
}

/** For each node that left, deletes its member record and marks its ID as permanently removed. */
function partings(before: Configuration, after: Configuration, at: EpochMs): readonly RowChange[] {
  const staying = members(after);
  return [...members(before)]
    .filter((node) => !staying.has(node))
    .flatMap((node): readonly RowChange[] => [
      { row: "member", nodeId: node, record: undefined },
      { row: "removed_node", record: { nodeId: node, removedAt: at } },
    ]);
}

function refused(refusal: Refusal): Applied {
  return { changes: [], outcome: { ok: false, refusal } };
}

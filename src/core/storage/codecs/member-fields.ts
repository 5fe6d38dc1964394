// Encodes and decodes membership: its commands, the replicated rows for members, removed nodes and
// join tokens, and the node's local address book.
import { nodeId, type NodeId, epochMs } from "../../../base/ids.ts";
import type {
  IntendedRole,
  MemberAddresses,
  JoinTokenRecord,
  MemberRecord,
  RemovedNode,
} from "../../machine/member-record.ts";
import type {
  AnnounceMember,
  ChangeMembership,
  CreateJoinToken,
} from "../../machine/membership.ts";
import {
  counterOf,
  idOf,
  internal,
  MalformedBytesError,
  present,
  type Fields,
  decodeAs,
  encodeAs,
} from "./internal-codec.ts";
import { bytesOr, textOr } from "./message-fields.ts";

type Maybe<Field> = Field | null | undefined;

export function nodeFrom(field: Maybe<string>): NodeId {
  return nodeId(idOf(field, "a node's id"));
}

function nodesFrom(field: Maybe<readonly string[]>): readonly NodeId[] {
  return (field ?? []).map(nodeFrom);
}

export function addressesTo({ peer, grpc, https }: MemberAddresses): Fields<"MemberAddresses"> {
  return { peer, grpc, https };
}

export function addressesFrom(field: Maybe<Fields<"MemberAddresses">>): MemberAddresses {
  const { peer, grpc, https } = present(field, "a node's addresses");
  return { peer: textOr(peer), grpc: textOr(grpc), https: textOr(https) };
}

/** Returns an object to spread, so the property is absent until a node has announced its level. */
function featureLevelFrom(field: Maybe<number>): { readonly featureLevel?: number } {
  if (field === null || field === undefined) return {};
  return { featureLevel: counterOf(field, "a feature level") };
}

const maxSiteLength = 64;

/** Returns an object to spread, so the property is absent for a node without a site. */
export function siteFrom(field: Maybe<string>): { readonly site?: string } {
  return field ? { site: field.slice(0, maxSiteLength) } : {};
}

type RoleCode = NonNullable<Fields<"MemberRow">["intendedRole"]>;

const roleCodes: Readonly<Record<IntendedRole, RoleCode>> = {
  voter: internal.IntendedRole.INTENDED_ROLE_VOTER,
  learner: internal.IntendedRole.INTENDED_ROLE_LEARNER,
};

function roleTo(role: IntendedRole): RoleCode {
  return roleCodes[role];
}

function roleFrom(field: Maybe<RoleCode>): IntendedRole {
  if (field === roleCodes.voter) return "voter";
  if (field === roleCodes.learner) return "learner";
  throw new MalformedBytesError("Cannot read a node's intended role: it is not known");
}

export function joinTokenTo(command: CreateJoinToken): Fields<"CreateJoinToken"> {
  const { digest, nodeId: node, lifetimeMs, intendedRole } = command;
  return { digest, nodeId: node, lifetimeMs, intendedRole: roleTo(intendedRole) };
}

export function joinTokenFrom(field: Maybe<Fields<"CreateJoinToken">>): CreateJoinToken {
  const token = present(field, "a command");
  return {
    kind: "create_join_token",
    digest: bytesOr(token.digest),
    nodeId: nodeFrom(token.nodeId),
    lifetimeMs: counterOf(token.lifetimeMs, "a token's lifetime"),
    intendedRole: roleFrom(token.intendedRole),
  };
}

export function changeTo({ change, newcomers }: ChangeMembership): Fields<"ChangeMembership"> {
  return {
    addLearners: [...change.addLearners],
    promote: [...change.promote],
    remove: [...change.remove],
    newcomers: newcomers.map((newcomer) => ({
      nodeId: newcomer.nodeId,
      addresses: addressesTo(newcomer.addresses),
      tokenDigest: newcomer.tokenDigest,
    })),
  };
}

export function changeFrom(field: Maybe<Fields<"ChangeMembership">>): ChangeMembership {
  const { addLearners, promote, remove, newcomers } = present(field, "a command");
  return {
    kind: "change_membership",
    change: {
      addLearners: nodesFrom(addLearners),
      promote: nodesFrom(promote),
      remove: nodesFrom(remove),
    },
    newcomers: (newcomers ?? []).map((newcomer) => ({
      nodeId: nodeFrom(newcomer.nodeId),
      addresses: addressesFrom(newcomer.addresses),
      tokenDigest: bytesOr(newcomer.tokenDigest),
    })),
  };
}

export function announcementTo(command: AnnounceMember): Fields<"AnnounceMember"> {
  const { nodeId: node, addresses, featureLevel, site } = command;
  return { nodeId: node, addresses: addressesTo(addresses), featureLevel, site };
}

export function announcementFrom(field: Maybe<Fields<"AnnounceMember">>): AnnounceMember {
  const { nodeId: node, addresses, featureLevel, site } = present(field, "a command");
  return {
    kind: "announce_member",
    nodeId: nodeFrom(node),
    addresses: addressesFrom(addresses),
    ...featureLevelFrom(featureLevel),
    ...siteFrom(site),
  };
}

export function encodeMember(member: MemberRecord): Uint8Array {
  return encodeAs(internal.MemberRow, {
    nodeId: member.nodeId,
    addresses: addressesTo(member.addresses),
    joinedAtMs: member.joinedAt,
    intendedRole: roleTo(member.intendedRole),
    joinedWith: member.joinedWith,
    featureLevel: member.featureLevel,
    site: member.site,
  });
}

export function decodeMember(bytes: Uint8Array): MemberRecord {
  const row = decodeAs(internal.MemberRow, bytes, "a member's row");
  return {
    nodeId: nodeFrom(row.nodeId),
    addresses: addressesFrom(row.addresses),
    joinedAt: epochMs(counterOf(row.joinedAtMs, "a member's joining")),
    intendedRole: roleFrom(row.intendedRole),
    joinedWith: row.joinedWith ?? undefined,
    ...featureLevelFrom(row.featureLevel),
    ...siteFrom(row.site),
  };
}

export function encodeRemovedNode({ nodeId, removedAt }: RemovedNode): Uint8Array {
  return encodeAs(internal.RemovedNodeRow, { nodeId, removedAtMs: removedAt });
}

export function decodeRemovedNode(bytes: Uint8Array): RemovedNode {
  const row = decodeAs(internal.RemovedNodeRow, bytes, "a removed node's row");
  return {
    nodeId: nodeFrom(row.nodeId),
    removedAt: epochMs(counterOf(row.removedAtMs, "a node's removal")),
  };
}

export function encodeJoinTokens(tokens: readonly JoinTokenRecord[]): Uint8Array {
  return encodeAs(internal.JoinTokensRow, {
    tokens: tokens.map(({ digest, nodeId, expiresAt, intendedRole }) => ({
      digest,
      nodeId,
      expiresAtMs: expiresAt,
      intendedRole: roleTo(intendedRole),
    })),
  });
}

export function decodeJoinTokens(bytes: Uint8Array): readonly JoinTokenRecord[] {
  const row = decodeAs(internal.JoinTokensRow, bytes, "the join tokens' row");
  return row.tokens.map((token) => ({
    digest: bytesOr(token.digest),
    nodeId: nodeFrom(token.nodeId),
    expiresAt: epochMs(counterOf(token.expiresAtMs, "a token's end")),
    intendedRole: roleFrom(token.intendedRole),
  }));
}

/** The last known addresses of other nodes. */
export type AddressBook = ReadonlyMap<NodeId, MemberAddresses>;

export function encodeAddressBook(book: AddressBook): Uint8Array {
  const nodes = [...book].map(([nodeId, addresses]) => ({
    nodeId,
    addresses: addressesTo(addresses),
  }));
  return encodeAs(internal.AddressBookRow, { nodes });
}

export function decodeAddressBook(bytes: Uint8Array): AddressBook {
  const { nodes } = decodeAs(internal.AddressBookRow, bytes, "the address book");
  return new Map(nodes.map((node) => [nodeFrom(node.nodeId), addressesFrom(node.addresses)]));
}

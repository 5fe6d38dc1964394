// Joins a new node, which has no data yet, to a region: tries the given members, the nearest first,
// until one admits it or definitely rejects it.
import { Metadata, status, type ServiceError } from "@grpc/grpc-js";
import { backoffMs } from "../../../base/backoff.ts";
import {
  refuseCall,
  RefusedError,
  type Refusal,
  type RefusalCode,
} from "../../../contract/errors/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import { nearestFirst } from "../../../base/nearby-addresses.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import { addressesFrom, addressesTo, nodeFrom } from "../../storage/codecs/member-fields.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import { refusalFrom } from "../peers/forward.ts";
import { anyNodeCredentials, type PeerCertificates } from "../peers/peer-identity.ts";
import { responseOf, peerClient, type JoinReply } from "../peers/peer-service.ts";
import { namedAuthorities } from "./join-admission.ts";

export interface JoinOptions {
  readonly identity: NodeIdentity;
  readonly certificates: PeerCertificates;
  /** The join token, as issued to the operator who invited this node. */
  readonly token: string;
  /** Peer addresses of members, `host:port`. One is enough; more tolerate failures. */
  readonly through: readonly string[];
  /** The addresses that this node advertises. */
  readonly addresses: MemberAddresses;
  readonly monotonicMs: () => number;
  /** Retries end at this time. `Infinity`: retry until admitted or definitely rejected. */
  readonly deadlineMs: number;
  readonly pause: (ms: number) => Promise<void>;
  /** A random number in `[0, 1)`, for backoff jitter. */
  readonly draw: () => number;
  /** Called when an attempt fails with a retryable error. */
  readonly onTrouble: (address: string, reason: string) => void;
}

/** The other members of the region, for `RaftNodeDeps.peers`. */
export type KnownPeers = readonly { readonly id: NodeId; readonly address: string }[];

const attemptMs = 5_000;
const backoff = { firstMs: 200, mostMs: 3_000 };

/** Transient errors: the request had no effect, or can be repeated with the same token. */
const passing: ReadonlySet<RefusalCode> = new Set([
  "no_leader",
  "membership_changing",
  "outcome_unknown",
  "timed_out",
  "overloaded",
]);

/**
 * Resolves when this node is a learner of the region. It may then open its store, with an initial
 * configuration that has no voters. The same node can repeat the call with the same token as long
 * as it has acknowledged no entries.
 *
 * Throws `RefusedError` for a definite rejection (`join_token_refused`, `node_id_used`,
 * `node_removed`, or `access_denied` if the member does not accept it as a node of the cluster),
 * and `timed_out` after the deadline.
 */
export async function joinRegion(options: JoinOptions): Promise<KnownPeers> {
  for (let attempt = 1; ; attempt += 1) {
    for (const address of await nearestFirst(options.through)) {
      const peers = await tryAt(options, address);
      if (peers !== undefined) return peers;
    }
    const waitMs = backoffMs(backoff, attempt, options.draw());
    if (options.monotonicMs() + waitMs >= options.deadlineMs) {
      throw new RefusedError({ code: "timed_out", facts: {} });
    }
    await options.pause(waitMs);
  }
}

async function tryAt(options: JoinOptions, address: string): Promise<KnownPeers | undefined> {
  const { cert, key, ca: known } = options.certificates;
  const ca = namedAuthorities(options.token, known);
  if (ca === undefined) {
    throw refuseCall("join_token_refused", { reason: "of_another_authority" });
  }
  let reply: JoinReply;
  try {
    reply = await send({ ...options, certificates: { cert, key, ca } }, address);
  } catch (error) {
    const { code, details } = error as Partial<ServiceError>;
    if (code === status.PERMISSION_DENIED) {
      throw new RefusedError(notTaken(options), { cause: error });
    }
    options.onTrouble(address, details ?? String(error));
    return undefined;
  }
  if (reply.refusal) {
    const refused = new RefusedError(refusalFrom(reply.refusal));
    if (!passing.has(refused.refusal.code)) throw refused;
    options.onTrouble(address, refused.message);
    return undefined;
  }
  return (reply.admission?.members ?? [])
    .map(({ nodeId, addresses }) => ({
      id: nodeFrom(nodeId),
      address: addressesFrom(addresses).peer,
    }))
    .filter(({ id }) => id !== options.identity.nodeId);
}

async function send(options: JoinOptions, address: string): Promise<JoinReply> {
  const { identity, certificates, token, addresses } = options;
  const { clusterId, region } = identity;
  const client = peerClient(address, anyNodeCredentials(certificates, identity));
  const remainingMs = Math.ceil(
    Math.max(1, Math.min(attemptMs, options.deadlineMs - options.monotonicMs())),
  );
  const request = { clusterId, region, token, remainingMs, addresses: addressesTo(addresses) };
  try {
    // Wait an extra second, for a response that is in flight when the member's deadline expires.
    return await responseOf<JoinReply>(remainingMs + 1_000, (call, response) => {
      client.Join(request, new Metadata(), call, response);
    });
  } finally {
    client.close();
  }
}

function notTaken({ identity }: JoinOptions): Refusal {
  return {
    code: "access_denied",
    facts: { principal: identity.nodeId, action: "Join", resource: identity.region },
  };
}

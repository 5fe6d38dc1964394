// How a node of an abandoned cluster learns that it was replaced: it asks at the address of each
// member that has fallen silent. See "When an abandoned node stops" in DESIGN.md.
//
// The question always goes from the old cluster to the new one. Nothing that calls a node can stop
// it, and a recovered copy calls no node of its original.
import type { LineageStep } from "../../storage/codecs/lineage-row.ts";
import {
  markAbandoned,
  NodeAbandonedError,
  readAbandonment,
  type Successor,
} from "../../storage/abandonment-file.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import { PeerCallError, PeerConnection } from "./peer-connection.ts";
import { trustInOtherCluster, type PeerCertificates, type PeerTrust } from "./peer-identity.ts";
import { peerService, type SuccessionReply, type SuccessionRequest } from "./peer-service.ts";

/** What the node that is asked knows of itself. */
export interface SuccessionEvidence {
  readonly clusterId: string;
  /** The peer address that it advertises. */
  readonly address: string | undefined;
  readonly lineage: readonly LineageStep[];
  readonly isOnHold: boolean;
}

/**
 * A copy for a drill has the same lineage, CA and keys as a real successor, and may be resumed too.
 * Only the address tells them apart, so a node claims the succession only if it has taken the place
 * of a former member, and the caller meant to reach that place.
 *
 * For example, production's members are at 10.0.0.11 to 10.0.0.13, and a copy runs at 10.0.0.21.
 * The copy claims nothing, even if an outdated DNS record or member list leads production to it.
 */
export function answerSuccession(
  own: SuccessionEvidence,
  request: SuccessionRequest,
): SuccessionReply {
  const { address } = own;
  if (own.isOnHold || address === undefined || request.address !== address) return {};
  const step = own.lineage.find(({ clusterId }) => clusterId === request.clusterId);
  if (step?.peerAddresses?.includes(address) !== true) return {};
  return { successorId: own.clusterId, recoveredAtMs: step.at };
}

export interface SuccessorWatchDeps {
  readonly identity: NodeIdentity;
  readonly certificates: PeerCertificates;
  /** The node's data directory. */
  readonly directory: string;
  /** The peer addresses of the other members that have not reported in the last few seconds. */
  readonly silentAddresses: () => readonly string[];
  readonly monotonicMs: () => number;
  readonly onFatal: (error: unknown) => void;
}

const intervalMs = 1_000;
/** Connecting and asking take three round trips, each of up to 300 ms. */
const timeoutMs = 2_000;

export class SuccessorWatch {
  readonly #deps: SuccessorWatchDeps;
  readonly #trust: PeerTrust;
  /** Kept between rounds, because a connection runs only one DNS lookup at a time. */
  #connections = new Map<string, PeerConnection>();
  /** Infinite until the first round has ended, and during each round. */
  #nextRoundAtMs = Infinity;

  constructor(deps: SuccessorWatchDeps) {
    this.#deps = deps;
    this.#trust = trustInOtherCluster(deps.certificates, deps.identity);
  }

  /** Asks at each silent address once. Throws `NodeAbandonedError`, and marks the directory. */
  async check(): Promise<void> {
    this.#nextRoundAtMs = Infinity;
    const earlier = this.#connections;
    this.#connections = new Map();
    for (const address of this.#deps.silentAddresses()) {
      const connection = earlier.get(address) ?? new PeerConnection(address, this.#trust);
      this.#connections.set(address, connection);
    }
    await Promise.all([...this.#connections.values()].map((each) => this.#checkAt(each)));
    this.#nextRoundAtMs = this.#deps.monotonicMs() + intervalMs;
  }

  onTick(): void {
    if (this.#deps.monotonicMs() >= this.#nextRoundAtMs) this.check().catch(this.#deps.onFatal);
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.drop();
  }

  async #checkAt(connection: PeerConnection): Promise<void> {
    const { directory } = this.#deps;
    const successor = await this.#ask(connection);
    if (successor === undefined) return;
    if (readAbandonment(directory).disregarded.includes(successor.clusterId)) return;
    markAbandoned(directory, successor);
    throw new NodeAbandonedError(successor);
  }

  async #ask(connection: PeerConnection): Promise<Successor | undefined> {
    const { address } = connection;
    const request = { clusterId: this.#deps.identity.clusterId, address };
    const timeouts = { deadlineMs: timeoutMs, signal: undefined };
    try {
      const reply = await connection.ask(peerService.Succession, request, timeouts);
      if (!reply.successorId) return undefined;
      const recoveredAt = new Date(Number(reply.recoveredAtMs)).toISOString();
      return { clusterId: reply.successorId, address, recoveredAt };
    } catch (error) {
      // Usually nothing listens there, or the member itself does.
      if (error instanceof PeerCallError) return undefined;
      throw error;
    } finally {
      connection.drop();
    }
  }
}

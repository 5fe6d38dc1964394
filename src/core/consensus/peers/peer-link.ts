// The connection to one peer, with one stream for Raft messages that is reopened when it breaks.
// While it is down or full, messages are dropped, because Raft will send newer ones. A peer can
// also report this node's removal: see "When a removed node stops" in DESIGN.md.
import { Metadata, type ClientDuplexStream } from "@grpc/grpc-js";
import { nodeId, type NodeId, type Term } from "../../../base/ids.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import type { Fields } from "../../storage/codecs/internal-codec.ts";
import { addressesTo } from "../../storage/codecs/member-fields.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import type { SnapshotMeta } from "../../storage/snapshots/snapshot-rows.ts";
import { encodeOffer } from "./peer-codec.ts";
import { members, type Configuration } from "../../raft/configuration.ts";
import { quorumSize } from "../../raft/quorum.ts";
import {
  peerClient,
  peerProtocol,
  peerService,
  type HandOverReply,
  type HandOverRequest,
  type JoinReply,
  type JoinRequest,
  type PeerFrame,
  type PeerReply,
  type SnapshotFrame,
  type SnapshotReply,
} from "./peer-service.ts";
import {
  PeerConnection,
  type ExchangeEnd,
  type ExchangeStream,
  type Timeouts,
} from "./peer-connection.ts";
import { credentialsOf, type OnHandshakeFailure, type PeerTrust } from "./peer-identity.ts";

const queueBytesMax = 16 * 1024 * 1024;
/** A peer that accepts the connection but sends no handshake in this time counts as down. */
const handshakeMs = 2_000;
/** The timeout doubles up to this while connecting keeps hanging: the network may just be slow. */
const connectingMsMax = 16_000;
/** A link that was open reconnects quickly, so that the next tick can detect a dead leader. */
const reconnectMs = { afterOpen: 25, again: 100 };

export interface PeerLinkDeps {
  readonly identity: NodeIdentity;
  readonly peer: NodeId;
  /** `host:port`. */
  readonly address: string;
  /** Where else the peer may be. The two addresses are tried in turn until one responds. */
  readonly otherAddress?: string | undefined;
  readonly trust: PeerTrust;
  /** Unique to each start of this process. */
  readonly incarnation: string;
  /** The addresses that this node advertises to the peer. */
  readonly ownAddresses?: MemberAddresses | undefined;
  /** The feature level that this node's release supports; absent where it is not checked. */
  readonly featureLevel?: number;
  readonly site?: string | undefined;
  /** The stream broke, so messages in flight may be lost. */
  readonly onBroken: (peer: NodeId) => void;
  /** The peer says that this node was removed from the region. */
  readonly onRemoved?: (dismissal: Dismissal) => void;
  readonly onHandshakeFailure?: OnHandshakeFailure | undefined;
}

export class PeerLink {
  readonly #deps: PeerLinkDeps;
  #connection: PeerConnection;
  #otherConnection: PeerConnection | undefined;
  readonly #hello: Fields<"Hello">;
  #stream: ExchangeStream | undefined;
  /** The stream that replaces `#stream` once the peer has replied on it. */
  #successor: ExchangeStream | undefined;
  #isGreeted = false;
  #isRefused = false;
  #isClosed = false;
  #queuedBytes = 0;
  #retry: NodeJS.Timeout | undefined;
  #tooLate: NodeJS.Timeout | undefined;
  #timeoutMs = handshakeMs;

  constructor(deps: PeerLinkDeps) {
    this.#deps = deps;
    this.#hello = {
      clusterId: deps.identity.clusterId,
      from: deps.identity.nodeId,
      to: deps.peer,
      protocol: peerProtocol,
      incarnation: deps.incarnation,
      addresses: deps.ownAddresses && addressesTo(deps.ownAddresses),
      featureLevel: deps.featureLevel,
      site: deps.site,
    };
    const { address, otherAddress, trust, onHandshakeFailure } = deps;
    const connectionTo = (to: string): PeerConnection =>
      new PeerConnection(to, trust, onHandshakeFailure);
    this.#connection = connectionTo(address);
    this.#otherConnection = otherAddress === undefined ? undefined : connectionTo(otherAddress);
    this.#connect();
  }

  get isUp(): boolean {
    return this.#isGreeted;
  }

  /** The last connection attempt was refused: the peer's process has exited or is not up yet. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /** Drops the frame if the link is down; resets a full link. `sizeBytes` is approximate. */
  send(frame: PeerFrame, sizeBytes: number): void {
    const stream = this.#stream;
    if (stream === undefined || !this.#isGreeted) return;
    if (this.#queuedBytes + sizeBytes > queueBytesMax) {
      this.#break(stream);
      return;
    }
    this.#queuedBytes += sizeBytes;
    stream.send(frame, () => {
      if (this.#stream === stream) this.#queuedBytes -= sizeBytes;
    });
  }

  /** Forwards one request to the leader. Rejects with a `PeerCallError`. */
  forward(request: HandOverRequest, timeouts: Timeouts): Promise<HandOverReply> {
    return this.#connection.ask(peerService.HandOver, request, timeouts);
  }

  /** Forwards a new node's join request. Rejects with a `PeerCallError`. */
  join(request: JoinRequest, deadlineMs: number): Promise<JoinReply> {
    return this.#connection.ask(peerService.Join, request, { deadlineMs, signal: undefined });
  }

  /** A stream for one snapshot, on a connection of its own that ends with it. */
  openSnapshot(term: Term, meta: SnapshotMeta): ClientDuplexStream<SnapshotFrame, SnapshotReply> {
    const client = peerClient(this.#connection.address, credentialsOf(this.#deps.trust));
    const stream = client.SendSnapshot(new Metadata());
    stream.on("close", () => {
      client.close();
    });
    stream.write({ offer: encodeOffer(this.#hello, term, meta) });
    return stream;
  }

  /** Moves to a new TLS connection. A link that is up stays up, and calls in flight finish. */
  reconnect(): void {
    const former = this.#stream;
    if (this.#connection.isConnecting && !this.#isGreeted) this.#connection.drop();
    this.#connection.retire();
    this.#otherConnection?.retire();
    if (former === undefined) return;
    if (!this.#isGreeted || this.#successor !== undefined) {
      this.#break(former);
      return;
    }
    const stream = this.#connection.exchange(
      { hello: this.#hello },
      {
        onReply: (reply) => {
          if (this.#successor === stream) {
            [this.#stream, this.#successor, this.#queuedBytes] = [stream, undefined, 0];
            former.cancel();
            this.#deps.onBroken(this.#deps.peer);
          }
          this.#take(stream, reply);
        },
        onEnd: (end) => {
          this.#break(this.#successor === stream ? former : stream, end);
        },
      },
    );
    this.#successor = stream;
    this.#breakUnlessGreeted(former);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    if (this.#stream !== undefined) this.#break(this.#stream);
    this.#connection.close();
    this.#otherConnection?.close();
  }

  #connect(): void {
    const stream = this.#connection.exchange(
      { hello: this.#hello },
      {
        onReply: (reply) => {
          this.#take(stream, reply);
        },
        onEnd: (end) => {
          this.#break(stream, end);
        },
      },
    );
    this.#stream = stream;
    this.#queuedBytes = 0;
    this.#breakUnlessGreeted(stream);
  }

  #breakUnlessGreeted(stream: ExchangeStream): void {
    this.#tooLate = setTimeout(() => {
      this.#dropHangingConnection();
      this.#break(stream);
    }, this.#timeoutMs);
  }

  #take(stream: ExchangeStream, { hello: handshake, removed }: PeerReply): void {
    if (removed) {
      this.#deps.onRemoved?.(dismissalFrom(this.#deps.peer, removed));
      this.#break(stream);
      return;
    }
    if (handshake?.protocol !== peerProtocol) {
      this.#break(stream);
      return;
    }
    clearTimeout(this.#tooLate);
    this.#timeoutMs = handshakeMs;
    this.#isGreeted = true;
    this.#isRefused = false;
  }

  /**
   * Drops a connection that is still being set up. If the peer accepted it but never responds, or
   * its machine is gone, the attempt would otherwise last until TCP times out.
   */
  #dropHangingConnection(): void {
    if (!this.#connection.isConnecting) return;
    this.#connection.drop();
    this.#timeoutMs = Math.min(2 * this.#timeoutMs, connectingMsMax);
  }

  #break(stream: ExchangeStream, end: ExchangeEnd = "broken"): void {
    if (this.#stream !== stream) return;
    const waitMs = this.#isGreeted ? reconnectMs.afterOpen : reconnectMs.again;
    if (!this.#isGreeted && this.#otherConnection !== undefined) {
      [this.#connection, this.#otherConnection] = [this.#otherConnection, this.#connection];
    }
    this.#stream = undefined;
    this.#isGreeted = false;
    this.#isRefused = end === "refused";
    clearTimeout(this.#tooLate);
    stream.cancel();
    this.#successor?.cancel();
    this.#successor = undefined;
    if (this.#isClosed) return;
    this.#deps.onBroken(this.#deps.peer);
    this.#retry = setTimeout(() => {
      this.#connect();
    }, waitMs);
  }
}

function dismissalFrom(from: NodeId, { voters }: Fields<"Removed">): Dismissal {
  const named = (voters ?? []).filter((voter) => voter !== "").map(nodeId);
  return { from, voters: new Set(named) };
}

/** A notice of this node's removal, from a peer that has the removal on disk. */
export interface Dismissal {
  readonly from: NodeId;
  /** The voters, according to the sender's durable state. */
  readonly voters: ReadonlySet<NodeId>;
}

export class Dismissals {
  readonly #tellers = new Set<NodeId>();

  /**
   * Returns `go` (stop) once every quorum has a voter that sent a notice: a single one could fail
   * next. This node never calls voters outside its `own` configuration, so does not wait for them.
   */
  take({ from, voters }: Dismissal, own: Configuration): "go" | "stay" {
    // Ignore learners: candidates never ask them for votes, so would not learn of the removal.
    if (!voters.has(from)) return "stay";
    this.#tellers.add(from);
    const silent = [...members(own)].filter((node) => voters.has(node) && !this.#tellers.has(node));
    return silent.length < quorumSize(voters) ? "go" : "stay";
  }
}

// The connection to one peer, with one stream for Raft messages that is reopened when it breaks.
// While it is down or full, messages are dropped, because Raft will send newer ones. A peer can
// also report this node's removal: see "When a removed node stops" in DESIGN.md.
import { Metadata, type ClientDuplexStream } from "@grpc/grpc-js";
import { nodeId, type NodeId, type Term } from "../../base/ids.ts";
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
  type Patience,
} from "./peer-connection.ts";
import { credentialsOf, type OnHandshakeFailure, type PeerTrust } from "./peer-identity.ts";

const queueBytesMax = 16 * 1024 * 1024;
/** A peer that takes the connection and does not greet is as good as none. */
const greetingMs = 2_000;
/** As long as this for a connection that hangs again and again: its way may only be slow. */
const connectingMsMax = 16_000;
/** A way that was open is tried again soon: if a leader has died, the next tick is to know. */
const reconnectMs = { afterOpen: 25, again: 100 };

export interface PeerLinkDeps {
  readonly identity: NodeIdentity;
  readonly peer: NodeId;
  /** `host:port`. */
  readonly address: string;
  /** Where else the peer may be. The two addresses are tried in turn until one responds. */
  readonly otherAddress?: string | undefined;
  readonly trust: PeerTrust;
  /** Fresh for every start of this process. */
  readonly incarnation: string;
  /** Where this node is reached, for the peer to know. */
  readonly ownAddresses?: MemberAddresses | undefined;
  /** What this node's release knows; absent where nobody asks. */
  readonly featureLevel?: number;
  /** What was on the way may be lost. */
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
  #isGreeted = false;
  #isRefused = false;
  #isClosed = false;
  #queuedBytes = 0;
  #retry: NodeJS.Timeout | undefined;
  #tooLate: NodeJS.Timeout | undefined;
  #patienceMs = greetingMs;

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

  /** Nobody listened there at the last try: the peer's process has ended, or is not up yet. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /** Sends if the way is open and not full. `sizeBytes` is what the frame about weighs. */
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

  /** One request for the leader. Rejects with a `PeerCallError`. */
  forward(request: HandOverRequest, patience: Patience): Promise<HandOverReply> {
    return this.#connection.ask(peerService.HandOver, request, patience);
  }

  /** A newcomer's request, forwarded. Rejects with a `PeerCallError`. */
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
    this.#tooLate = setTimeout(() => {
      this.#dropHangingConnection();
      this.#break(stream);
    }, this.#patienceMs);
  }

  #take(stream: ExchangeStream, { hello: greeting, removed }: PeerReply): void {
    if (removed) {
      this.#deps.onRemoved?.(dismissalFrom(this.#deps.peer, removed));
      this.#break(stream);
      return;
    }
    if (greeting?.protocol !== peerProtocol) {
      this.#break(stream);
      return;
    }
    clearTimeout(this.#tooLate);
    this.#patienceMs = greetingMs;
    this.#isGreeted = true;
    this.#isRefused = false;
  }

  /**
   * One that is taken and never answered, or whose packets were lost with the peer's machine, would
   * be waited for until TCP gives up.
   */
  #dropHangingConnection(): void {
    if (!this.#connection.isConnecting) return;
    this.#connection.drop();
    this.#patienceMs = Math.min(2 * this.#patienceMs, connectingMsMax);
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

/** "You are removed", from a node that has it on its disk. */
export interface Dismissal {
  readonly from: NodeId;
  /** Who votes, by the same disk. */
  readonly voters: ReadonlySet<NodeId>;
}

export class Dismissals {
  readonly #tellers = new Set<NodeId>();

  /**
   * `go` once every quorum has a voter that has told this node: one alone may be the next to fail.
   * A voter that is not in its `own` configuration is never called, and so not waited for.
   */
  take({ from, voters }: Dismissal, own: Configuration): "go" | "stay" {
    // Nobody asks a learner for its vote, so nobody would learn anything from it.
    if (!voters.has(from)) return "stay";
    this.#tellers.add(from);
    const silent = [...members(own)].filter((node) => voters.has(node) && !this.#tellers.has(node));
    return silent.length < quorumSize(voters) ? "go" : "stay";
  }
}

// The follower's side of a SendSnapshot stream: checks the sender, stages the rows, and installs
// them once they add up. Each frame is acknowledged when it is durable. A newer offer replaces an
// older one.
import { status, type ServerDuplexStream } from "@grpc/grpc-js";
import type { Term, NodeId } from "../../base/ids.ts";
import { MalformedBytesError } from "../../storage/codecs/internal-codec.ts";
import type { SnapshotMeta } from "../../storage/snapshots/snapshot-rows.ts";
import type { SnapshotStage } from "../../storage/snapshots/snapshot-stage.ts";
import { decodeOffer } from "./peer-codec.ts";
import type { SnapshotFrame, SnapshotReply } from "./peer-service.ts";
import { notANode, objectionToCaller, objectionToGreeting } from "./peer-greeting.ts";
import type { PeerListenerParts } from "./peer-listener.ts";

export interface SnapshotReceiverDeps {
  /** Why this node takes no snapshot from a leader of this term, if so. */
  readonly objectionTo: (term: Term) => string | undefined;
  /** Whether everything that it would bring is here already, durably. */
  readonly isHeld: (meta: SnapshotMeta) => boolean;
  /** From now on this stream is the one that counts. */
  readonly begin: () => void;
  /** Whether no newer stream has taken the place of this one. */
  readonly isCurrent: () => boolean;
  readonly stage: (meta: SnapshotMeta) => Promise<SnapshotStage>;
  /** Makes the staged snapshot the state; durable when it resolves. */
  readonly install: (stage: SnapshotStage) => Promise<void>;
}

/** Takes the frames of one stream, in order, and says what to answer to each. */
export class SnapshotReceiver {
  readonly #deps: SnapshotReceiverDeps;
  #stage: SnapshotStage | undefined;

  constructor(deps: SnapshotReceiverDeps) {
    this.#deps = deps;
  }

  /**
   * Answers once what the frame brought is durable. Throws `MalformedBytesError` for a frame that
   * is out of place: the stream is then of no use any more.
   */
  async take(frame: SnapshotFrame): Promise<SnapshotReply> {
    if (frame.offer) return this.#begin(decodeOffer(frame.offer));
    const stage = this.#stage;
    if (stage === undefined) throw outOfPlace("the first frame must be an offer");
    if (!this.#deps.isCurrent()) return { refused: "a newer snapshot replaced this one" };
    if (frame.chunk) {
      const { number, rows } = frame.chunk;
      if ((number ?? 0) !== stage.nextChunk) throw outOfPlace("a chunk is missing");
      await stage.add(rows ?? new Uint8Array());
      return { nextChunk: stage.nextChunk };
    }
    if (!frame.end) throw outOfPlace("a frame is empty");
    return this.#finish(stage);
  }

  async #begin(offer: {
    readonly term: Term;
    readonly meta: SnapshotMeta;
  }): Promise<SnapshotReply> {
    const refused = this.#deps.objectionTo(offer.term);
    if (refused !== undefined) return { refused };
    if (this.#deps.isHeld(offer.meta)) return { installedIndex: offer.meta.position.index };
    this.#deps.begin();
    this.#stage = await this.#deps.stage(offer.meta);
    return { nextChunk: this.#stage.nextChunk };
  }

  async #finish(stage: SnapshotStage): Promise<SnapshotReply> {
    this.#stage = undefined;
    if (!stage.isComplete()) {
      await stage.discard();
      return { refused: "the rows do not match the offered digest" };
    }
    await this.#deps.install(stage);
    return { installedIndex: stage.meta.position.index };
  }
}

function outOfPlace(what: string): MalformedBytesError {
  return new MalformedBytesError(`Cannot receive a snapshot: ${what}`);
}

type Call = ServerDuplexStream<SnapshotFrame, SnapshotReply>;

export function receiveSnapshot(
  deps: PeerListenerParts,
  caller: NodeId | undefined,
  call: Call,
): void {
  const objection = objectionToCaller(deps.standingOf, caller, ["member", "known"]);
  // The stream ends as its caller likes.
  call.on("error", () => undefined);
  if (objection !== undefined) {
    refuse(deps, call, objection);
    return;
  }
  const receiver = deps.snapshotReceiver();
  const take = async (): Promise<void> => {
    for await (const frame of call as AsyncIterable<SnapshotFrame>) {
      const strange = frame.offer ? objectionToOffer(deps, caller, frame) : undefined;
      if (strange !== undefined) {
        refuse(deps, call, strange);
        return;
      }
      try {
        call.write(await receiver.take(frame));
      } catch (error) {
        // Here, not outside: leaving the loop destroys the stream, and the sender would not hear.
        endAfter(deps, call, error);
        return;
      }
    }
    call.end();
  };
  take().catch((error: unknown) => {
    if (!isBrokenStream(error)) deps.onInternalError(error);
  });
}

function endAfter(deps: PeerListenerParts, call: Call, error: unknown): void {
  if (error instanceof MalformedBytesError) {
    refuse(deps, call, error.message);
    return;
  }
  call.emit("error", { code: status.ABORTED, details: "the snapshot was not installed" });
  deps.onInternalError(error);
}

function objectionToOffer(
  deps: PeerListenerParts,
  caller: NodeId | undefined,
  frame: SnapshotFrame,
): string | undefined {
  if (caller === undefined) return notANode;
  return objectionToGreeting(deps.identity, caller, frame.offer?.hello);
}

function refuse(deps: PeerListenerParts, call: Call, reason: string): void {
  deps.onRefused(reason);
  call.emit("error", { code: status.PERMISSION_DENIED, details: reason });
}

/** The sender hung up: it will be back. */
function isBrokenStream(error: unknown): boolean {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return code === status.CANCELLED || code === "ERR_STREAM_PREMATURE_CLOSE";
}

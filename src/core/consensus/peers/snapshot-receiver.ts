// The follower's side of a SendSnapshot stream: checks the sender, stages the rows, and installs
// them if they match the offered digest. Each frame is acknowledged when it is durable. A newer
// offer replaces an older one.
import { status, type ServerDuplexStream } from "@grpc/grpc-js";
import type { Term, NodeId } from "../../../base/ids.ts";
import { MalformedBytesError } from "../../storage/codecs/internal-codec.ts";
import type { SnapshotMeta } from "../../storage/snapshots/snapshot-rows.ts";
import type { SnapshotStage } from "../../storage/snapshots/snapshot-stage.ts";
import { decodeOffer } from "./peer-codec.ts";
import type { SnapshotFrame, SnapshotReply } from "./peer-service.ts";
import { notANode, callerProblem, handshakeProblem } from "./peer-handshake.ts";
import type { PeerListenerDeps } from "./peer-listener.ts";

export interface SnapshotReceiverDeps {
  /** The reason to reject a snapshot from a leader of this term, if any. */
  readonly objectionTo: (term: Term) => string | undefined;
  /** Whether this node already durably holds everything in the snapshot. */
  readonly isHeld: (meta: SnapshotMeta) => boolean;
  /** Makes this stream the current one, superseding any other. */
  readonly begin: () => void;
  /** Whether no newer stream has superseded this one. */
  readonly isCurrent: () => boolean;
  readonly stage: (meta: SnapshotMeta) => Promise<SnapshotStage>;
  /** Replaces the state with the staged snapshot; durable when it resolves. */
  readonly install: (stage: SnapshotStage) => Promise<void>;
}

/** Processes the frames of one stream in order, and returns the reply to each. */
export class SnapshotReceiver {
  readonly #deps: SnapshotReceiverDeps;
  #stage: SnapshotStage | undefined;

  constructor(deps: SnapshotReceiverDeps) {
    this.#deps = deps;
  }

  /**
   * Resolves once the frame's data is durable. Throws `MalformedBytesError` for an unexpected
   * frame, after which the stream is unusable.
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
  deps: PeerListenerDeps,
  caller: NodeId | undefined,
  call: Call,
): void {
  const problem = callerProblem(deps.standingOf, caller, ["member", "known"]);
  // The caller may end the stream at any time.
  call.on("error", () => undefined);
  if (problem !== undefined) {
    refuse(deps, call, problem);
    return;
  }
  const receiver = deps.snapshotReceiver();
  const take = async (): Promise<void> => {
    for await (const frame of call as AsyncIterable<SnapshotFrame>) {
      const strange = frame.offer ? offerProblem(deps, caller, frame) : undefined;
      if (strange !== undefined) {
        refuse(deps, call, strange);
        return;
      }
      try {
        call.write(await receiver.take(frame));
      } catch (error) {
        // Report inside the loop: leaving it destroys the stream before the sender gets the error.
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

function endAfter(deps: PeerListenerDeps, call: Call, error: unknown): void {
  if (error instanceof MalformedBytesError) {
    refuse(deps, call, error.message);
    return;
  }
  call.emit("error", { code: status.ABORTED, details: "the snapshot was not installed" });
  deps.onInternalError(error);
}

function offerProblem(
  deps: PeerListenerDeps,
  caller: NodeId | undefined,
  frame: SnapshotFrame,
): string | undefined {
  if (caller === undefined) return notANode;
  return handshakeProblem(deps.identity, caller, frame.offer?.hello);
}

function refuse(deps: PeerListenerDeps, call: Call, reason: string): void {
  deps.onRefused(reason);
  call.emit("error", { code: status.PERMISSION_DENIED, details: reason });
}

/** Whether the sender disconnected. That is no error here: the sender retries. */
function isBrokenStream(error: unknown): boolean {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return code === status.CANCELLED || code === "ERR_STREAM_PREMATURE_CLOSE";
}

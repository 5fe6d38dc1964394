// Serves calls from the other nodes of the region: mutual TLS, a handshake, then Raft messages in
// order. A caller with a false identity or a malformed message is disconnected, with no other
// effect.
import { status, type sendUnaryData } from "@grpc/grpc-js";
import { CallEnd } from "../../../base/call-end.ts";
import { RefusedError, type Refusal } from "../../../contract/errors/errors.ts";
import { InvariantViolation } from "../../../base/assert.ts";
import { nodeId, type NodeId } from "../../../base/ids.ts";
import type { MemberAddresses } from "../../machine/member-record.ts";
import type { Message } from "../../raft/input.ts";
import { MalformedBytesError } from "../../storage/codecs/internal-codec.ts";
import { addressesFrom } from "../../storage/codecs/member-fields.ts";
import { textOr } from "../../storage/codecs/message-fields.ts";
import { decodeMessage, decodeReport, type PeerReport } from "./peer-codec.ts";
import {
  handshakeFrom,
  isReachable,
  notANode,
  callerProblem,
  handshakeProblem,
  type CallerStanding,
  type PeerHandshake,
  PeerSpeakers,
} from "./peer-handshake.ts";
import { openPeerPort, type PeerPort, type PeerPortDeps } from "./peer-port.ts";
import {
  peerProtocol,
  type ExchangeCall,
  type HandOverReply,
  type HandOverRequest,
  type JoinReply,
  type JoinRequest,
  type PeerFrame,
  type PeerHandlers,
  type PeerReply,
  type SuccessionReply,
  type SuccessionRequest,
} from "./peer-service.ts";
import type { ForwardedResponse, ReceivedRequest } from "../raft-group.ts";
import { receiveSnapshot, type SnapshotReceiver } from "./snapshot-receiver.ts";

/** A new node's request to join. */
export interface JoinAttempt {
  readonly nodeId: NodeId;
  readonly token: string;
  readonly addresses: MemberAddresses;
  readonly deadlineMs: number;
  /** A request that a member forwarded is not forwarded again. */
  readonly way: "direct" | "forwarded";
}

export interface PeerListenerDeps extends PeerPortDeps {
  /** A node's current standing. A certificate is not enough: it stays valid after removal. */
  readonly standingOf: (node: NodeId) => CallerStanding;
  /** The voters to report to a removed node. If undefined, it is only rejected, and will retry. */
  readonly votersOnDisk: () => ReadonlySet<NodeId> | undefined;
  /** Called with a valid handshake of an accepted node. Returning a reason rejects the node. */
  readonly onHandshake: (node: NodeId, handshake: PeerHandshake | undefined) => string | undefined;
  readonly incarnation: string;
  readonly monotonicMs: () => number;
  readonly onMessage: (from: NodeId, message: Message) => void;
  /** Receives a member's status report. */
  readonly onReport: (from: NodeId, report: PeerReport) => void;
  /** Creates a receiver for one snapshot stream. */
  readonly snapshotReceiver: () => SnapshotReceiver;
  readonly onForwarded: (request: ReceivedRequest) => Promise<ForwardedResponse>;
  /** Admits a new node. Throws `RefusedError`. */
  readonly onJoin: (request: JoinAttempt) => Promise<JoinReply>;
  /** Tells a node of a former cluster whether this cluster has replaced it. */
  readonly onSuccession: (request: SuccessionRequest) => SuccessionReply;
  /** Receives the reason why a peer was rejected, for logging. */
  readonly onRefused: (reason: string) => void;
  readonly onInternalError: (error: unknown) => void;
}

/** Listens until the returned port is closed. Rejects if the address cannot be bound. */
export function listenForPeers(deps: PeerListenerDeps): Promise<PeerPort> {
  const speakers = new PeerSpeakers();
  return openPeerPort(deps, (caller) => handlersFor(deps, caller, speakers));
}

function handlersFor(
  deps: PeerListenerDeps,
  caller: NodeId | undefined,
  speakers: PeerSpeakers,
): PeerHandlers {
  return {
    Exchange: (call) => {
      exchange(deps, caller, call, speakers);
    },
    SendSnapshot: (call) => {
      receiveSnapshot(deps, caller, call);
    },
    HandOver: (call, callback) => {
      const signal = new CallEnd();
      call.once("cancelled", () => {
        signal.abort();
      });
      const response =
        caller === undefined
          ? notANode
          : (callerProblem(deps.standingOf, caller, ["member"]) ??
            (() => serveForwarded(deps, call.request, { from: caller, signal })));
      respond(deps, callback, response);
    },
    Join: (call, callback) => {
      const attempt = joinAttempt(deps, caller, call.request);
      const reply = typeof attempt === "string" ? attempt : () => serveJoin(deps, attempt);
      respond(deps, callback, reply);
    },
    // The caller is no member, but TLS has verified that its certificate is from this node's CA.
    Succession: (call, callback) => {
      callback(null, deps.onSuccession(call.request));
    },
  };
}

/** Serves a unary call, or rejects it with `PERMISSION_DENIED` if `answered` is a reason. */
function respond<Reply>(
  deps: PeerListenerDeps,
  callback: sendUnaryData<Reply>,
  response: string | (() => Promise<Reply>),
): void {
  if (typeof response === "string") {
    deps.onRefused(response);
    callback({ code: status.PERMISSION_DENIED, details: response });
    return;
  }
  response().then(
    (reply) => {
      callback(null, reply);
    },
    (error: unknown) => {
      if (error instanceof InvariantViolation) throw error;
      deps.onInternalError(error);
      callback({ code: status.INTERNAL, details: "internal error" });
    },
  );
}

function exchange(
  deps: PeerListenerDeps,
  caller: NodeId | undefined,
  call: ExchangeCall,
  speakers: PeerSpeakers,
): void {
  /** Set once the handshake is accepted. */
  let speaker: ReturnType<PeerSpeakers["begin"]>;
  const reply = (message: PeerReply): void => {
    call.sendMessage(message, () => undefined);
  };
  // After its status is sent, a call delivers no more frames.
  const refuse = (reason: string): void => {
    deps.onRefused(reason);
    call.sendStatus({ code: status.PERMISSION_DENIED, details: reason });
  };
  const turnAway: TurnAway = {
    refuse,
    tellRemoved: (node) => {
      const voters = deps.votersOnDisk();
      if (voters !== undefined) reply({ removed: { voters: [...voters] } });
      refuse(`node "${node}" was removed from this region`);
    },
  };
  const take = (frame: PeerFrame): void => {
    if (caller === undefined) {
      refuse(notANode);
    } else if (speaker !== undefined) {
      takeMessage(deps, caller, frame, turnAway);
    } else if (acceptHandshake(deps, caller, frame, turnAway)) {
      speaker = speakers.begin(caller, frame.hello?.incarnation ?? "");
      if (speaker === undefined) {
        refuse(`node "${caller}" is already connected from another process: stop the duplicate`);
        return;
      }
      // The caller's address is recorded only after the check for a duplicate. Otherwise a cloned
      // disk would redirect its original's traffic to the clone's address.
      const rejection = deps.onHandshake(
        caller,
        frame.hello ? handshakeFrom(frame.hello) : undefined,
      );
      if (rejection === undefined) {
        reply({ hello: { protocol: peerProtocol, incarnation: deps.incarnation } });
      } else {
        speaker.end();
        refuse(rejection);
      }
    }
  };
  call.start({
    onReceiveMetadata: () => {
      call.startRead();
    },
    onReceiveMessage: (frame: PeerFrame) => {
      take(frame);
      call.startRead();
    },
    // The caller may end the stream at any time, and is responsible for reopening a broken one.
    onReceiveHalfClose: () => {
      call.sendStatus({ code: status.OK, details: "OK" });
    },
    onCancel: () => speaker?.end(),
  });
}

interface TurnAway {
  readonly refuse: (reason: string) => void;
  readonly tellRemoved: (node: NodeId) => void;
}

/** Returns whether the caller and its handshake are valid; rejects the call if it is not. */
function acceptHandshake(
  deps: PeerListenerDeps,
  caller: NodeId,
  { hello }: PeerFrame,
  { refuse, tellRemoved }: TurnAway,
): boolean {
  const problem =
    callerProblem(deps.standingOf, caller, ["member", "known", "removed"]) ??
    handshakeProblem(deps.identity, caller, hello);
  if (problem !== undefined) {
    refuse(problem);
    return false;
  }
  if (deps.standingOf(caller) === "removed") {
    tellRemoved(caller);
    return false;
  }
  return true;
}

function takeMessage(
  deps: PeerListenerDeps,
  from: NodeId,
  frame: PeerFrame,
  { refuse, tellRemoved }: TurnAway,
): void {
  let message: Message;
  try {
    if (frame.report) {
      const report = decodeReport(frame.report);
      const standing = deps.standingOf(from);
      if (standing === "member") deps.onReport(from, report);
      // A node that knows of its removal does not campaign and sends only reports, so reply here.
      if (standing === "removed") tellRemoved(from);
      return;
    }
    if (!frame.message) throw new MalformedBytesError("Cannot read a frame: it holds no message");
    message = decodeMessage(frame.message);
  } catch (error) {
    if (!(error instanceof MalformedBytesError)) throw error;
    refuse(`node "${from}": ${error.message}`);
    return;
  }
  // Accept a removed node's messages, except vote requests, which only disrupt (thesis 4.2.3).
  const isCampaign = message.kind === "vote_request" || message.kind === "pre_vote_request";
  if (isCampaign && deps.standingOf(from) === "removed") tellRemoved(from);
  else deps.onMessage(from, message);
}

/** Validates a join request. Returns the attempt, or the reason to reject the call. */
function joinAttempt(
  { identity, standingOf, monotonicMs }: PeerListenerDeps,
  caller: NodeId | undefined,
  request: JoinRequest,
): JoinAttempt | string {
  if (caller === undefined) return notANode;
  const { clusterId, region, onBehalfOf, remainingMs } = request;
  if (clusterId !== identity.clusterId || region !== identity.region) {
    return `node "${caller}" wants to join another region`;
  }
  const way = onBehalfOf ? "forwarded" : "direct";
  if (way === "forwarded" && standingOf(caller) !== "member") {
    return `node "${caller}" is not a node of this region`;
  }
  const addresses = reachableAddresses(request);
  if (addresses === undefined) {
    return `node "${caller}" advertises an invalid address: expected host:port`;
  }
  const newcomer = onBehalfOf ? nodeId(onBehalfOf) : caller;
  const token = textOr(request.token);
  const deadlineMs = monotonicMs() + (remainingMs ?? 0);
  return { nodeId: newcomer, token, addresses, deadlineMs, way };
}

function reachableAddresses({ addresses }: JoinRequest): MemberAddresses | undefined {
  if (!addresses) return undefined;
  const found = addressesFrom(addresses);
  return isReachable(found) ? found : undefined;
}

async function serveJoin(deps: PeerListenerDeps, attempt: JoinAttempt): Promise<JoinReply> {
  try {
    return await deps.onJoin(attempt);
  } catch (error) {
    if (error instanceof RefusedError) return { refusal: refusalTo(error.refusal) };
    throw error;
  }
}

async function serveForwarded(
  deps: PeerListenerDeps,
  request: HandOverRequest,
  sender: Pick<ReceivedRequest, "from" | "signal">,
): Promise<HandOverReply> {
  if (request.clusterId !== deps.identity.clusterId) {
    throw new Error("Rejected a forwarded request: it is for another cluster");
  }
  try {
    const response = await deps.onForwarded({
      operation: request.operation ?? "",
      body: request.body ?? new Uint8Array(),
      principal: request.principal ?? new Uint8Array(),
      requestId: request.requestId ?? "",
      deadlineMs: deps.monotonicMs() + (request.remainingMs ?? 0),
      ...sender,
    });
    return replyOf(response);
  } catch (error) {
    if (error instanceof RefusedError) return { refusal: refusalTo(error.refusal) };
    throw error;
  }
}

function refusalTo({ code, facts }: Refusal): { code: string; factsJson: string } {
  return { code, factsJson: JSON.stringify(facts) };
}

function replyOf(response: ForwardedResponse): HandOverReply {
  const subject = {
    secretArn: response.subject?.secret,
    keyArn: response.subject?.key?.arn,
    secondKeyArn: response.subject?.secondKey?.arn,
    grantsAccessTo: response.subject?.grantsAccessTo,
    reads: [...(response.subject?.reads ?? [])],
    overriddenEnvironments: [...(response.subject?.protection?.overriddenEnvironments ?? [])],
    overrideReason: response.subject?.protection?.overrideReason,
    isProtectionUnchecked: response.subject?.protection?.isProtectionUnchecked,
  };
  return response.ok
    ? { body: response.body, logIndex: response.index, allowedBy: response.allowedBy, ...subject }
    : { refusal: refusalTo(response.refusal), ...subject };
}

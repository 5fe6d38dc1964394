// The Peer service of peer.proto: its methods, its connection limits, and a grpc-js client for the
// rare calls that get their own connection (snapshots and join requests). One connection carries
// all forwarded calls, so the limits bound a faulty node, not a busy one.
import {
  type ClientDuplexStream,
  type ClientUnaryCall,
  type handleBidiStreamingCall,
  type handleUnaryCall,
  type MethodDefinition,
  type requestCallback,
  type ServerInterceptingCallInterface,
  type CallOptions,
  type Metadata,
  makeGenericClientConstructor,
  type ChannelCredentials,
  type ChannelOptions,
  type ServiceError,
} from "@grpc/grpc-js";
import {
  decodeAs,
  encodeAs,
  internal,
  MalformedBytesError,
  type Codec,
  type Fields,
} from "../../storage/codecs/internal-codec.ts";
import type { PortLimits } from "../../http2/http2-connection.ts";
import { peerServerName } from "./peer-identity.ts";

/** Bumped when nodes of two releases could misunderstand each other. */
export const peerProtocol = 1;

/** The maximum message size of this service. Appends are limited to well below it. */
export const peerMessageBytesMax = 4 * 1024 * 1024;

export type PeerFrame = Fields<"PeerFrame">;
export type PeerReply = Fields<"PeerReply">;
export type SnapshotFrame = Fields<"SnapshotFrame">;
export type SnapshotReply = Fields<"SnapshotReply">;
export type HandOverRequest = Fields<"HandOverRequest">;
export type HandOverReply = Fields<"HandOverReply">;
export type JoinRequest = Fields<"JoinRequest">;
export type JoinReply = Fields<"JoinReply">;
export type SuccessionRequest = Fields<"SuccessionRequest">;
export type SuccessionReply = Fields<"SuccessionReply">;

const path = "/holdfast.internal.v1.Peer";

export const peerService = {
  Exchange: {
    ...method<PeerFrame, PeerReply>(
      "Exchange",
      { request: internal.PeerFrame, reply: internal.PeerReply },
      "stream",
    ),
    requestDeserialize: frameOrNothing,
  },
  SendSnapshot: method<SnapshotFrame, SnapshotReply>(
    "SendSnapshot",
    { request: internal.SnapshotFrame, reply: internal.SnapshotReply },
    "stream",
  ),
  HandOver: method<HandOverRequest, HandOverReply>(
    "HandOver",
    { request: internal.HandOverRequest, reply: internal.HandOverReply },
    "unary",
  ),
  Join: method<JoinRequest, JoinReply>(
    "Join",
    { request: internal.JoinRequest, reply: internal.JoinReply },
    "unary",
  ),
  Succession: method<SuccessionRequest, SuccessionReply>(
    "Succession",
    { request: internal.SuccessionRequest, reply: internal.SuccessionReply },
    "unary",
  ),
};

/** The raw call of `PeerFrame`s and `PeerReply`s: a Node.js stream costs more than a message. */
export type ExchangeCall = Pick<
  ServerInterceptingCallInterface,
  "start" | "startRead" | "sendMessage" | "sendStatus"
>;

export interface PeerHandlers {
  Exchange: (call: ExchangeCall) => void;
  SendSnapshot: handleBidiStreamingCall<SnapshotFrame, SnapshotReply>;
  HandOver: handleUnaryCall<HandOverRequest, HandOverReply>;
  Join: handleUnaryCall<JoinRequest, JoinReply>;
  Succession: handleUnaryCall<SuccessionRequest, SuccessionReply>;
}

/** The client that `makeGenericClientConstructor` makes of `peerService`. */
export interface PeerClient {
  Exchange(metadata: Metadata): ClientDuplexStream<PeerFrame, PeerReply>;
  SendSnapshot(metadata: Metadata): ClientDuplexStream<SnapshotFrame, SnapshotReply>;
  HandOver(
    request: HandOverRequest,
    metadata: Metadata,
    options: CallOptions,
    callback: requestCallback<HandOverReply>,
  ): ClientUnaryCall;
  Join(
    request: JoinRequest,
    metadata: Metadata,
    options: CallOptions,
    callback: requestCallback<JoinReply>,
  ): ClientUnaryCall;
  close(): void;
}

function method<Request, Reply>(
  name: string,
  codecs: { readonly request: Codec<Request>; readonly reply: Codec<Reply> },
  shape: "stream" | "unary",
): MethodDefinition<Request, Reply> {
  return {
    path: `${path}/${name}`,
    requestStream: shape === "stream",
    responseStream: shape === "stream",
    requestSerialize: (request) => encodeAs(codecs.request, request),
    requestDeserialize: (bytes) => decodeAs(codecs.request, bytes, `a request of ${name}`),
    responseSerialize: (reply) => encodeAs(codecs.reply, reply),
    responseDeserialize: (bytes) => decodeAs(codecs.reply, bytes, `a reply of ${name}`),
  };
}

/**
 * Decodes malformed bytes as an empty frame, which the listener rejects with a reason. Throwing
 * here would end the call without anything being logged on this node.
 */
function frameOrNothing(bytes: Uint8Array): PeerFrame {
  try {
    return decodeAs(internal.PeerFrame, bytes, "a frame");
  } catch (error) {
    if (error instanceof MalformedBytesError) return {};
    throw error;
  }
}

/** The limit on concurrent calls. Further forwarded calls wait on the sending node. */
const streams = 32_768;
/** When a leader stalls, all calls may be cancelled together. The Raft stream must survive that. */
const ofAllCalls = { capacity: 2 * streams, perSecond: streams };

export const peerLimits: PortLimits = {
  streams,
  // With less, an append or a snapshot chunk takes several round trips. With more, a ping queued
  // behind it could miss its one-second timeout. This size needs 10 Mbit/s between nodes.
  windowBytes: 1024 * 1024,
  heldBytes: 64 * 1024 * 1024,
  brokenStreams: ofAllCalls,
  idleFrames: ofAllCalls,
  // A frozen or dead peer is disconnected after about two seconds.
  keepAlive: { silentMs: 500, answerMs: 1_000, lookEveryMs: 250 },
};

const channelOptions: ChannelOptions = {
  // Far shorter than an election timeout; by default grpc-js backs off for up to two minutes.
  "grpc.initial_reconnect_backoff_ms": 50,
  "grpc.max_reconnect_backoff_ms": 250,
  "grpc.keepalive_time_ms": 1_000,
  "grpc.keepalive_timeout_ms": 1_000,
  "grpc.keepalive_permit_without_calls": 1,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.ssl_target_name_override": peerServerName,
  "grpc.service_config_disable_resolution": 1,
  "grpc.max_receive_message_length": peerMessageBytesMax,
  "grpc.max_send_message_length": peerMessageBytesMax,
};

const PeerClientConstructor = makeGenericClientConstructor(peerService, "Peer");

/** A connection to the Peer service of one node. */
export function peerClient(address: string, credentials: ChannelCredentials): PeerClient {
  const client = new PeerClientConstructor(address, credentials, channelOptions);
  return client as unknown as PeerClient;
}

/** The response to one unary call. Rejects with its `ServiceError`. */
export function responseOf<Reply>(
  deadlineMs: number,
  call: (options: CallOptions, response: requestCallback<Reply>) => void,
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const result = (error: ServiceError | null, reply?: Reply): void => {
      if (error === null && reply !== undefined) resolve(reply);
      else reject(error ?? new Error("Cannot read the leader's response: it is empty"));
    };
    call({ deadline: Date.now() + deadlineMs }, result);
  });
}

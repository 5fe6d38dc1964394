// Calls to a peer through grpc-js: for what is rare and has a connection of its own, a snapshot or
// a newcomer's first request.
import {
  makeGenericClientConstructor,
  type CallOptions,
  type ChannelCredentials,
  type ChannelOptions,
  type requestCallback,
  type ServiceError,
} from "@grpc/grpc-js";
import { peerServerName } from "./peer-identity.ts";
import { peerMessageBytesMax, peerService, type PeerClient } from "./peer-service.ts";

const channelOptions: ChannelOptions = {
  // Far shorter than an election: grpc-js waits up to two minutes by itself.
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

/** The answer of one call. Rejects with its `ServiceError`. */
export function answerOf<Reply>(
  deadlineMs: number,
  call: (options: CallOptions, answer: requestCallback<Reply>) => void,
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const answer = (error: ServiceError | null, reply?: Reply): void => {
      if (error === null && reply !== undefined) resolve(reply);
      else reject(error ?? new Error("Cannot read the leader's answer: it is empty"));
    };
    call({ deadline: Date.now() + deadlineMs }, answer);
  });
}

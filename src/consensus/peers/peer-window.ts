// How much a peer may send before it hears from this node. HTTP/2 begins with 64 KiB (RFC 9113
// 6.9.2), and the server of grpc-js has no setting for it: each append and each chunk of a snapshot
// would take several round trips, whatever Raft allows to be in flight.
import type { Http2Session, Http2Stream } from "node:http2";
import type { ServerInterceptingCallInterface } from "@grpc/grpc-js";

/** No more: a ping waits behind it, and has a second. That takes 10 Mbit/s between nodes. */
export const peerWindowBytes: number = 1024 * 1024;

const widened = new WeakSet<Http2Session>();

/** Of the connection that a call came on. `call` is the one that the first interceptor is given. */
export function widenWindow(call: ServerInterceptingCallInterface): void {
  // Not in the types of grpc-js: a test says so when another release has it elsewhere.
  const session = (call as { readonly stream?: Http2Stream }).stream?.session;
  if (session === undefined || session.destroyed || widened.has(session)) return;
  widened.add(session);
  session.settings({ initialWindowSize: peerWindowBytes });
  session.setLocalWindowSize(peerWindowBytes);
}

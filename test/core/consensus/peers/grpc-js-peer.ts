// What it takes to serve the Peer service with grpc-js, as nodes of earlier releases do.
import { ServerCredentials } from "@grpc/grpc-js";
import type { PeerCertificates } from "../../../../src/core/consensus/peers/peer-identity.ts";

export function serverCredentials({ ca, cert, key }: PeerCertificates): ServerCredentials {
  const own = { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) };
  return ServerCredentials.createSsl(Buffer.from(ca), [own], true);
}

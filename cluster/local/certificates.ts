// The certificates of a local cluster. Clients and nodes trust separate CAs, so that no
// certificate for clients can pass as a node's.
import {
  issueCertificate,
  type Authority,
  type PemPair,
} from "../../src/core/crypto/certificate-authority.ts";
import { peerName } from "../../src/node/offline/new-identity.ts";

export {
  createAuthority,
  openAuthority,
  type Authority,
  type PemPair,
} from "../../src/core/crypto/certificate-authority.ts";

/** Every start of the local cluster renews them. */
const lifetimeMs = 30 * 86_400_000;

export function issueServerLeaf(authority: Authority, nodeId: string): Promise<PemPair> {
  const hostNames = ["127.0.0.1", "localhost"];
  return issueCertificate(authority, { use: "server", commonName: nodeId, hostNames, lifetimeMs });
}

export function issuePeerLeaf(
  authority: Authority,
  peer: Parameters<typeof peerName>[0],
): Promise<PemPair> {
  const uri = peerName(peer);
  return issueCertificate(authority, { use: "peer", commonName: peer.nodeId, uri, lifetimeMs });
}

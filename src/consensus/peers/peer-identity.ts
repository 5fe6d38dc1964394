// Who is at the other end of a connection between nodes. The certificate names one node of one
// cluster in one URI; the host name of the connection means nothing, and Node's own check of it is
// not relied on.
import { credentials, type ChannelCredentials } from "@grpc/grpc-js";
import {
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from "node:tls";
import { nodeId, type NodeId } from "../../base/ids.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";

/**
 * PEM texts. The CA signs nodes of this cluster and nothing else.
 *
 * They may be replaced while the node runs: to be read when they are needed, never to be copied.
 */
export interface PeerCertificates {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Calls back each time there are others; absent where there never are. */
  readonly onReplaced?: (listener: () => void) => void;
}

/** The one URI that the certificate of a node carries as its subject alternative name. */
export function nodeUri({ clusterId, region }: NodeIdentity, node: NodeId): string {
  return `spiffe://holdfast/cluster/${clusterId}/region/${region}/node/${node}`;
}

/** Which node of this cluster the certificate belongs to; nothing, if to none. */
function nodeOfCertificate(
  identity: NodeIdentity,
  subjectAltName: string | undefined,
): NodeId | undefined {
  // Exactly one name, so that no second one can say something else.
  const prefix = `URI:${nodeUri(identity, "" as NodeId)}`;
  if (subjectAltName?.startsWith(prefix) !== true) return undefined;
  const name = subjectAltName.slice(prefix.length);
  return /^[A-Za-z0-9._-]+$/.test(name) ? nodeId(name) : undefined;
}

/** Of both ends. */
export function contextOptions({ ca, cert, key }: PeerCertificates): SecureContextOptions {
  return { ca, cert, key, minVersion: "TLSv1.3" };
}

/** What a caller shows of itself, and whom it trusts; as options of a connection of TLS. */
export interface PeerTrust {
  readonly secureContext: SecureContext;
  readonly checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
}

/** TLS allows no address as a server's name, and no name means anything here. */
export const peerServerName = "holdfast-peer";

/** Opens a connection to one node and to nobody else. */
export function trustInNode(
  certificates: PeerCertificates,
  identity: NodeIdentity,
  expected: NodeId,
): PeerTrust {
  return trustUnless(certificates, identity, (found) =>
    found === expected
      ? undefined
      : `Cannot trust this peer: its certificate does not belong to node "${expected}"`,
  );
}

/** Credentials that open a connection to any node of this cluster and to nobody else. */
export function anyNodeCredentials(
  certificates: PeerCertificates,
  identity: NodeIdentity,
): ChannelCredentials {
  const trust = trustUnless(certificates, identity, (found) =>
    found === undefined
      ? "Cannot trust this peer: its certificate does not belong to a node of this cluster"
      : undefined,
  );
  return credentialsOf(trust);
}

/** For a channel of grpc-js. */
export function credentialsOf({
  secureContext,
  checkServerIdentity,
}: PeerTrust): ChannelCredentials {
  return credentials.createFromSecureContext(secureContext, { checkServerIdentity });
}

function trustUnless(
  certificates: PeerCertificates,
  identity: NodeIdentity,
  objectionTo: (found: NodeId | undefined) => string | undefined,
): PeerTrust {
  return {
    secureContext: contextInUse(certificates),
    checkServerIdentity: (_host: string, certificate: PeerCertificate) => {
      const objection = objectionTo(nodeOfCertificate(identity, certificate.subjectaltname));
      return objection === undefined ? undefined : new Error(objection);
    },
  };
}

/**
 * A link keeps its context for life, and Node looks into it at each connection: what it finds
 * there is made of the certificates that are in use by then.
 */
function contextInUse(certificates: PeerCertificates): SecureContext {
  let options = contextOptions(certificates);
  let made = createSecureContext(options);
  return {
    get context(): unknown {
      const now = contextOptions(certificates);
      if (now.cert !== options.cert || now.key !== options.key || now.ca !== options.ca) {
        options = now;
        made = createSecureContext(now);
      }
      return made.context as unknown;
    },
  };
}

/** The node that has connected, by its certificate; nothing, if it is none of this cluster. */
export function callerOf(identity: NodeIdentity, socket: TLSSocket): NodeId | undefined {
  return nodeOfCertificate(identity, socket.getPeerCertificate().subjectaltname);
}

/** Receives the direction, the remote address and the cause of a failed TLS handshake. */
export type OnHandshakeFailure = (reason: string) => void;

/** Why TLS failed. Undefined for network errors, such as a TCP health check that disconnects. */
export function handshakeFailure(
  socket: TLSSocket,
  error: NodeJS.ErrnoException,
): string | undefined {
  // Node.js declares an Error here, but stores the verification code or message, or null.
  const verification = socket.authorizationError as unknown;
  if (typeof verification === "string") return `the certificate was rejected (${verification})`;
  return error.code?.startsWith("ERR_SSL_") === true ? error.code : undefined;
}

// Authenticates the other end of a peer connection. A certificate names one node of one cluster in
// a single URI. The connection's host name is irrelevant, and the Node.js host name check is not
// used.
import { credentials, type ChannelCredentials } from "@grpc/grpc-js";
import {
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from "node:tls";
import { nodeId, type NodeId } from "../../../base/ids.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";

/**
 * PEM strings. The CA signs only nodes of this cluster.
 *
 * They may be replaced while the node runs: read them at each use, and never keep a copy.
 */
export interface PeerCertificates {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Registers a listener for each replacement; absent if the certificates never change. */
  readonly onReplaced?: (listener: () => void) => void;
}

/** The one URI that the certificate of a node carries as its subject alternative name. */
export function nodeUri({ clusterId, region }: NodeIdentity, node: NodeId): string {
  return `spiffe://holdfast/cluster/${clusterId}/region/${region}/node/${node}`;
}

/** The node of this cluster that the certificate belongs to, or undefined. */
function nodeOfCertificate(
  identity: NodeIdentity,
  subjectAltName: string | undefined,
): NodeId | undefined {
  // Require exactly one name, so that a second cannot claim another identity.
  const prefix = `URI:${nodeUri(identity, "" as NodeId)}`;
  if (subjectAltName?.startsWith(prefix) !== true) return undefined;
  const name = subjectAltName.slice(prefix.length);
  return /^[A-Za-z0-9._-]+$/.test(name) ? nodeId(name) : undefined;
}

/** TLS options for both client and server. */
export function contextOptions({ ca, cert, key }: PeerCertificates): SecureContextOptions {
  return { ca, cert, key, minVersion: "TLSv1.3" };
}

/** TLS connection options: the caller's own certificate, and which servers it trusts. */
export interface PeerTrust {
  readonly secureContext: SecureContext;
  readonly checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
}

/** A placeholder: TLS forbids an IP address as the server name, and peers ignore the name. */
export const peerServerName = "holdfast-peer";

/** TLS options that accept only the node `expected` as the server. */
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

/** TLS options that accept only a node of another cluster of this region, under this node's CA. */
export function trustInOtherCluster(
  certificates: PeerCertificates,
  { clusterId, region }: NodeIdentity,
): PeerTrust {
  const nodeName =
    /^URI:spiffe:\/\/holdfast\/cluster\/([\w.-]+)\/region\/([\w.-]+)\/node\/[\w.-]+$/;
  return {
    secureContext: contextInUse(certificates),
    checkServerIdentity: (_host: string, { subjectaltname }: PeerCertificate) => {
      const name = subjectaltname === undefined ? null : nodeName.exec(subjectaltname);
      if (name !== null && name[1] !== clusterId && name[2] === region) return undefined;
      return new Error("Cannot trust this peer: it is not a node of another cluster of the region");
    },
  };
}

/** Credentials that accept any node of this cluster as the server, and nothing else. */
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

/** Converts the TLS options to grpc-js channel credentials. */
export function credentialsOf({
  secureContext,
  checkServerIdentity,
}: PeerTrust): ChannelCredentials {
  return credentials.createFromSecureContext(secureContext, { checkServerIdentity });
}

function trustUnless(
  certificates: PeerCertificates,
  identity: NodeIdentity,
  problemWith: (found: NodeId | undefined) => string | undefined,
): PeerTrust {
  return {
    secureContext: contextInUse(certificates),
    checkServerIdentity: (_host: string, certificate: PeerCertificate) => {
      const problem = problemWith(nodeOfCertificate(identity, certificate.subjectaltname));
      return problem === undefined ? undefined : new Error(problem);
    },
  };
}

/**
 * A context that follows certificate replacement. A link keeps one context for its lifetime, but
 * Node.js reads `context` on each connection, so the getter supplies the current certificates.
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

/** The calling node, by its certificate; undefined if it is not a node of this cluster. */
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

// The client certificates of open connections, by remote address and port. TLS proves only that the
// caller holds the private key. Whether the issuer is trusted is checked against the region's
// identity providers on each call.
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import { certificatesIn, hasIssued } from "../../crypto/certificate-text.ts";
import type { IdentityProvider } from "../../../generated/record-types.ts";
import {
  nodeNamePrefix,
  type OutsideIdentity,
} from "../../services/authorization/outside-identity.ts";

interface FarEnd {
  readonly certificate: X509Certificate | undefined;
  connections: number;
}

export class ClientCertificates {
  readonly #farEnds = new Map<string, FarEnd>();

  /**
   * Call for each connection after its handshake. Two connections share a remote address and port
   * when they reach two addresses of this node from one machine, or through one NAT. Their calls
   * are indistinguishable, so if either presented a certificate, the later connection is destroyed.
   */
  note(socket: TLSSocket): void {
    const certificate = socket.getPeerX509Certificate();
    // The format in which gRPC reports the peer of a call.
    const peer = `${socket.remoteAddress ?? ""}:${socket.remotePort ?? 0}`;
    const farEnd = this.#farEnds.get(peer) ?? { certificate, connections: 0 };
    if (farEnd.connections > 0 && (farEnd.certificate ?? certificate) !== undefined) {
      socket.destroy();
      return;
    }
    farEnd.connections += 1;
    this.#farEnds.set(peer, farEnd);
    socket.once("close", () => {
      farEnd.connections -= 1;
      if (farEnd.connections === 0) this.#farEnds.delete(peer);
    });
  }

  get(peer: string): X509Certificate | undefined {
    return this.#farEnds.get(peer)?.certificate;
  }
}

/** The identity in a currently valid client certificate issued by one of the region's providers. */
export function identityIn(
  certificate: X509Certificate,
  providerOf: (issuer: string) => IdentityProvider | undefined,
  now: EpochMs,
): OutsideIdentity | undefined {
  const provider = providerOf(certificate.issuer);
  const claims = namesIn(certificate.subjectAltName ?? "");
  const expiresAt = epochMs(Date.parse(certificate.validTo));
  const isNow = Date.parse(certificate.validFrom) <= now && now < expiresAt;
  if (provider?.kind !== "certificates" || claims === undefined || !isNow) return undefined;
  const isIssued = certificatesIn(provider.authorities).some((each) =>
    hasIssued(each, certificate),
  );
  return isIssued && isForCallers(certificate) ? { provider, claims, expiresAt } : undefined;
}

const clientUse = "1.3.6.1.5.5.7.3.2";

function isForCallers({ ca, keyUsage }: X509Certificate): boolean {
  // A certificate without extended key usage is valid for any purpose (RFC 5280 4.2.1.12).
  const uses = keyUsage as readonly string[] | undefined;
  return !ca && (uses === undefined || uses.includes(clientUse));
}

const kindOf: ReadonlyMap<string, string> = new Map([
  ["URI", "uri"],
  ["DNS", "dns"],
]);

/**
 * Parses subject alternative names in Node.js's format: `URI:spiffe://..., DNS:db.example.com`.
 * Returns undefined for a node's certificate, and if Node.js had to quote a name, because no
 * legitimate name contains such characters.
 */
function namesIn(text: string): OutsideIdentity["claims"] | undefined {
  if (text.includes('"') || text.includes(`URI:${nodeNamePrefix}`)) return undefined;
  const claims = new Map<string, readonly string[]>();
  for (const name of text.split(", ")) {
    const colon = name.indexOf(":");
    const kind = kindOf.get(name.slice(0, colon));
    if (kind !== undefined) claims.set(kind, [...(claims.get(kind) ?? []), name.slice(colon + 1)]);
  }
  return claims;
}

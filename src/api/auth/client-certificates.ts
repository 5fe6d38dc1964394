// The client certificates that were shown on connections which are open, by their far end. TLS has
// proved that the caller has the key, and nothing else: whose word counts is in the region's
// records, and is asked with each call.
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { epochMs, type EpochMs } from "../../base/ids.ts";
import { certificatesIn, hasIssued } from "../../crypto/certificate-text.ts";
import type { IdentityProvider } from "../../generated/record-types.ts";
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
   * To be told of each connection, once its handshake is over. Two callers have the same far end
   * when they call two addresses of this node from one machine, or through one NAT. Their calls
   * cannot be told apart: if either has shown a certificate, the later connection is destroyed.
   */
  note(socket: TLSSocket): void {
    const certificate = socket.getPeerX509Certificate();
    // As gRPC names the far end of a call.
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

/** Who shows the certificate, if a provider of the region has issued it, for callers, for now. */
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
  // One that says nothing of its use is good for any (RFC 5280 4.2.1.12).
  const uses = keyUsage as readonly string[] | undefined;
  return !ca && (uses === undefined || uses.includes(clientUse));
}

const kindOf: ReadonlyMap<string, string> = new Map([
  ["URI", "uri"],
  ["DNS", "dns"],
]);

/**
 * The names of a certificate, as Node writes them down: `URI:spiffe://..., DNS:db.example.com`. One
 * that Node had to quote has characters in it that no honest name has: such a certificate, and that
 * of a node, is nobody's.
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

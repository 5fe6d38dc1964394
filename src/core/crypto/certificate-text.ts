// Parses PEM certificates and checks their issuers and names. Used instead of Node's chain
// validation where trust must rest on one certificate alone.
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

const pemCertificate = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** The certificates in a PEM string, in order. Throws if one cannot be parsed. */
export function certificatesIn(pem: string): readonly X509Certificate[] {
  return (pem.match(pemCertificate) ?? []).map((text) => new X509Certificate(text));
}

export function hasIssued(issuer: X509Certificate, issued: X509Certificate): boolean {
  return issuer.ca && issued.checkIssued(issuer) && issued.verify(issuer.publicKey);
}

/** Whether a CA in the PEM string issued the certificate directly. */
export function isFromBundle(bundle: string, issued: X509Certificate): boolean {
  return certificatesIn(bundle).some((issuer) => hasIssued(issuer, issued));
}

/** The CA certificates in untrusted input; none if any part of it cannot be parsed. */
export function authoritiesIn(pem: string): readonly X509Certificate[] {
  try {
    return certificatesIn(pem).filter(({ ca }) => ca);
  } catch {
    return [];
  }
}

/** `name` is a host name or an IP address, which may be in brackets. */
export function coversName(certificate: X509Certificate, name: string): boolean {
  const host = name.replace(/^\[|\]$/g, "");
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

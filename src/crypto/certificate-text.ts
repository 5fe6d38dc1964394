// Certificates as PEM text, and which of them has issued which. Node's own check of a chain is not
// asked where somebody is to be trusted by one certificate alone.
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

const pemCertificate = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Those of a PEM text, in its order. Throws when one cannot be read. */
export function certificatesIn(pem: string): readonly X509Certificate[] {
  return (pem.match(pemCertificate) ?? []).map((text) => new X509Certificate(text));
}

export function hasIssued(issuer: X509Certificate, issued: X509Certificate): boolean {
  return issuer.ca && issued.checkIssued(issuer) && issued.verify(issuer.publicKey);
}

/** `name` is a host name or an IP address, which may be in brackets. */
export function coversName(certificate: X509Certificate, name: string): boolean {
  const host = name.replace(/^\[|\]$/g, "");
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

// The certificates that a node's connections depend on: its own, and those that issued them.
import type { X509Certificate } from "node:crypto";
import type { ChainCertificate } from "../../contract/health/finding.ts";
import { certificatesIn, hasIssued } from "../../core/crypto/certificate-text.ts";
import { expiresSoon, validityOf, type CertificateTexts } from "./certificate-check.ts";
import { epochMs } from "../../base/ids.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Configuration } from "../config/config.ts";

/** Every client must learn a new CA before the old one ends, which can take months. */
const caWarningMs = 365 * 86_400_000;

/**
 * Lists the node's own certificate first, and its CA last. A CA that is in the bundle but has not
 * issued the chain is left out, because nothing fails when it expires.
 */
export function listChain(
  use: ChainCertificate["use"],
  texts: CertificateTexts,
  tls: Configuration["tls"],
  caFile: string = tls.peer.ca,
): ChainCertificate[] {
  const presented = certificatesIn(texts.cert);
  const isManaged = tls[use].managed === true;
  const describe = (certificate: X509Certificate, role: ChainCertificate["role"], file: string) => {
    const { from, until } = validityOf(certificate);
    return { use, role, file, isManaged, fingerprint: certificate.fingerprint256, from, until };
  };
  const chain = presented.map((certificate, at) => {
    if (at === 0) return describe(certificate, "own", tls[use].cert);
    const isRoot = certificate.checkIssued(certificate);
    return describe(certificate, isRoot ? "ca" : "intermediate", tls[use].cert);
  });
  if (texts.ca === undefined) return chain;
  // A CA that was renewed with the same key can be in the bundle twice. The later one counts.
  const [issuer] = certificatesIn(texts.ca)
    .filter((ca) => presented.some((certificate) => hasIssued(ca, certificate)))
    .sort((one, other) => validityOf(other).until - validityOf(one).until);
  if (issuer === undefined) return chain;
  return [...chain.filter(({ role }) => role !== "ca"), describe(issuer, "ca", caFile)];
}

export function needsWarning({ role, from, until }: ChainCertificate, now: number): boolean {
  if (role === "ca") return until - now <= caWarningMs;
  return expiresSoon({ from: epochMs(from), until: epochMs(until) }, epochMs(now));
}

export function describeRenewal({ use, role, file, isManaged }: ChainCertificate): string {
  if (isManaged && role === "ca") {
    const prepare = quotedCommand("cluster rotate-ca", "prepare", { bundleFile: "ca.pem" });
    const rest = ["switch", "finish"].map((step) => quotedCommand("cluster rotate-ca", step));
    return `Run ${prepare}, and give that file to every client. Then run ${rest.join(" and ")}.`;
  }
  if (isManaged) {
    return `The node renews it by itself while it runs and is unsealed. If it does not, check that it can write ${file}. Its log has the cause.`;
  }
  if (role === "ca" && use === "peer") {
    return `Add a new CA to ${file} on every node, and then replace their peer certificates with ones from that CA.`;
  }
  if (role === "ca") {
    return `Give every client a new CA, and add it to ${file}. Then replace the server certificate with one from that CA.`;
  }
  return `Replace ${file} with a renewed certificate and its chain. A running node picks it up within 10 seconds.`;
}

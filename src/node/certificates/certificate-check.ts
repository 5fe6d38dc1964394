// Checks that a certificate is usable with its key and its CA bundle. The checks run before a new
// certificate replaces a working one.
import { createPrivateKey, type X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { assert } from "../../base/assert.ts";
import type { EpochMs } from "../../base/ids.ts";
import { certificatesIn, hasIssued } from "../../core/crypto/certificate-text.ts";
import type { Log } from "../../core/observability/log.ts";

/** PEM strings. `cert` has the node's own certificate first, then optionally its issuers. */
export interface CertificateTexts {
  readonly cert: string;
  readonly key: string;
  /** The trusted CA bundle. Only the peer certificate has one. */
  readonly ca?: string;
}

/** A certificate's validity period. */
export interface Validity {
  readonly from: EpochMs;
  readonly until: EpochMs;
}

export function validityOf({ validFrom, validTo }: X509Certificate): Validity {
  return { from: Date.parse(validFrom) as EpochMs, until: Date.parse(validTo) as EpochMs };
}

/** The leaf certificate. The caller must have validated the PEM strings. */
export function ownCertificate({ cert }: CertificateTexts): X509Certificate {
  const [own] = certificatesIn(cert);
  assert(own !== undefined, "a certificate in use was checked");
  return own;
}

/** Why TLS cannot use these PEM strings, or undefined if it can. Never quotes a key. */
export function pemProblem(texts: CertificateTexts): string | undefined {
  try {
    const [own] = certificatesIn(texts.cert);
    if (own === undefined) return "there is no certificate in the file";
    if (texts.ca !== undefined && certificatesIn(texts.ca).length === 0) {
      return "the CA bundle holds no certificate";
    }
    createSecureContext({ cert: texts.cert, key: texts.key, ca: texts.ca ?? [] });
    // OpenSSL holds a certificate and a key for each key type, and compares only within a type.
    if (!own.checkPrivateKey(createPrivateKey(texts.key))) {
      return "its private key is of another type; supply the key that it was issued for";
    }
    return missingUsage(
      own,
      texts.ca === undefined ? ["serverAuth"] : ["serverAuth", "clientAuth"],
    );
  } catch (error) {
    return messageOf(error);
  }
}

const usageOids = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" };

/** A certificate without the extension may be used for anything (RFC 5280, 4.2.1.12). */
function missingUsage(
  certificate: X509Certificate,
  required: readonly (keyof typeof usageOids)[],
): string | undefined {
  const usages = certificate.keyUsage as readonly string[] | undefined;
  const missing = required.find((usage) => usages?.includes(usageOids[usage]) === false);
  if (missing === undefined) return undefined;
  return `its extended key usage lacks ${missing}; issue it with ${required.join(" and ")}`;
}

/** Why no other node would accept this peer certificate as that of the node named by `uri`. */
export function peerCertificateProblem(texts: CertificateTexts, uri: string): string | undefined {
  if (ownCertificate(texts).subjectAltName !== `URI:${uri}`) {
    return `its only subject alternative name must be URI:${uri}`;
  }
  return isIssuedBy(certificatesIn(texts.cert), certificatesIn(texts.ca ?? ""))
    ? undefined
    : "it was not issued by a CA in tls.peer.ca";
}

/** Why this certificate must not replace the one in use, or undefined if it may. */
export function replacementProblem(
  texts: CertificateTexts,
  { subjectAltName }: Pick<X509Certificate, "subjectAltName">,
  now: EpochMs,
): string | undefined {
  const unusable = pemProblem(texts);
  if (unusable !== undefined) return unusable;
  const own = ownCertificate(texts);
  const { from, until } = validityOf(own);
  if (until <= now) return `it expired on ${new Date(until).toISOString()}`;
  if (from > now) return `it is not valid before ${new Date(from).toISOString()}`;
  if (texts.ca === undefined) return undefined;
  // Peer certificates only: nodes authenticate each other by the alternative name and the CA.
  if (own.subjectAltName !== subjectAltName) return "it names another node";
  return isIssuedBy(certificatesIn(texts.cert), certificatesIn(texts.ca))
    ? undefined
    : "it was not issued by a CA in the bundle";
}

/** Whether each certificate in the chain issued the previous one, up to one that a CA issued. */
function isIssuedBy(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  const [own, ...above] = chain;
  if (own === undefined) return false;
  if (authorities.some((authority) => hasIssued(authority, own))) return true;
  const [next] = above;
  return next !== undefined && hasIssued(next, own) && isIssuedBy(above, authorities);
}

/** OpenSSL puts the reason in the last part: `error:05800074:x509 ...::key values mismatch`. */
function messageOf(error: unknown): string {
  const text = error instanceof Error ? error.message : "";
  return text.split(":").at(-1)?.trim() ?? "it cannot be read";
}

// Logs an expiry warning once a day during the last fifth of a certificate's lifetime, or its last
// 30 days if that is shorter. Automated renewal replaces a certificate well before then.

const dayMs = 86_400_000;
const longestMs = 30 * dayMs;
const lifeDivisor = 5;

interface ExpiryWarningDeps {
  readonly use: string;
  readonly log: Pick<Log, "warn" | "error">;
}

export function expiresSoon({ from, until }: Validity, now: EpochMs): boolean {
  return until - now <= Math.min((until - from) / lifeDivisor, longestMs);
}

export class ExpiryWarnings {
  readonly #deps: ExpiryWarningDeps;
  #reportedAt: EpochMs | undefined;

  constructor(deps: ExpiryWarningDeps) {
    this.#deps = deps;
  }

  /** Called periodically with the validity of the certificate in use. */
  look(validity: Validity, now: EpochMs): void {
    const { until } = validity;
    const leftMs = until - now;
    if (!expiresSoon(validity, now)) {
      this.#reportedAt = undefined;
      return;
    }
    if (this.#reportedAt !== undefined && now - this.#reportedAt < dayMs) return;
    this.#reportedAt = now;
    const { use, log } = this.#deps;
    const reason = `valid until ${new Date(until).toISOString()}`;
    if (leftMs > 0) log.warn(`The ${use} certificate expires soon: replace its files`, { reason });
    else log.error(`The ${use} certificate has expired: replace its files`, { reason });
  }
}

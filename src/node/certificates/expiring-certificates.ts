// The certificates on the list of expiries. Each member reports its own chains to the leader.
import type { ChainCertificate } from "../../contract/health/finding.ts";
import type { Expiry, ExpiryScan } from "../../core/services/expiries.ts";
import { describeRenewal, needsWarning } from "./certificate-chain.ts";

export function findExpiringCertificates({ reports, now }: ExpiryScan): readonly Expiry[] {
  // Members share their CA and their intermediates, and each of those is listed once.
  const byKey = new Map<string, Expiry>();
  for (const [nodeId, report] of reports) {
    for (const certificate of report?.certificates ?? []) {
      if (!needsWarning(certificate, now)) continue;
      const entry = describeCertificate(nodeId, certificate);
      if (!byKey.has(entry.event.key)) byKey.set(entry.event.key, entry);
    }
  }
  return [...byKey.values()];
}

function describeCertificate(nodeId: string, certificate: ChainCertificate): Expiry {
  const { use, role, fingerprint, until: expiresAt } = certificate;
  const renewal = describeRenewal(certificate);
  const type = "certificate.expiring";
  if (role === "own") {
    return {
      kind: "certificate",
      subject: `The ${use} certificate of node ${nodeId}`,
      expiresAt,
      renewal,
      member: nodeId,
      event: { type, key: `${nodeId} ${use}`, detail: { nodeId, certificate: use } },
    };
  }
  const issuer = role === "ca" ? "The CA" : "An intermediate CA";
  return {
    kind: role === "ca" ? "ca" : "certificate",
    subject: certificate.isManaged
      ? "The region's CA"
      : `${issuer} of the ${use} certificate of node ${nodeId}`,
    expiresAt,
    renewal,
    event: { type, key: fingerprint, detail: { nodeId, certificate: role } },
  };
}

// A node's certificate files, judged by the rules that the node applies when it loads them.
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import {
  errorOf,
  findingsOf,
  warningOf,
  type Finding,
  type Problem,
} from "../../contract/local/doctor-finding.ts";
import type { EpochMs } from "../../base/ids.ts";
import { nodeUri } from "../../consensus/peers/peer-identity.ts";
import { certificatesIn } from "../../crypto/certificate-text.ts";
import {
  objectionToTexts,
  ownCertificate,
  peerCertificateProblem,
  validityOf,
} from "../certificates/certificate-check.ts";
import { expiresSoon } from "../certificates/expiry-warnings.ts";
import { readTexts, type CertificateUse } from "../certificates/live-certificates.ts";
import { parseAddress, type Configuration } from "../config/config.ts";

export function checkCertificates(configuration: Configuration, now: EpochMs): Finding[] {
  const problems = (["server", "peer"] as const).flatMap((use) =>
    problemsOf(configuration, use, now),
  );
  return findingsOf("certificates", problems, "The server and peer certificates are valid.");
}

function problemsOf(
  configuration: Configuration,
  use: CertificateUse,
  now: EpochMs,
): (Problem | undefined)[] {
  const files = configuration.tls[use];
  const name = `The ${use} certificate ${files.cert}`;
  const remedy =
    files.managed === true
      ? "The node renews it when it is running, is unsealed and reaches the leader."
      : "Replace its files. A running node picks them up within 10 seconds.";
  const unusable = (cause: string): Problem => errorOf(`${name} cannot be used: ${cause}.`, remedy);
  const texts = readTexts(files);
  if (typeof texts === "string") return [unusable(texts)];
  const objection = objectionToTexts(texts);
  if (objection !== undefined) return [unusable(objection)];
  const own = ownCertificate(texts);
  const validity = validityProblem(own, now, { name, remedy });
  if (use === "server") return [validity, namesProblem(configuration, own)];
  const identity = peerCertificateProblem(texts, nodeUri(configuration, configuration.nodeId));
  const issuer = certificatesIn(texts.ca ?? "").findLast((ca) => own.checkIssued(ca));
  return [
    validity,
    identity === undefined ? undefined : unusable(identity),
    issuer &&
      validityProblem(issuer, now, {
        name: `The CA in ${configuration.tls.peer.ca}`,
        remedy: "Add a new CA to every node's bundle, then reissue the peer certificates.",
      }),
  ];
}

function validityProblem(
  certificate: X509Certificate,
  now: EpochMs,
  { name, remedy }: { readonly name: string; readonly remedy: string },
): Problem | undefined {
  const validity = validityOf(certificate);
  const [from, until] = [validity.from, validity.until].map((ms) => new Date(ms).toISOString());
  if (validity.until <= now) return errorOf(`${name} expired on ${String(until)}.`, remedy);
  if (validity.from > now) {
    return errorOf(`${name} is not valid before ${String(from)}.`, "Check this machine's clock.");
  }
  return expiresSoon(validity, now)
    ? warningOf(`${name} expires on ${String(until)}.`, remedy)
    : undefined;
}

/** A warning only: a proxy that terminates TLS may verify another name. */
function namesProblem(
  { hostNames, advertise }: Configuration,
  certificate: X509Certificate,
): Problem | undefined {
  const advertised = advertise && parseAddress(advertise.grpc)?.host;
  const names = [...hostNames, advertised ?? ""].map((name) => name.replace(/^\[|\]$/g, ""));
  const missing = [...new Set(names)].filter(
    (name) =>
      name !== "" &&
      (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) === undefined,
  );
  if (missing.length === 0) return undefined;
  return warningOf(
    `The server certificate does not name ${missing.join(", ")}, so clients that use that name reject it.`,
    "Reissue it with every name of hostNames and advertise as a subject alternative name.",
  );
}

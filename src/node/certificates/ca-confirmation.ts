// A member confirms a phase of a CA rotation by the certificates that it has in use.
import { textOf } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import type { ForwardedResponse, ReceivedRequest } from "../../core/consensus/raft-group.ts";
import { certificatesIn, hasIssued } from "../../core/crypto/certificate-text.ts";
import type { KeyringHolder } from "../../core/services/deps.ts";
import { responseOf } from "../../core/services/reports/member-queries.ts";
import type { Configuration } from "../config/config.ts";
import { ownCertificate, validityOf } from "./certificate-check.ts";
import type { NodeCertificates } from "./live-certificates.ts";

interface Deps {
  readonly configuration: Configuration;
  readonly certificates: NodeCertificates;
  readonly clock: Clock;
}

/** Undefined if the request is not ConfirmCa, whose query is the region's bundle. */
export function serveCaConfirmation(
  deps: Deps,
  keys: KeyringHolder,
  { operation, body }: ReceivedRequest,
): Promise<ForwardedResponse> | undefined {
  if (operation !== "ConfirmCa") return undefined;
  const bundle = JSON.parse(textOf(body) ?? "") as string;
  return Promise.resolve(responseOf({ problem: problemWith(bundle, deps, keys) }));
}

function problemWith(
  bundle: string,
  { configuration: { tls }, certificates, clock }: Deps,
  keys: KeyringHolder,
): string | undefined {
  if (tls.peer.managed !== true) return "does not follow the region's CA: set tls.peer.managed";
  if (certificates.peer.ca !== bundle) {
    return "has not installed the CA bundle: see its log if this lasts";
  }
  const authorities = certificatesIn(bundle);
  if (authorities.some((each) => validityOf(each).from > clock.now())) {
    return "finds the new CA not valid yet: correct the clocks, then abort and prepare again";
  }
  const [signer] = authorities;
  const isReissued = (["peer", "server"] as const)
    .filter((use) => tls[use].managed === true)
    .every((use) => signer && hasIssued(signer, ownCertificate(certificates[use])));
  if (isReissued) return undefined;
  return keys.keyring() === undefined
    ? "is sealed, so it cannot reissue its certificates: unseal it"
    : "has not reissued its certificates: see its log if this lasts";
}

// All certificates of a node. Their files are looked at every few seconds and when somebody asks,
// by their content: it does not matter how they are replaced, or on what file system.
import { ConfigurationError } from "../../base/configuration-error.ts";
import type { Clock } from "../../base/clock.ts";
import { nodeUri, type PeerCertificates } from "../../consensus/peers/peer-identity.ts";
import type { Log } from "../../observability/log.ts";
import { type Configuration } from "../config/config.ts";
import type { ServerIdentity } from "../../transport/tls-connections.ts";
import { peerCertificateProblem } from "./certificate-check.ts";
import { LiveCertificates, type CertificateState } from "./live-certificates.ts";

export interface NodeCertificates {
  /** For callers of both wires. */
  readonly server: ServerIdentity;
  /** For the other nodes of the region, and for other regions. */
  readonly peer: PeerCertificates;
  states(): readonly CertificateState[];
  /** Looks at the files now. */
  look(): void;
  close(): void;
}

interface LookParts {
  readonly log: Log;
  readonly clock: Pick<Clock, "now">;
  readonly lookMs?: number;
}

const usualLookMs = 10_000;

/** Throws `ConfigurationError` when one cannot be used. */
export function nodeCertificates(
  { tls }: Pick<Configuration, "tls">,
  { log, clock, lookMs = usualLookMs }: LookParts,
): NodeCertificates {
  const server = new LiveCertificates({ use: "server", files: tls.server, log, clock });
  const peer = new LiveCertificates({ use: "peer", files: tls.peer, log, clock });
  const all = [server, peer];
  const look = (): void => {
    for (const each of all) each.look();
  };
  const timer = setInterval(look, lookMs);
  look();
  return {
    server: asInUse(server, tls.server.oldest),
    peer: asInUse(peer),
    states: () => all.map(({ state }) => state),
    look,
    close: () => {
      clearInterval(timer);
    },
  };
}

/** Throws `ConfigurationError` for a peer certificate that the other nodes would reject. */
export function requirePeerIdentity(configuration: Configuration, peer: PeerCertificates): void {
  // A managed one is replaced as soon as the node is unsealed.
  if (configuration.tls.peer.managed === true) return;
  const problem = peerCertificateProblem(peer, nodeUri(configuration, configuration.nodeId));
  if (problem === undefined) return;
  throw new ConfigurationError(
    `tls.peer: ${configuration.tls.peer.cert} cannot be used: ${problem}.`,
  );
}

/** Never to be copied: what it tells changes. */
function asInUse(
  certificate: LiveCertificates,
  oldest?: ServerIdentity["oldest"],
): PeerCertificates & ServerIdentity {
  return {
    oldest,
    get ca() {
      return certificate.current.ca ?? "";
    },
    get cert() {
      return certificate.current.cert;
    },
    get key() {
      return certificate.current.key;
    },
    onReplaced: (listener) => {
      certificate.onReplaced(listener);
    },
  };
}

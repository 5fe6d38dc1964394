// Reloads a certificate, its key and its CA bundle from their files, and notifies the TLS endpoints
// when they change. Unusable files are rejected, and the last usable certificate stays in use.
import { ConfigurationError } from "../../base/configuration-error.ts";
import type { Clock } from "../../base/clock.ts";
import type { EpochMs } from "../../base/ids.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import type { Log } from "../../core/observability/log.ts";
import {
  expiresSoon,
  replacementProblem,
  pemProblem,
  ownCertificate,
  validityOf,
  ExpiryWarnings,
  type Validity,
  type CertificateTexts,
} from "./certificate-check.ts";
import type { PeerCertificates } from "../../core/consensus/peers/peer-identity.ts";
import type { Configuration } from "../config/config.ts";
import type { ServerIdentity } from "../../core/transport/tls-connections.ts";
import type { ChainCertificate } from "../../contract/health/finding.ts";
import { listChain } from "./certificate-chain.ts";
import { readServerCa } from "./server-ca.ts";

/** What the certificate is for: `server` for callers, `peer` for nodes and other regions. */
export type CertificateUse = "server" | "peer";

interface CertificateState {
  readonly use: CertificateUse;
  readonly expiresAt: EpochMs;
  /** The number of successful reloads. */
  readonly replaced: number;
  /** The number of rejected reloads. */
  readonly refused: number;
}

interface LiveCertificateDeps {
  readonly use: CertificateUse;
  /** File paths, not PEM strings. */
  readonly files: CertificateTexts;
  readonly log: Log;
  readonly clock: Pick<Clock, "now">;
}

export class LiveCertificates {
  readonly #deps: LiveCertificateDeps;
  readonly #warnings: ExpiryWarnings;
  readonly #listeners: (() => void)[] = [];
  #current: CertificateTexts;
  #validity: Validity;
  #replaced = 0;
  #refused = 0;
  /** Why the last reload was rejected, so that a repeated reason is logged only once. */
  #problem: string | undefined;

  /** Throws `ConfigurationError` if the files are unusable at startup. */
  constructor(deps: LiveCertificateDeps) {
    const { use, files } = deps;
    this.#deps = deps;
    this.#warnings = new ExpiryWarnings(deps);
    const found = readUsableTexts(files);
    if (typeof found === "string") {
      throw new ConfigurationError(`tls.${use}: ${files.cert} cannot be used: ${found}.`);
    }
    this.#current = found;
    this.#validity = validityOf(ownCertificate(found));
  }

  /** The PEM strings in use. */
  get current(): CertificateTexts {
    return this.#current;
  }

  get state(): CertificateState {
    const { until: expiresAt } = this.#validity;
    const { use } = this.#deps;
    return { use, expiresAt, replaced: this.#replaced, refused: this.#refused };
  }

  /** Its expiry, once that is near enough for a warning. */
  get nearExpiry(): EpochMs | undefined {
    return expiresSoon(this.#validity, this.#deps.clock.now()) ? this.#validity.until : undefined;
  }

  /** Calls `listener` after each successful reload. */
  onReplaced(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Reads the files again, and switches to them if they have changed and are usable. */
  look(): void {
    const { use, files, log, clock } = this.#deps;
    const found = readTexts(files);
    const problem = typeof found === "string" ? found : this.#problemWith(found);
    if (problem !== undefined && problem !== this.#problem) {
      this.#refused += 1;
      log.error(`The new ${use} certificate cannot be used; the previous one stays in use`, {
        reason: problem,
      });
    }
    this.#problem = problem;
    if (problem === undefined && typeof found !== "string") this.#take(found);
    this.#warnings.look(this.#validity, clock.now());
  }

  #problemWith(found: CertificateTexts): string | undefined {
    if (isSame(found, this.#current)) return undefined;
    return replacementProblem(found, ownCertificate(this.#current), this.#deps.clock.now());
  }

  #take(found: CertificateTexts): void {
    if (isSame(found, this.#current)) return;
    this.#current = found;
    this.#validity = validityOf(ownCertificate(found));
    this.#replaced += 1;
    const { until } = this.#validity;
    this.#deps.log.notice(`A new ${this.#deps.use} certificate is in use`, {
      reason: `valid until ${new Date(until).toISOString()}`,
    });
    for (const listener of this.#listeners) listener();
  }
}

/** The contents of the files, or a message that says why a node cannot start with them. */
export function readUsableTexts(files: CertificateTexts): CertificateTexts | string {
  const found = readTexts(files);
  return typeof found === "string" ? found : (pemProblem(found) ?? found);
}

/** The contents of the files, or a message that says why they cannot be read. */
function readTexts({ cert, key, ca }: CertificateTexts): CertificateTexts | string {
  try {
    return {
      cert: readTextFile(cert, maxFileBytes.certificates),
      key: readTextFile(key, maxFileBytes.certificates),
      ...(ca === undefined ? {} : { ca: readTextFile(ca, maxFileBytes.certificates) }),
    };
  } catch (error) {
    return `a file cannot be read (${readFailure(error)})`;
  }
}

function isSame(one: CertificateTexts, other: CertificateTexts): boolean {
  return one.cert === other.cert && one.key === other.key && one.ca === other.ca;
}

// All certificates of a node. Their files are reread every few seconds and on request, and compared
// by content, so a reload works with any way of replacing them and on any file system.

export interface NodeCertificates {
  /** For both client listeners. */
  readonly server: ServerIdentity;
  /** For the other nodes of the region, and for other regions. */
  readonly peer: PeerCertificates;
  states(): readonly CertificateState[];
  /** Every certificate that the two depend on, including their CAs. */
  chains(): readonly ChainCertificate[];
  /** Why `chains` lacks the CA of `--tls-ca`, if that file is unusable. */
  serverCaProblem(): string | undefined;
  /** When each expires, if that is soon. */
  expiring(): Readonly<Record<CertificateUse, EpochMs | undefined>>;
  /** Reloads the files immediately. */
  look(): void;
  close(): void;
}

interface CheckDeps {
  readonly log: Log;
  readonly clock: Pick<Clock, "now">;
  readonly lookMs?: number;
  /** Only the date of this CA is used. The node trusts no client because of it. */
  readonly serverCaFile?: string | undefined;
}

const defaultPollMs = 10_000;

/** Throws `ConfigurationError` if a certificate is unusable. */
export function nodeCertificates(
  { tls }: Pick<Configuration, "tls">,
  { log, clock, lookMs = defaultPollMs, serverCaFile }: CheckDeps,
): NodeCertificates {
  const server = new LiveCertificates({ use: "server", files: tls.server, log, clock });
  const peer = new LiveCertificates({ use: "peer", files: tls.peer, log, clock });
  const all = [server, peer];
  let serverCa = readServerCa(serverCaFile, server.current.cert);
  // Every status needs the chains, and parsing them is slow.
  let chains: readonly ChainCertificate[] = [];
  const parseChains = (): void => {
    const serverTexts = { ...server.current, ...serverCa };
    chains = [
      ...listChain("server", serverTexts, tls, serverCaFile),
      ...listChain("peer", peer.current, tls),
    ];
  };
  parseChains();
  for (const each of all) each.onReplaced(parseChains);
  const check = (): void => {
    for (const each of all) each.look();
    const before = serverCa.ca;
    serverCa = readServerCa(serverCaFile, server.current.cert);
    if (serverCa.ca !== before) parseChains();
  };
  // A start that fails later never calls `close`.
  const timer = setInterval(check, lookMs).unref();
  check();
  return {
    server: asInUse(server, tls.server.oldest),
    peer: asInUse(peer),
    states: () => all.map(({ state }) => state),
    chains: () => chains,
    serverCaProblem: () => serverCa.problem,
    expiring: () => ({ server: server.nearExpiry, peer: peer.nearExpiry }),
    look: check,
    close: () => {
      clearInterval(timer);
    },
  };
}

/** A live view. Do not copy or spread it: its getters return new values after a reload. */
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

export function earliestExpiry(certificates: Pick<NodeCertificates, "chains">): number {
  return Math.min(...certificates.chains().map(({ until }) => until));
}

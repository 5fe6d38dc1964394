// Answers "would this node start?" for the start itself, for `doctor --data-dir`, and for a running
// member. Each step calls the code that a start runs, on the files as they are now, and no step
// writes anything.
//
// The database is not opened, because opening it changes it. A running member supplies what it
// knows of its data instead. For a stopped node, the steps that need the data do not run.
import { accessSync, constants, statSync } from "node:fs";
import { dirname } from "node:path";
import { InvariantViolation } from "../base/assert.ts";
import { ConfigurationError } from "../base/configuration-error.ts";
import { errorCode } from "../base/errors.ts";
import { hostAndPort } from "../base/host-and-port.ts";
import type { EpochMs } from "../base/ids.ts";
import {
  errorOf,
  notCheckedYet,
  warningOf,
  withoutPeriod,
  type ChainCertificate,
  type Problem,
  type StartCheck,
} from "../contract/health/finding.ts";
import { nodeSocketOf } from "../contract/local/node-order.ts";
import { nodeUri } from "../core/consensus/peers/peer-identity.ts";
import { loadUnsealKeyFile } from "../core/crypto/unseal-key-file.ts";
import { requireSupportedData } from "../core/machine/feature-level.ts";
import type { StateView } from "../core/machine/state-view.ts";
import {
  abandonmentRemedy,
  describeAbandonment,
  NodeAbandonedError,
  requireNotAbandoned,
} from "../core/storage/abandonment-file.ts";
import { requireIntactMarkers, requireSameIdentity } from "../core/storage/recovery.ts";
import { requireSocketPlace } from "../core/transport/operator-socket.ts";
import { readCollectorFile } from "../features/audit-shipping/feature.ts";
import { auditDirectory } from "./audit-retention.ts";
import { everTrusted } from "./certificates/bundle-file.ts";
import { describeRenewal, listChain, needsWarning } from "./certificates/certificate-chain.ts";
import { peerCertificateProblem } from "./certificates/certificate-check.ts";
import { readUsableTexts, type CertificateUse } from "./certificates/live-certificates.ts";
import {
  loadAdministrator,
  namedFiles,
  requireReadable,
  type Configuration,
} from "./config/config.ts";
import { isPipe } from "./config/named-files.ts";
import { requireOwnExecutable } from "./own-executable.ts";
import { requireFreePorts, requireKnownAuthorities } from "./preflight.ts";
import { requireBeginning } from "./start-raft.ts";

export interface StartProblem extends Problem {
  readonly step: StartStep;
  /** The check of the region that reports it. */
  readonly check: StartCheck;
  /** What the start fails with. Absent if the node would start in spite of the problem. */
  readonly failure?: unknown;
}

export type StartStep =
  | "loading"
  | "configuration"
  | "named-files"
  | "private-files"
  | "certificates"
  | "data"
  | "directories"
  | "ports"
  | "unsealing";

export interface StartSetting {
  readonly now: EpochMs;
  /** The environment of the node's process, if it is known. */
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** `elsewhere`: another process runs the node, and so has its ports. */
  readonly running?: RunningMember | "elsewhere" | undefined;
}

/** What only the running node knows. */
export interface RunningMember {
  /** This is the configuration with which the node was started. */
  readonly configuration: Configuration;
  readonly view: StateView;
  readonly certificates: readonly ChainCertificate[];
  readonly tryUnsealing: (next: Configuration) => Promise<Problem | undefined>;
}

/** Returns the problems in the order in which a start would meet them. */
export async function checkStart(
  load: () => Configuration,
  setting: StartSetting,
): Promise<readonly StartProblem[]> {
  let configuration: Configuration;
  try {
    configuration = load();
  } catch (error) {
    return [{ step: "loading", check: "restart", ...problemOf(error) }];
  }
  const trial = new StartTrial(configuration, setting);
  trial.tryFiles();
  trial.tryCertificate("server");
  trial.tryCertificate("peer");
  trial.tryData();
  trial.tryDirectories();
  await trial.tryPorts();
  await trial.tryUnsealing();
  return trial.problems;
}

/** Throws the first failure that `checkStart` finds. */
export async function requireStartable(
  configuration: Configuration,
  setting: StartSetting,
): Promise<void> {
  const problems = await checkStart(() => configuration, setting);
  const fatal = problems.find(({ failure }) => failure !== undefined);
  if (fatal !== undefined) throw fatal.failure;
}

/** A file can fail in any way, and that must not stop a running node that only tries it. */
function problemOf(failure: unknown, remedy?: string): Omit<StartProblem, "step" | "check"> {
  if (!(failure instanceof Error) || failure instanceof InvariantViolation) throw failure;
  if (failure instanceof NodeAbandonedError) {
    return { ...errorOf(describeAbandonment(failure.successor), abandonmentRemedy), failure };
  }
  return { ...errorOf(`${withoutPeriod(failure.message)}.`, remedy), failure };
}

/** Trials bind one at a time, because two that try the same port would find each other on it. */
let lastBind: Promise<unknown> = Promise.resolve();

class StartTrial {
  readonly problems: StartProblem[] = [];
  readonly #configuration: Configuration;
  readonly #setting: StartSetting;
  readonly #member: RunningMember | undefined;
  /** Each of these paths has been reported, so later steps leave it out. */
  readonly #unreadable = new Set<string>();

  constructor(configuration: Configuration, setting: StartSetting) {
    this.#configuration = configuration;
    this.#setting = setting;
    this.#member = setting.running === "elsewhere" ? undefined : setting.running;
  }

  tryFiles(): void {
    const { file, tls, unseal, administratorFile, audit } = this.#configuration;
    for (const named of namedFiles(this.#configuration)) {
      if (this.#unreadable.has(named.path)) continue;
      const isReadable = this.#try("named-files", named.check, () => {
        requireReadable(file, named);
      });
      if (!isReadable) this.#unreadable.add(named.path);
    }
    if (this.#member !== undefined) this.#try("configuration", "restart", requireOwnExecutable);
    const { env = {} } = this.#setting;
    this.#try("configuration", "restart", () => {
      requireKnownAuthorities({ env }, tls);
    });
    for (const source of unseal) {
      if (source.kind !== "key_file" || this.#unreadable.has(source.file)) continue;
      this.#try("private-files", "unsealing", () => {
        loadUnsealKeyFile(source.file)[Symbol.dispose]();
      });
    }
    if (administratorFile !== undefined && !this.#unreadable.has(administratorFile)) {
      this.#try("private-files", "restart", () => loadAdministrator(administratorFile));
    }
    for (const key of audit.enabled ? (["caFile", "tokenFile"] as const) : []) {
      const path = audit.https?.[key];
      if (path === undefined) continue;
      this.#try("configuration", "restart", () => {
        // A pipe can be read only once, and the start needs what it holds.
        if (!isPipe(path)) readCollectorFile(key, path);
      });
    }
  }

  tryCertificate(use: CertificateUse): void {
    const { tls, nodeId } = this.#configuration;
    const files = tls[use];
    const paths = [files.cert, files.key, ...(use === "peer" ? [tls.peer.ca] : [])];
    if (paths.some((path) => this.#unreadable.has(path))) return;
    const texts = readUsableTexts(files);
    if (typeof texts === "string") {
      this.#rejectCertificate(use, texts);
      return;
    }
    if (use === "peer") {
      const cause = peerCertificateProblem(texts, nodeUri(this.#configuration, nodeId));
      if (cause !== undefined && files.managed !== true) this.#rejectCertificate(use, cause);
      // The node starts with a managed one, and replaces it as soon as it is unsealed.
      else if (cause !== undefined) this.#addCertificateProblem(this.#unusable(use, cause));
      if (files.managed === true) {
        this.#try("certificates", "certificates", () => everTrusted(tls.peer.ca));
      }
    }
    // The region's checks already judge the dates of the certificates in use.
    const inUse = new Set(this.#member?.certificates.map(({ fingerprint }) => fingerprint));
    for (const certificate of listChain(use, texts, tls)) {
      if (inUse.has(certificate.fingerprint)) continue;
      this.#addCertificateProblem(validityProblem(certificate, this.#setting.now));
    }
  }

  tryData(): void {
    const configuration = this.#configuration;
    const { dataDir, maxFeatureLevel } = configuration;
    const member = this.#member;
    const inUse = member?.configuration.dataDir ?? dataDir;
    const isUsable = this.#try("data", "restart", () => {
      if (dataDir !== inUse && configuration.start === undefined && isAbsent(dataDir)) {
        throw new ConfigurationError(
          `The data directory ${dataDir} is empty. Correct "dataDir": the node is running on ${inUse}`,
        );
      }
      requireBeginning(configuration, this.#setting.now);
      requireNotAbandoned(dataDir);
      requireIntactMarkers(dataDir);
    });
    if (!isUsable || member === undefined) return;
    if (dataDir !== inUse) {
      const problem = notCheckedYet(`the configuration now names the data directory ${dataDir}`);
      this.problems.push({ step: "data", check: "restart", ...problem });
      return;
    }
    this.#try("data", "restart", () => {
      requireSameIdentity(member.configuration, configuration);
      requireSupportedData(member.view, maxFeatureLevel);
    });
  }

  tryDirectories(): void {
    const configuration = this.#configuration;
    const remedy = "Make it a directory that the node's user owns.";
    for (const directory of writtenDirectories(configuration)) {
      this.#try("directories", "restart", () => requireWritableDirectory(directory), remedy);
    }
    if (this.problems.some(({ step }) => step === "directories")) return;
    this.#try("private-files", "restart", () => {
      const { operatorSocket, dataDir } = configuration;
      // A start removes the group's access to the default directory.
      if (operatorSocket === undefined) requireSocketPlace(nodeSocketOf(dataDir), true);
      else requireSocketPlace(operatorSocket);
    });
  }

  async tryPorts(): Promise<void> {
    const { file, listen } = this.#configuration;
    const add = (problem: Omit<StartProblem, "step" | "check">): void => {
      this.problems.push({ step: "ports", check: "restart", ...problem });
    };
    const names = new Map<string, string>();
    for (const [name, address] of Object.entries(listen)) {
      if (address === undefined) continue;
      const first = names.get(address);
      names.set(address, first ?? name);
      if (first !== undefined) {
        const message = `listen.${first} and listen.${name} are the same address`;
        add(problemOf(new ConfigurationError(message), "Change one."));
        continue;
      }
      const setting = `listen.${name}, under "listen" in ${file}`;
      const tried = { [name]: this.#addressToTry(address) };
      try {
        const attempt = lastBind.then(() => requireFreePorts(tried, setting));
        lastBind = attempt.catch(() => undefined);
        const warning = await attempt;
        if (warning !== undefined) add(warningOf(warning));
      } catch (error) {
        add(problemOf(error));
      }
    }
  }

  async tryUnsealing(): Promise<void> {
    if (this.problems.some(({ check }) => check === "unsealing")) return;
    const problem = await this.#member?.tryUnsealing(this.#configuration);
    if (problem) this.problems.push({ step: "unsealing", check: "unsealing", ...problem });
  }

  /** A running node frees its own ports when it stops, so of those only a new host is tried. */
  #addressToTry(address: string): string | undefined {
    if (this.#setting.running === "elsewhere") return undefined;
    const own = Object.values(this.#member?.configuration.listen ?? {});
    if (own.includes(address)) return undefined;
    const { port } = hostAndPort(address);
    const isOwnPort = own.some((each) => each !== undefined && hostAndPort(each).port === port);
    return isOwnPort ? address.replace(/\d+$/, "0") : address;
  }

  /** Returns whether `attempt` succeeded. */
  #try(step: StartStep, check: StartCheck, attempt: () => unknown, remedy?: string): boolean {
    try {
      attempt();
      return true;
    } catch (error) {
      this.problems.push({ step, check, ...problemOf(error, remedy) });
      return false;
    }
  }

  #unusable(use: CertificateUse, cause: string): Problem {
    const { cert, managed } = this.#configuration.tls[use];
    return errorOf(
      `The ${use} certificate ${cert} cannot be used: ${cause}.`,
      managed === true
        ? "The node renews it when it is running, is unsealed and reaches the leader. A damaged CA bundle must be copied from another member."
        : "Replace its files. A running node picks them up within 10 seconds.",
    );
  }

  #rejectCertificate(use: CertificateUse, cause: string): void {
    const problem = this.#unusable(use, cause);
    const failure = new ConfigurationError(`tls.${use}: ${problem.message}`);
    this.problems.push({ step: "certificates", check: "certificates", ...problem, failure });
  }

  #addCertificateProblem(problem: Problem | undefined): void {
    if (problem) this.problems.push({ step: "certificates", check: "certificates", ...problem });
  }
}

export function writtenDirectories(configuration: Configuration): string[] {
  const { dataDir, audit } = configuration;
  return [dataDir, ...(audit.enabled ? [auditDirectory(configuration)] : [])];
}

/** Returns the directory, or the nearest parent in which the start would create it. */
export function requireWritableDirectory(directory: string): string {
  let existing = directory;
  while (isAbsent(existing)) existing = dirname(existing);
  try {
    // The trailing slash makes the check fail if the path is a file.
    accessSync(`${existing}/`, constants.W_OK | constants.X_OK);
    return existing;
  } catch (cause) {
    throw new ConfigurationError(`Cannot write to ${directory} (${String(errorCode(cause))})`, {
      cause,
    });
  }
}

/** False also for a path that cannot be examined, because its parent may be on another disk. */
function isAbsent(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return errorCode(error) === "ENOENT";
  }
}

function validityProblem(certificate: ChainCertificate, now: EpochMs): Problem | undefined {
  const { use, role, file, from, until } = certificate;
  const names = {
    own: `The ${use} certificate ${file}`,
    intermediate: `An intermediate CA in ${file}`,
    ca: `The CA in ${file}`,
  };
  const name = names[role];
  const end = new Date(until).toISOString();
  if (until <= now) return errorOf(`${name} expired on ${end}.`, describeRenewal(certificate));
  if (from > now) {
    const start = new Date(from).toISOString();
    return errorOf(`${name} is not valid before ${start}.`, "Check this machine's clock.");
  }
  if (!needsWarning(certificate, now)) return undefined;
  return warningOf(`${name} expires on ${end}.`, describeRenewal(certificate));
}

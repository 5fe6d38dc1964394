// What can be checked of one node from its configuration and its machine. Nothing is written, and
// the node's database is not opened, so the node may be running.
import { accessSync, constants, readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { X509Certificate } from "node:crypto";
import { ConfigurationError } from "../../base/configuration-error.ts";
import {
  errorOf,
  findingsOf,
  notCheckedYet,
  warningOf,
  type ChainCertificate,
  type Finding,
  type NodeDiagnosis,
  type Problem,
} from "../../contract/health/finding.ts";
import type { CheckOf } from "../../contract/health/checks.ts";
import { systemEntropy } from "../../base/entropy.ts";
import type { EpochMs } from "../../base/ids.ts";
import { nodeSocketOf } from "../../contract/local/node-order.ts";
import {
  commandSource,
  isKeySourceError,
} from "../../core/services/unsealing/unseal-key-sources.ts";
import { diskSizeAt, spaceLimitsFor } from "../../core/storage/disk-space.ts";
import { loadAdministrator, type Configuration } from "../config/config.ts";
import { TemporaryFailure } from "../exit.ts";
import { nodeDirectory } from "../config/node-directory.ts";
import { isListening, requireFreePorts } from "../launch/preflight.ts";
import { checkKeyFiles } from "../open-keyring-service.ts";
import { nodeUri } from "../../core/consensus/peers/peer-identity.ts";
import { coversName } from "../../core/crypto/certificate-text.ts";
import {
  pemProblem,
  ownCertificate,
  peerCertificateProblem,
} from "../certificates/certificate-check.ts";
import { readTexts, type CertificateUse } from "../certificates/live-certificates.ts";
import { parseAddress } from "../../base/host-and-port.ts";
import { describeRenewal, listChain, needsWarning } from "../certificates/certificate-chain.ts";
import { auditDirectory } from "../audit-retention.ts";
import { filesOfNode } from "../../core/audit/trail-files.ts";
import {
  abandonmentRemedy,
  describeAbandonment,
  readAbandonment,
} from "../../core/storage/abandonment-file.ts";
import { CorruptionError } from "../../core/storage/codecs/corruption.ts";

const mebibyte = 1_048_576;
/** Free space below this multiple of the node's own threshold is worth a warning. */
const spaceMargin = 4;

export async function checkNode(
  file: string,
  configuration: Configuration,
  now: EpochMs,
): Promise<NodeDiagnosis> {
  const { clusterId, nodeId, region, dataDir, operatorSocket } = configuration;
  const isRunning = await isListening(operatorSocket ?? nodeSocketOf(dataDir));
  // `node` is left to the command line, which calls the running node.
  const findings: Readonly<Record<Exclude<CheckOf<"node">, "node">, readonly Finding[]>> = {
    configuration: findingsOf(
      "configuration",
      [abandonmentProblem(dataDir)],
      `${file} configures node ${nodeId} of ${region}.`,
    ),
    certificates: checkCertificates(configuration, now),
    "file-modes": checkFileModes(file, configuration),
    "key-program": await checkKeyPrograms(configuration),
    disk: await checkDisks(configuration),
    ports: isRunning ? [] : await checkPorts(configuration),
  };
  return { findings: Object.values(findings).flat(), node: { clusterId, isRunning } };
}

function abandonmentProblem(dataDir: string): Problem | undefined {
  try {
    const { successor } = readAbandonment(dataDir);
    return successor && errorOf(describeAbandonment(successor), abandonmentRemedy);
  } catch (error) {
    if (error instanceof CorruptionError) return errorOf(error.message);
    throw error;
  }
}

function auditDirectoryOf(configuration: Configuration): string[] {
  return configuration.audit.enabled ? [auditDirectory(configuration)] : [];
}

function checkFileModes(file: string, configuration: Configuration): Finding[] {
  const { tls, dataDir, administratorFile, start } = configuration;
  const { adminEnv, joinTokens } = nodeDirectory(dirname(file));
  const withSecrets = [tls.server.key, tls.peer.key, adminEnv, joinTokens];
  const directories = [dataDir, ...auditDirectoryOf(configuration)];
  const problems = [
    startupProblem(() => {
      checkKeyFiles(configuration);
    }),
    startupProblem(() => administratorFile && loadAdministrator(administratorFile)),
    ...[...new Set([...withSecrets, ...directories])].map((path) => openToOthers(path, 0o007)),
    // A join token is a credential, and a user who can write the file chooses the key program.
    openToOthers(file, start?.kind === "join" ? 0o007 : 0o002),
  ];
  return findingsOf("file-modes", problems, "Keys, credentials and data are private.");
}

function startupProblem(load: () => unknown): Problem | undefined {
  try {
    load();
    return undefined;
  } catch (error) {
    if (isKeySourceError(error) || error instanceof ConfigurationError) {
      return errorOf(error.message);
    }
    throw error;
  }
}

function openToOthers(path: string, forbidden: number): Problem | undefined {
  let mode: number;
  try {
    mode = statSync(path).mode & 0o777;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    return notCheckedYet(`${path} cannot be examined (${String(code)})`);
  }
  if ((mode & forbidden) === 0) return undefined;
  return warningOf(
    `${path} has mode ${mode.toString(8)}, which gives every user of this machine access.`,
    `Run: chmod o-rwx ${path}`,
  );
}

/** A running node does not need its key program, so a broken one shows only at the next start. */
async function checkKeyPrograms({ unseal, clusterId, region }: Configuration): Promise<Finding[]> {
  const commands = unseal.filter((source) => source.kind === "command");
  const problems = commands.map(async (command) => {
    try {
      const source = commandSource(command, {
        home: { clusterId, region },
        entropy: systemEntropy,
      });
      (await source.draw()).unsealKey[Symbol.dispose]();
      return undefined;
    } catch (error) {
      if (!isKeySourceError(error)) throw error;
      return warningOf(
        `${error.message}.`,
        "Repair it if it also fails in the node's own environment, or the node stays sealed after a restart.",
      );
    }
  });
  if (commands.length === 0) return [];
  const allIsWell = "The key program wraps and unwraps a test key.";
  return findingsOf("key-program", await Promise.all(problems), allIsWell);
}

async function checkDisks(configuration: Configuration): Promise<Finding[]> {
  const directories = [configuration.dataDir, ...auditDirectoryOf(configuration)];
  const problems = await Promise.all(directories.map((each) => diskProblem(each, configuration)));
  return findingsOf(
    "disk",
    problems,
    `There is enough free space in ${directories.join(" and ")}.`,
  );
}

async function diskProblem(
  directory: string,
  configuration: Configuration,
): Promise<Problem | undefined> {
  let existing = directory;
  while (isAbsent(existing)) existing = dirname(existing);
  try {
    // The trailing slash makes the check fail if the path is a file.
    accessSync(`${existing}/`, constants.W_OK | constants.X_OK);
  } catch (error) {
    return errorOf(
      `Cannot write to ${directory} (${String((error as NodeJS.ErrnoException).code)}).`,
      "Make it a directory that the node's user owns.",
    );
  }
  const { freeBytes, totalBytes } = await diskSizeAt(existing);
  const wanted = { reserveBytes: 0, lowBytes: configuration.disk.lowSpaceMiB * mebibyte };
  const { lowBytes } = spaceLimitsFor(totalBytes, wanted);
  // The audit log grows into free space, and gives it back when the data needs it.
  const usableBytes = freeBytes + auditBytesOnDisk(existing, configuration);
  if (freeBytes >= lowBytes && usableBytes >= spaceMargin * lowBytes) return undefined;
  return (freeBytes < lowBytes ? errorOf : warningOf)(
    `The disk of ${directory} has only ${Math.floor(freeBytes / mebibyte)} MiB free.`,
    `Free or add space. Below ${Math.ceil(lowBytes / mebibyte)} MiB on its data disk, a node accepts no new data.`,
  );
}

/** False also for a path that cannot be examined, because its parent may be on another disk. */
function isAbsent(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}

/** The size of the node's audit log, if that is on the same disk as `path` and can be read. */
function auditBytesOnDisk(path: string, configuration: Configuration): number {
  const directory = auditDirectory(configuration);
  try {
    if (statSync(directory).dev !== statSync(path).dev) return 0;
    const files = filesOfNode(configuration.nodeId, readdirSync(directory));
    return files.reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
  } catch (error) {
    if (error instanceof Error && "syscall" in error) return 0;
    throw error;
  }
}

async function checkPorts({ listen }: Configuration): Promise<Finding[]> {
  const addresses = Object.entries(listen).filter(([, address]) => address !== undefined);
  const problems: (Problem | undefined)[] = [];
  for (const [name, address] of addresses) {
    const [first] = addresses.find(([, other]) => other === address) ?? [name];
    problems.push(
      first === name
        ? await portProblem(name, String(address))
        : errorOf(`listen.${first} and listen.${name} are the same address.`, "Change one."),
    );
  }
  return findingsOf("ports", problems, "The node's ports are free.");
}

async function portProblem(name: string, address: string): Promise<Problem | undefined> {
  try {
    const warning = await requireFreePorts({ [name]: address }, `listen.${name}`);
    return warning === undefined ? undefined : warningOf(warning);
  } catch (error) {
    if (!(error instanceof TemporaryFailure)) throw error;
    return errorOf(`${error.message}.`);
  }
}

// A node's certificate files, judged by the rules that the node applies when it loads them.

function checkCertificates(configuration: Configuration, now: EpochMs): Finding[] {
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
  const problem = pemProblem(texts);
  if (problem !== undefined) return [unusable(problem)];
  const validities = listChain(use, texts, configuration.tls).map((certificate) =>
    validityProblem(certificate, now),
  );
  if (use === "server") return [...validities, namesProblem(configuration, ownCertificate(texts))];
  const identity = peerCertificateProblem(texts, nodeUri(configuration, configuration.nodeId));
  return [...validities, identity === undefined ? undefined : unusable(identity)];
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

/** A warning only: a proxy that terminates TLS may verify another name. */
function namesProblem(
  { hostNames, advertise }: Configuration,
  certificate: X509Certificate,
): Problem | undefined {
  const advertised = advertise && parseAddress(advertise.grpc)?.host;
  const names = [...hostNames, advertised ?? ""].map((name) => name.replace(/^\[|\]$/g, ""));
  const missing = [...new Set(names)].filter(
    (name) => name !== "" && !coversName(certificate, name),
  );
  if (missing.length === 0) return undefined;
  return warningOf(
    `The server certificate does not name ${missing.join(", ")}, so clients that use that name reject it.`,
    "Reissue it with every name of hostNames and advertise as a subject alternative name.",
  );
}

// What can be checked of one node from its configuration and its machine: whether it would start,
// and risks that a start accepts. Nothing is written, and the node's database is not opened, so the
// node may be running.
import { readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  errorOf,
  findingsOf,
  notCheckedYet,
  warningOf,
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
import type { Configuration } from "../config/config.ts";
import { nodeDirectory } from "../config/node-directory.ts";
import { isListening } from "../preflight.ts";
import { coversName } from "../../core/crypto/certificate-text.ts";
import { ownCertificate } from "../certificates/certificate-check.ts";
import { readUsableTexts } from "../certificates/live-certificates.ts";
import { parseAddress } from "../../base/host-and-port.ts";
import { auditDirectory } from "../audit-retention.ts";
import { filesOfNode } from "../../core/audit/trail-files.ts";
import {
  checkStart,
  requireWritableDirectory,
  writtenDirectories,
  type StartStep,
} from "../start-check.ts";

const mebibyte = 1_048_576;
/** Free space below this multiple of the node's own threshold is worth a warning. */
const spaceMargin = 4;

export async function checkNode(
  configuration: Configuration,
  now: EpochMs,
): Promise<NodeDiagnosis> {
  const { file, clusterId, nodeId, region, dataDir, operatorSocket } = configuration;
  const isRunning = await isListening(operatorSocket ?? nodeSocketOf(dataDir));
  const running = isRunning ? "elsewhere" : undefined;
  const start = await checkStart(() => configuration, { now, running });
  const problemsOf = (...steps: readonly StartStep[]): Problem[] =>
    start
      .filter(({ step }) => steps.includes(step))
      .map(({ status, message, remedy }) => ({ status, message, remedy }));
  const configured = findingsOf(
    "configuration",
    problemsOf("named-files", "configuration", "data"),
    `${file} configures node ${nodeId} of ${region}.`,
  );
  // The other checks would say "ok" of files that they could not read.
  if (problemsOf("named-files").length > 0) return { findings: configured };
  const unwritable = problemsOf("directories");
  const ports = problemsOf("ports");
  // `node` is left to the command line, which calls the running node.
  const findings: Readonly<Record<Exclude<CheckOf<"node">, "node">, readonly Finding[]>> = {
    configuration: configured,
    certificates: findingsOf(
      "certificates",
      [...problemsOf("certificates"), namesProblem(configuration)],
      "The server and peer certificates are valid.",
    ),
    "file-modes": findingsOf(
      "file-modes",
      [...problemsOf("private-files"), ...modeProblems(configuration)],
      "Keys, credentials and data are private.",
    ),
    "key-program": await checkKeyPrograms(configuration),
    disk: findingsOf(
      "disk",
      unwritable.length > 0 ? unwritable : await spaceProblems(configuration),
      `There is enough free space in ${writtenDirectories(configuration).join(" and ")}.`,
    ),
    ports:
      isRunning && ports.length === 0
        ? []
        : findingsOf("ports", ports, "The node's ports are free."),
  };
  return { findings: Object.values(findings).flat(), node: { clusterId, nodeId, isRunning } };
}

function modeProblems(configuration: Configuration): (Problem | undefined)[] {
  const { file, tls, start } = configuration;
  const { adminEnv, joinTokens } = nodeDirectory(dirname(file));
  const withSecrets = [tls.server.key, tls.peer.key, adminEnv, joinTokens];
  const paths = new Set([...withSecrets, ...writtenDirectories(configuration)]);
  return [
    ...[...paths].map((path) => openToOthers(path, 0o007)),
    // A join token is a credential, and a user who can write the file chooses the key program.
    openToOthers(file, start?.kind === "join" ? 0o007 : 0o002),
  ];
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

function spaceProblems(configuration: Configuration): Promise<(Problem | undefined)[]> {
  const directories = writtenDirectories(configuration);
  return Promise.all(directories.map((each) => spaceProblem(each, configuration)));
}

async function spaceProblem(
  directory: string,
  configuration: Configuration,
): Promise<Problem | undefined> {
  const existing = requireWritableDirectory(directory);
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

/** A warning only: a proxy that terminates TLS may verify another name. */
function namesProblem({ hostNames, advertise, tls }: Configuration): Problem | undefined {
  const texts = readUsableTexts(tls.server);
  if (typeof texts === "string") return undefined;
  const certificate = ownCertificate(texts);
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

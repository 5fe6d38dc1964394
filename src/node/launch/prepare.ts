// Prepares a node's directory for `holdfast server dev`, `init`, `join`, `restore` and `auto`. The
// same command runs at every restart, and after a crash at any point, so each step first checks
// what the directory holds. Only a node without data ever bootstraps or joins a region.
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { systemEntropy } from "../../base/entropy.ts";
import { clusterId, nodeId } from "../../base/ids.ts";
import { revokeGroupAccess } from "../../base/private-file.ts";
import { numberedNodeId, parseJoinToken, type JoinToken } from "../../contract/join-token.ts";
import {
  isUnsealedManually,
  usualKeyFile,
  type AutoOrder,
  type InitOrder,
  type JoinOrder,
  type ManagedOrder,
} from "../../contract/local/launch-order.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { tokenDigest, namedAuthorities } from "../../core/consensus/membership/join-admission.ts";
import type { SigningRequest } from "../../core/crypto/certificate-authority.ts";
import { certificatesIn } from "../../core/crypto/certificate-text.ts";
import { isUnsealKeyOf } from "../../core/crypto/open-keyring.ts";
import { loadUnsealKeyFile } from "../../core/crypto/unseal-key-file.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { holdsData } from "../../core/storage/watermark-file.ts";
import { everTrusted, installBundle } from "../certificates/bundle-file.ts";
import type { Enrolled } from "../certificates/enrollment.ts";
import { certificateProfiles, writeCertificate } from "../certificates/managed-certificates.ts";
import { checkConfiguration, type ConfigurationFile } from "../config/config.ts";
import { autoConfiguration, awaitFirstStep, requireValidMembers } from "./auto-start.ts";
import { enroll } from "./enroll.ts";
import { beginBootstrap } from "./first-user.ts";
import {
  addressesOf,
  createKeyFile,
  defaults,
  hostNamesOf,
  isInside,
  newConfiguration,
  storeConfiguration,
  storedConfiguration,
  withFlags,
  type NodeDirectory,
} from "../config/node-directory.ts";
import {
  replacementSteps,
  requireFreePorts,
  requireNoRegionAt,
  requireStopped,
  requireWritable,
} from "../preflight.ts";
import { isRestoredBy, restoreInto } from "./restore-into.ts";
import {
  requireAdminDir,
  requireNoEarlierRegion,
  requireSafeFlags,
  resolveKeyFiles,
} from "./safe-start.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const foundWithinMs = 3_600_000;

const privateFiles = [
  "config",
  "unsealKey",
  "peerCertificate",
  "serverCertificate",
  "adminEnv",
  "pendingAdminEnv",
  "joinTokens",
] as const;

const devSettings = {
  logLevel: "warn",
  reflection: true,
  // Even a sole voter waits for one election timeout at each start.
  raft: { tickMs: 25 },
  rotation: { plainOnLoopback: true },
  disk: { reserveMiB: 4, lowSpaceMiB: 64 },
} as const;

/** Leaves `directory.config` ready to start. Throws `ConfigurationError`, `TemporaryFailure`. */
export async function prepareDirectory(
  order: ManagedOrder,
  directory: NodeDirectory,
  onNotice: (message: string) => void,
): Promise<void> {
  if (order.kind === "auto") requireValidMembers(order);
  requireWritable(directory);
  const stored = storedConfiguration(directory);
  const hasData = holdsData(directory.store);
  requireUsable(order, directory, stored);
  if (stored !== undefined && hasData) {
    requireSameRegion(order, directory, stored);
    makePrivate(directory, onNotice);
  }
  await requireStopped(directory);
  const warning = await requireFreePorts(addressesOf(order, stored).listen, "--listen HOST:PORT");
  if (warning !== undefined) onNotice(warning);

  const base =
    stored !== undefined && hasData ? stored : await firstStart(order, directory, stored, onNotice);
  // Only a new region creates its key. Any other node keeps its seal if the key file is missing, as
  // when a new Compose file names one.
  const isKeyFileMissing = order.keyFile !== undefined && !existsSync(order.keyFile);
  if (isKeyFileMissing) {
    onNotice(`${order.keyFile} does not exist, so the node keeps the seal that it has.`);
  }
  const file = configured(base, isKeyFileMissing ? { ...order, keyFile: undefined } : order);
  storeConfiguration(directory, file);
  await ensureCertificates(directory, file);
}

/** Only for a node with data: if the group had replaced its key, unsealing would fail. */
function makePrivate(directory: NodeDirectory, onNotice: (message: string) => void): void {
  const changed = privateFiles.map((name) => directory[name]).filter(revokeGroupAccess);
  if (changed.length === 0) return;
  onNotice(
    `Removed the group's access to ${changed.join(", ")}. If that group has other users, treat the keys and credentials there as exposed.`,
  );
}

function configured(file: ConfigurationFile, order: ManagedOrder): ConfigurationFile {
  return order.kind === "auto" ? autoConfiguration(file, order) : withFlags(file, order);
}

function requireUsable(
  order: ManagedOrder,
  directory: NodeDirectory,
  stored: ConfigurationFile | undefined,
): void {
  const { root, store, config } = directory;
  if (holdsData(root) || (stored !== undefined && stored.tls.peer.managed !== true)) {
    throw new ConfigurationError(
      `${root} belongs to a node with a hand-written configuration: start it with "holdfast ` +
        'server run --config FILE", or choose another --data-dir',
    );
  }
  if (stored === undefined && holdsData(store)) {
    throw new ConfigurationError(
      `${root} holds a node's data, but ${config} is missing: put it back, or ${replacementSteps}`,
    );
  }
  // `start` is removed from the configuration as soon as the node has data.
  const hadData =
    stored === undefined ? existsSync(directory.adminEnv) : stored.start === undefined;
  if (hadData && !holdsData(store) && !isNewRestore(order, directory)) {
    throw new ConfigurationError(
      `This node has lost its data, because ${store} is missing or empty: mount its disk, or ` +
        `${replacementSteps} (${restoreAdvice(order, directory)})`,
    );
  }
}

function restoreAdvice({ kind }: ManagedOrder, directory: NodeDirectory): string {
  return kind === "restore"
    ? `to repeat ${quotedCommand("server restore")} from the same source, delete ${directory.restoredFrom}`
    : `the only node of a region needs ${quotedCommand("server restore")}`;
}

/** Repeating a finished restore would silently take the region back to that backup. */
function isNewRestore(order: ManagedOrder, directory: NodeDirectory): boolean {
  if (order.kind !== "restore") return false;
  return !isRestoredBy(order, directory) || existsSync(directory.bootstrapping);
}

function requireSameRegion(
  order: ManagedOrder,
  directory: NodeDirectory,
  stored: ConfigurationFile,
): void {
  const conflict = conflictWith(order, directory, stored);
  if (conflict === undefined) return;
  throw new ConfigurationError(
    `${directory.root} holds node ${stored.nodeId} of region ${stored.region}, ${conflict}: ` +
      "choose an empty --data-dir",
  );
}

function conflictWith(
  order: ManagedOrder,
  directory: NodeDirectory,
  { region, account }: ConfigurationFile,
): string | undefined {
  if (order.kind === "restore") {
    return isRestoredBy(order, directory) ? undefined : "and a restore never overwrites data";
  }
  if (order.kind === "join") {
    return isOfOtherRegion(order, directory)
      ? "but the join token is of another region"
      : undefined;
  }
  const { region: wanted = region } = order;
  if (wanted !== region) return `not of ${wanted}`;
  return (order.account ?? account) === account ? undefined : `whose account is ${account}`;
}

function isOfOtherRegion(order: JoinOrder, { ca }: NodeDirectory): boolean {
  if (order.token === undefined || !existsSync(ca)) return false;
  return namedAuthorities(tokenOf(order).credential, everTrusted(ca)) === undefined;
}

async function firstStart(
  order: ManagedOrder,
  directory: NodeDirectory,
  stored: ConfigurationFile | undefined,
  onNotice: (message: string) => void,
): Promise<ConfigurationFile> {
  const { region = defaults.region, account = defaults.account } = "region" in order ? order : {};
  const blank = newConfiguration({
    clusterId: systemEntropy.uuid(),
    region,
    account,
    nodeId: numberedNodeId(region, 1),
    compactAudit: true,
    ...(isUnsealedManually(order) && { unseal: [{ kind: "by_hand" }] }),
    ...(order.kind === "dev" && devSettings),
  });
  // Flags that the schema rejects must not cost a join token or a restore.
  checkConfiguration("The flags", withFlags(blank, order));
  const file = configured(blank, order);
  if (order.kind === "join") return joining(order, directory, stored);
  if (order.kind === "auto") {
    const token = await awaitFirstStep(order, file, onNotice);
    // An earlier attempt to bootstrap may have been interrupted.
    for (const path of [directory.bootstrapping, directory.restoredFrom]) {
      rmSync(path, { force: true });
    }
    if (token !== undefined) return joining({ ...order, kind: "join", token }, directory, stored);
    if (order.restoreFrom !== undefined) {
      return restoreInto({ ...order, file: order.restoreFrom }, directory, stored, onNotice);
    }
  }
  requireSafeFlags(order, file);
  if (order.kind !== "auto") requireAdminDir(order, file, directory);
  if (order.kind === "restore") return restoreInto(order, directory, stored, onNotice);
  return founding(order, directory, file);
}

async function founding(
  order: InitOrder | AutoOrder,
  directory: NodeDirectory,
  file: ConfigurationFile,
): Promise<ConfigurationFile> {
  if (order.kind === "init") await requireNoRegionAt(file.listen.peer, directory);
  if (order.kind !== "auto") await requireNoEarlierRegion(order, file, directory);
  for (const path of resolveKeyFiles(file, directory.root)) {
    createKeyFile(path);
    // A file that exists may be no key, and must then leave no credentials behind.
    loadUnsealKeyFile(path)[Symbol.dispose]();
  }
  beginBootstrap(directory, order);
  const until = new Date(Date.now() + foundWithinMs).toISOString();
  return { ...file, start: { kind: "found", until } };
}

async function joining(
  order: JoinOrder,
  directory: NodeDirectory,
  stored: ConfigurationFile | undefined,
): Promise<ConfigurationFile> {
  const token = tokenOf(order);
  if (stored !== undefined && hasEnrolledWith(token, stored)) return stored;
  const { peer, server } = await signingRequests(directory);
  const keyFile = order.keyFile ?? (order.dev ? directory.unsealKey : undefined);
  const enrolled = await enroll(token, {
    peerCsr: peer.csr,
    serverCsr: server.csr,
    hostNames: hostNamesOf({}, addressesOf(order), order),
    needsUnsealKey: keyFile !== undefined && !existsSync(keyFile),
  });
  requireUnsealSource({ ...order, keyFile }, enrolled);
  if (keyFile && enrolled.unsealKey !== undefined) createKeyFile(keyFile, enrolled.unsealKey);
  const { generation, settings } = enrolled;
  installBundle(directory.ca, enrolled.bundle, { clusterId: settings.clusterId, generation });
  writeCertificate(directory.peerCertificate, { cert: enrolled.peerCertificate, key: peer.key });
  writeCertificate(directory.serverCertificate, {
    cert: enrolled.serverCertificate,
    key: server.key,
  });
  return newConfiguration({
    ...settings,
    start: { kind: "join", token: token.credential, through: [...enrolled.through] },
    ...(enrolled.seal !== "key_file" && { unseal: [{ kind: "by_hand" }] }),
  });
}

function hasEnrolledWith({ credential }: JoinToken, { start }: ConfigurationFile): boolean {
  return start?.kind === "join" && isSameSecret(tokenDigest(start.token), tokenDigest(credential));
}

function tokenOf({ token }: JoinOrder): JoinToken {
  const parsed = parseJoinToken(token ?? "");
  if (parsed !== undefined) return parsed;
  const problem = token === undefined ? "is missing" : "is incomplete or mistyped";
  throw new ConfigurationError(
    `The join token ${problem}: copy a whole line (hfj_…@HOST:PORT) from the first node's ` +
      `join-tokens file, or get a new one with ${quotedCommand("cluster add")}`,
  );
}

export function requireUnsealSource(
  { keyFile, keyProgram, dataDir, dev }: JoinOrder,
  { seal, unsealKey, keyCheck }: Enrolled,
): void {
  // A program is never taken from the region: a pasted token must not be able to run one.
  if (seal === "command" && keyProgram === undefined) {
    throw new ConfigurationError(
      "The region is sealed by a key program: run this again with the --key-program of its nodes, and no --key-file",
    );
  }
  if (seal !== "key_file") return;
  if (keyFile === undefined || (!dev && isInside(keyFile, dataDir))) {
    throw new ConfigurationError(
      `The node must keep the region's unseal key outside its data directory: run this again with a flag such as --key-file ${usualKeyFile}, or with --dev for a trial`,
    );
  }
  if (unsealKey === undefined && !existsSync(keyFile)) {
    throw new ConfigurationError(
      `The region's leader has no copy of the unseal key to send: put the key into ${keyFile}, and run this again`,
    );
  }
  if (keyCheck === undefined || !existsSync(keyFile)) return;
  using key = loadUnsealKeyFile(keyFile);
  const unsealCommitment = Uint8Array.fromHex(keyCheck.commitment);
  if (isUnsealKeyOf({ sealId: keyCheck.sealId, unsealCommitment }, key)) return;
  throw new ConfigurationError(
    `${keyFile} is not the region's unseal key, but earlier backups may need it: move it away, and run this again`,
  );
}

type SigningRequests = Readonly<Record<"peer" | "server", SigningRequest>>;

/** Kept on disk first: the region lets a token be used again only with the same keys. */
async function signingRequests(directory: NodeDirectory): Promise<SigningRequests> {
  if (!existsSync(directory.signingRequests)) {
    const { createSigningRequest } = await import("../../core/crypto/certificate-authority.ts");
    const requests = { peer: await createSigningRequest(), server: await createSigningRequest() };
    mkdirSync(directory.tls, { recursive: true });
    writeDurableFile(directory.signingRequests, JSON.stringify(requests), "owner");
  }
  return JSON.parse(readFileSync(directory.signingRequests, "utf8")) as SigningRequests;
}

/**
 * A node needs certificates to start, and the region's CA needs an unsealed node. So a node that
 * has none for its identity starts with some from a throwaway CA, which no other node trusts.
 */
async function ensureCertificates(
  directory: NodeDirectory,
  file: ConfigurationFile,
): Promise<void> {
  rmSync(directory.signingRequests, { force: true });
  const identity = { ...file, clusterId: clusterId(file.clusterId), nodeId: nodeId(file.nodeId) };
  const profiles = certificateProfiles(identity, {});
  const { ca, peerCertificate, serverCertificate } = directory;
  const [own] = existsSync(peerCertificate)
    ? certificatesIn(readFileSync(peerCertificate, "utf8"))
    : [];
  const isOwn = own?.subjectAltName?.includes(`/${file.clusterId}/`) === true;
  if (isOwn && existsSync(ca) && existsSync(serverCertificate)) return;

  const x509 = await import("../../core/crypto/certificate-authority.ts");
  const pair = await x509.createAuthority("Holdfast, until the node is unsealed");
  const authority = await x509.openAuthority(pair);
  mkdirSync(directory.tls, { recursive: true });
  if (!existsSync(ca)) writeDurableFile(ca, pair.cert, "everybody");
  writeCertificate(serverCertificate, await x509.issueCertificate(authority, profiles.server));
  writeCertificate(peerCertificate, await x509.issueCertificate(authority, profiles.peer));
}

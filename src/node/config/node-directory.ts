// The directory of a node that `holdfast server` manages, and the configuration generated in it.
// config.json is an ordinary configuration file. Flags overwrite their keys at every start, and all
// other keys stay as the operator edited them.
import { ConfigurationError } from "../../base/configuration-error.ts";
import { systemEntropy } from "../../base/entropy.ts";
import { errorCode } from "../../base/errors.ts";
import { keyBytes } from "../../core/crypto/secret-key.ts";
import { existsSync, mkdirSync, readFileSync, realpathSync } from "node:fs";
import { isIPv6 } from "node:net";
import { basename, dirname, join, relative } from "node:path";
import {
  chooseAdminDir,
  defaultBasePort,
  type HostAndBasePort,
  type NodeFlags,
} from "../../contract/local/launch-order.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { checkConfiguration, readConfigurationFile, type ConfigurationFile } from "./config.ts";
import { parseAddress } from "../../base/host-and-port.ts";

export type NodeDirectory = ReturnType<typeof nodeDirectory>;

/** Relative to the directory, as they appear in config.json, so that it can be moved. */
const names = {
  config: "config.json",
  store: "data",
  audit: "audit",
  tls: "tls",
  ca: "tls/ca.pem",
  peerCertificate: "tls/peer.pem",
  serverCertificate: "tls/server.pem",
  /** A joining node's private keys, until it has their certificates. */
  signingRequests: "tls/requests.json",
  unsealKey: "unseal.key",
  unsealShares: "unseal-shares",
  adminEnv: "admin.env",
  /** The first user's credentials, until the region has them. */
  pendingAdminEnv: "admin.env.pending",
  /** This empty file exists until the region has its first user. It resumes a bootstrap. */
  bootstrapping: "bootstrapping",
  joinTokens: "join-tokens",
  /** Names the backup that the data was restored from. */
  restoredFrom: "restored-from",
  /** What the restore could not apply, until the region has it as a follow-up. */
  missingSettings: "missing-settings",
} as const;

export function nodeDirectory(root: string): Readonly<Record<keyof typeof names | "root", string>> {
  const paths = Object.entries(names).map(([key, name]) => [key, join(root, name)]);
  return { root, ...(Object.fromEntries(paths) as typeof names) };
}

/** Returns the files of a first start that are in the data directory only with `--dev`. */
export function adminFiles(
  flags: Parameters<typeof chooseAdminDir>[0],
): Pick<NodeDirectory, "root" | "adminEnv" | "pendingAdminEnv" | "joinTokens" | "unsealShares"> {
  return nodeDirectory(chooseAdminDir(flags));
}

/** Never overwrites a key file: it may hold the only key that decrypts a backup. */
export function createKeyFile(path: string, key = systemEntropy.bytes(keyBytes).toHex()): void {
  if (existsSync(path)) return;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeDurableFile(path, `${key}\n`, "owner");
  } catch (cause) {
    throw new ConfigurationError(
      `Cannot create the key file ${path} (${String(errorCode(cause))}): make its folder one that this user owns, or choose another with --key-file`,
      { cause },
    );
  }
}

/** Follows links. Both paths are absolute, and neither needs to exist. */
export function isInside(path: string, folder: string): boolean {
  return !/^\.\.(?:\/|$)/.test(relative(followLinks(folder), followLinks(path)));
}

function followLinks(path: string): string {
  if (existsSync(path) || dirname(path) === path) return realpathSync(path);
  return join(followLinks(dirname(path)), basename(path));
}

export const defaults = { region: "us-east-1", account: "000000000000" };

export function storedConfiguration(directory: NodeDirectory): ConfigurationFile | undefined {
  return existsSync(directory.config) ? readConfigurationFile(directory.config) : undefined;
}

/** Throws `ConfigurationError` for an invalid one, and then leaves the file as it was. */
export function storeConfiguration({ config }: NodeDirectory, file: ConfigurationFile): void {
  checkConfiguration(config, file);
  const text = `${JSON.stringify(file, undefined, 2)}\n`;
  if (existsSync(config) && readFileSync(config, "utf8") === text) return;
  writeDurableFile(config, text, "owner");
}

type Identity = Pick<ConfigurationFile, "clusterId" | "region" | "account" | "nodeId">;

/** The configuration of a new node, before its flags are applied. */
export function newConfiguration(
  settings: Identity & Partial<ConfigurationFile>,
): ConfigurationFile {
  const { peerCertificate: peer, serverCertificate: server } = names;
  return {
    dataDir: names.store,
    listen: addressesAt({ host: "127.0.0.1", port: defaultBasePort }),
    hostNames: [],
    tls: {
      // TLS 1.2 is what AWS accepts, and what nginx uses by default toward its upstreams.
      server: { cert: server, key: server, managed: true, oldest: "TLSv1.2" },
      peer: { ca: names.ca, cert: peer, key: peer, managed: true },
    },
    unseal: [{ kind: "key_file", file: names.unsealKey }],
    audit: { directory: names.audit },
    promotion: { stableMs: 2_000 },
    ...settings,
  };
}

export function withFlags(file: ConfigurationFile, flags: NodeFlags): ConfigurationFile {
  const { tlsCert: cert, tlsKey: key, peer, logLevel, trustedProxy } = flags;
  const addresses = addressesOf(flags, file);
  const server = cert !== undefined && key !== undefined ? { cert, key, managed: false } : {};
  return {
    ...file,
    ...addresses,
    hostNames: hostNamesOf(file, addresses, flags),
    tls: { ...file.tls, server: { ...file.tls.server, ...server } },
    ...backupOf(file, flags),
    ...given({
      site: flags.site,
      preferLeader: flags.preferLeader,
      unseal: unsealOf(flags),
      audit: auditOf(file, flags),
      lastSeen: peer?.map(({ id, address }) => ({ id, peer: addressesAt(address).peer })),
      trustedProxies: trustedProxy && [...trustedProxy],
      logLevel: logLevel as ConfigurationFile["logLevel"],
    }),
  };
}

type NodeAddresses = Pick<ConfigurationFile, "listen" | "advertise">;

/** `--listen` and `--advertise` default to each other, and so do their ports. */
export function addressesOf(
  { advertise, listen }: NodeFlags,
  stored?: NodeAddresses,
): NodeAddresses {
  const bound = listen ?? advertise;
  if (bound === undefined) {
    const local = addressesAt({ host: "127.0.0.1", port: undefined });
    return { listen: stored?.listen ?? local, advertise: stored?.advertise ?? local };
  }
  return boundAndAdvertised(bound, advertise);
}

function boundAndAdvertised(
  bound: HostAndBasePort,
  advertise: HostAndBasePort | undefined,
): NodeAddresses {
  const { host, port = advertise?.port } = bound;
  const reached = advertise ?? { host: isWildcard(host) ? "127.0.0.1" : host, port };
  return {
    listen: addressesAt({ host, port }),
    advertise: addressesAt({ host: reached.host, port: reached.port ?? port }),
  };
}

export function hostNamesOf(
  file: Partial<ConfigurationFile>,
  { listen, advertise = listen }: NodeAddresses,
  { hostName = [] }: NodeFlags,
): string[] {
  const former = hostOf(file.advertise);
  const kept = (file.hostNames ?? []).filter((name) => name !== former);
  const bound = hostOf(listen) ?? "";
  const local = isWildcard(bound) || bound === "127.0.0.1" ? ["localhost", "127.0.0.1"] : [];
  return [...new Set([hostOf(advertise) ?? "", ...hostName, ...local, ...kept])];
}

export function addressesAt({
  host,
  port = defaultBasePort,
}: HostAndBasePort): Readonly<Record<keyof ConfigurationFile["listen"], string>> {
  const at = (offset: number): string => `${isIPv6(host) ? `[${host}]` : host}:${port + offset}`;
  return { grpc: at(0), https: at(1), peer: at(2), region: at(3) };
}

function hostOf(addresses: NodeAddresses["advertise"]): string | undefined {
  return addresses && parseAddress(addresses.grpc)?.host;
}

function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

function unsealOf({ keyFile, keyProgram }: NodeFlags): ConfigurationFile["unseal"] {
  if (keyFile !== undefined) return [{ kind: "key_file", file: keyFile }];
  return keyProgram && [{ kind: "command", program: [...keyProgram] }];
}

function auditOf({ audit }: ConfigurationFile, flags: NodeFlags): ConfigurationFile["audit"] {
  const { auditArchive: to } = flags;
  return to === undefined ? audit : { ...audit, archive: { ...audit?.archive, to } };
}

function backupOf(
  { backup }: ConfigurationFile,
  flags: NodeFlags,
): Pick<ConfigurationFile, "backup" | "noBackups"> {
  if (flags.noBackups) return { backup: undefined, noBackups: true };
  const changes = given({ to: flags.backupTo, every: flags.backupEvery, keep: flags.backupKeep });
  if (Object.keys(changes).length === 0) return {};
  const to = changes.to ?? backup?.to;
  if (to === undefined) {
    throw new ConfigurationError("--backup-every and --backup-keep need --backup-to");
  }
  return { backup: { ...backup, ...changes, to }, noBackups: undefined };
}

/** Without the properties that are undefined, so that spreading it overwrites nothing. */
function given<Values extends object>(
  values: Values,
): { [Key in keyof Values]?: Exclude<Values[Key], undefined> } {
  const entries = Object.entries(values).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as ReturnType<typeof given<Values>>;
}

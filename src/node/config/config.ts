// Parses and validates a node's configuration file and its administrator file. An invalid file is
// rejected with one error message that names the file and the field.
import { accessSync, constants } from "node:fs";
import { dirname, resolve } from "node:path";
import * as z from "zod";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { clusterId, nodeId } from "../../base/ids.ts";
import { readFailure } from "../../base/text-file.ts";
import type { BootstrapData } from "../../core/services/access/bootstrap.ts";
import * as sections from "./sections.ts";
import { consoleFiles, consoleSection, withConsolePaths } from "./console-section.ts";
import { bootstrapFileSchema } from "./bootstrap-file-schema.ts";
import { defaultGrpcServer, grpcServers } from "../../core/transport/grpc/server.ts";
import { trustedProxiesSection } from "../../core/api/auth/client-address.ts";
import { memorySetting } from "../../base/memory-plan.ts";
import { readText, readOwnersText, parseFile, parsedFile, jsonOf, yamlOf } from "./checked-file.ts";
import { auditSection, withSeenPaths } from "./audit-section.ts";
import { backupSection, withBackupPaths } from "../../features/backups/api.ts";
import { installerSection, withInstallerPaths } from "../../features/installer/api.ts";
import { parseAddress } from "../../base/host-and-port.ts";
import { wholeNumber } from "../../core/feature/setting-fields.ts";
import { oldestFeatureLevel, upgradeAdvice } from "../../contract/feature-levels.ts";
import type { StartCheck } from "../../contract/health/finding.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

/** A node's validated configuration. Addresses are `host:port`, paths are absolute. */
export type Configuration = Omit<z.infer<typeof configurationSchema>, "unseal"> & {
  /** The sources of the unseal key, in the order they are tried. */
  readonly unseal: sections.UnsealSection;
  /** The file that it was read from. */
  readonly file: string;
};

/** The configuration as written in the file, before defaults are applied. */
export type ConfigurationFile = z.input<typeof configurationSchema>;

/** A region's bootstrap administrator: the data needed to authenticate it. */
export type Administrator = z.infer<typeof administratorSchema>;

const identifier = z.string().regex(/^[a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?$/, {
  error: "must be 1 to 64 lower-case letters, digits and inner hyphens",
});

const address = z.string().refine((text) => parseAddress(text) !== undefined, {
  error: "must be host:port with a port from 1 to 65535",
});

const filePath = z.string().min(1, { error: "must not be empty" });

const addresses = z.strictObject({
  grpc: address.describe("The gRPC API, as `host:port`."),
  https: address.describe("The AWS-compatible API, health checks and metrics, as `host:port`."),
  peer: address.describe("Raft traffic within the region, as `host:port`."),
  region: address
    .optional()
    .describe("Traffic from other regions, as `host:port`. Without it they cannot call this node."),
});

/** How a node starts if its data directory is empty. Existing data takes precedence. */
const start = z.discriminatedUnion("kind", [
  z.strictObject({
    kind: z.literal("found").describe("Bootstrap a new region with this node as its only member."),
    until: z.iso
      .datetime({ offset: true, error: "must be a time such as 2026-01-31T12:00:00Z" })
      .optional()
      .describe("Do not bootstrap after this time (ISO 8601)."),
  }),
  z.strictObject({
    kind: z.literal("join").describe("Join an existing region as a learner."),
    token: z
      .string()
      .min(1, { error: "must not be empty" })
      .describe(`The single-use join token from \`${commandLine("cluster add")}\`.`),
    through: z
      .array(address)
      .min(1, { error: "must name at least one member" })
      .describe("Peer addresses of existing members."),
  }),
]);

export const configurationSchema = z.strictObject({
  clusterId: identifier
    .transform(clusterId)
    .describe("The ID of the region's Raft cluster, the same on all its nodes."),
  region: identifier.describe("The region's name, as it appears in ARNs."),
  account: z
    .string()
    .regex(/^\d{12}$/, { error: "must be twelve digits" })
    .describe("The 12-digit account ID in ARNs."),
  nodeId: identifier
    .transform(nodeId)
    .describe("This node's ID: lower-case letters, digits and hyphens. IDs are never reused."),
  site: identifier
    .optional()
    .describe("The place of this node that can fail as a whole, such as a data centre."),
  preferLeader: z
    .boolean()
    .optional()
    .describe("Take the lead once this node has been healthy for `promotion.stableMs`."),
  dataDir: filePath.describe("The data directory. Created if missing."),
  listen: addresses.describe("The addresses to bind."),
  advertise: addresses
    .optional()
    .describe("The addresses at which others reach this node, if they differ from `listen`."),
  start: start
    .optional()
    .describe(
      "What to do if the data directory is empty. Without it, an empty node does not start.",
    ),
  lastSeen: z
    .array(
      z.strictObject({
        id: identifier.transform(nodeId).describe("The member's node ID."),
        peer: address.describe("The member's peer address."),
      }),
    )
    .default([])
    .describe(
      "Peer addresses of other members, tried in turn with the stored ones. Needed when all members move at once.",
    ),
  members: z
    .never({ error: "is no longer used, because a region stores its membership; remove it" })
    .optional(),
  tls: sections.tlsSection,
  unseal: sections.unsealSection
    .optional()
    .describe("Sources of the unseal key, tried in order. Set either this or `rootKeyFile`."),
  rootKeyFile: filePath
    .optional()
    .describe("Shorthand for one `unseal` source of kind `key_file`."),
  operatorSocket: filePath
    .optional()
    .describe(
      `The Unix socket for \`${commandLine("seal")}\`, \`unseal\`, \`rekey\` and \`cluster make-administrator\`; in the data directory if unset.`,
    ),
  administratorFile: filePath
    .optional()
    .describe(
      "The bootstrap administrator (mode 0600), who can do everything except read values. A replaced file takes effect within a second.",
    ),
  firstStartFile: filePath
    .optional()
    .describe(
      "The bootstrap file (mode 0600): the policies, principals and keys of a new region. Applied once.",
    ),
  hostNames: z
    .array(z.string().regex(/^[\w.:[\]-]+$/, { error: "must be a host name without a port" }))
    .min(1, { error: "must name at least one host" })
    .describe("Host names, without a port, accepted in a request's Host header."),
  trustedProxies: trustedProxiesSection,
  raft: z
    .strictObject({
      tickMs: wholeNumber({ from: 5, to: 10_000 })
        .default(75)
        .describe("The length of a Raft tick."),
      electionTicks: wholeNumber({ from: 3, to: 1_000 })
        .default(10)
        .describe("The election timeout, in ticks."),
    })
    .prefault({})
    .describe("Raft timing."),
  compactAudit: z
    .boolean()
    .optional()
    .describe(
      "Whether a repeated read of an environment writes one audit record, instead of one for each source. Off if unset; a new region sets it.",
    ),
  maxFeatureLevel: z
    .int()
    .min(oldestFeatureLevel, { error: `must be at least ${oldestFeatureLevel}. ${upgradeAdvice}` })
    .max(1_000)
    .optional()
    .describe(
      "Holds the region at this feature level during an upgrade, so that a rollback stays possible.",
    ),
  promotion: z
    .strictObject({
      lagEntries: wholeNumber({ from: 1, to: 1_000_000 })
        .default(1_000)
        .describe("How many log entries the learner may be behind."),
      stableMs: wholeNumber({ from: 0, to: 3_600_000 })
        .default(10_000)
        .describe("How long it must stay within that lag."),
    })
    .prefault({})
    .describe("When the leader promotes a learner to voter."),
  disk: z
    .strictObject({
      reserveMiB: wholeNumber({ from: 0, to: 1_048_576 })
        .default(64)
        .describe(
          "Space set aside for a full disk. A running node releases all but 24 MiB, which its next start needs.",
        ),
      lowSpaceMiB: wholeNumber({ from: 0, to: 1_048_576 })
        .default(256)
        .describe("With less free space than this, writes that add data are rejected."),
    })
    .prefault({})
    .describe("Protection against a full disk. Both sizes are reduced on a small disk."),
  limits: sections.limitsSection
    .prefault({})
    .describe("Rate limits and quotas. Use the same values on every node of a region."),
  watch: sections.watchSection.prefault({}).describe("Limits on Watch streams."),
  console: consoleSection.prefault({}).describe("The web console. Keep it equal on all nodes."),
  installer: installerSection
    .prefault({})
    .describe("The installer of the command line. Keep it equal on all nodes."),
  audit: auditSection.prefault({}).describe("The audit log."),
  backup: backupSection
    .optional()
    .describe("Scheduled backups. Give every node the same section; the leader takes them."),
  noBackups: z
    .boolean()
    .optional()
    .describe(
      "States that the region needs no scheduled backups, so that `doctor` passes without.",
    ),
  rotation: sections.rotationSection
    .prefault({})
    .describe("Where rotation functions and webhooks may be. Use the same values on every node."),
  outbound: sections.outboundSection
    .optional()
    .describe(
      "The hosts that a node may call, by purpose. Each list defaults to `rotation.functionHosts`.",
    ),
  logLevel: z
    .enum(["fatal", "error", "warn", "info", "debug", "trace", "silent"])
    .default("info")
    .describe("The least severe level that is logged."),
  grpcServer: z
    .enum(grpcServers)
    .default(defaultGrpcServer)
    .describe(
      "The gRPC server for clients: Holdfast's own (`lean`, less CPU per call) or that of grpc-js.",
    ),
  memoryMiB: wholeNumber({ from: memorySetting.least, to: memorySetting.most })
    .default(memorySetting.default)
    .describe("The memory that the heap and the caches are sized for. It is not a hard limit."),
  reflection: z.boolean().default(false).describe("Whether to serve gRPC reflection."),
});

const administratorSchema = z
  .strictObject({
    principalArn: z.string().regex(/^arn:aws:iam::\d{12}:user\/[\w+=,.@/-]+$/, {
      error: "must be arn:aws:iam::<account>:user/<name>",
    }),
    /** Of the whole token, `hft_` included, as UTF-8; lower-case hex. */
    tokenSha256: z.string().regex(/^[0-9a-f]{64}$/, { error: "must be 64 hex digits" }),
    accessKeyId: z
      .string()
      .regex(/^HFKA[A-Z2-7]{16}$/, {
        error: "must be HFKA and sixteen base32 characters",
      })
      .optional(),
    secretAccessKey: z
      .string()
      .regex(/^[A-Za-z0-9+/]{40}$/, { error: "must be 40 characters" })
      .optional(),
    /** Valid only for bootstrapping the region, so that none of its credentials outlives that. */
    oneTime: z.boolean().default(true),
    /** An administrator who took over before this time does not end a one-time administrator. */
    createdAt: z.iso.datetime({ error: "must be a time such as 2026-01-31T12:00:00Z" }).optional(),
    /** The latest time at which a one-time administrator is valid. */
    until: z.iso.datetime({ error: "must be a time such as 2026-01-31T12:00:00Z" }).optional(),
  })
  .refine(
    ({ accessKeyId, secretAccessKey }) =>
      (accessKeyId === undefined) === (secretAccessKey === undefined),
    {
      error: "must have both of accessKeyId and secretAccessKey, or neither",
    },
  );

/** Reads a node's configuration. Relative paths are resolved against the folder of the file. */
export function readConfiguration(path: string): Configuration {
  const configuration = parseFile(path, readText(path), configurationSchema);
  if ((configuration.unseal === undefined) === (configuration.rootKeyFile === undefined)) {
    throw new ConfigurationError(`${path}: the file must have one of rootKeyFile and unseal.`);
  }
  return withAbsolutePaths(configuration, resolve(path));
}

/** Like `readConfiguration`, but every file that it names must exist and be readable. */
export function loadConfiguration(path: string): Configuration {
  const configuration = readConfiguration(path);
  for (const named of namedFiles(configuration)) requireReadable(path, named);
  return configuration;
}

/** A valid configuration file as it was written: no defaults added, no paths resolved. */
export function readConfigurationFile(path: string): ConfigurationFile {
  const text = readText(path);
  const content = jsonOf(path, text);
  parsedFile(path, content, configurationSchema, text);
  return content as ConfigurationFile;
}

/** Throws `ConfigurationError`, which names `source` and the key. */
export function checkConfiguration(source: string, content: unknown): void {
  parsedFile(source, content, configurationSchema);
}

/** Reads an administrator file, which must be readable only by its owner. */
export function loadAdministrator(path: string): Administrator {
  return parseFile(path, readOwnersText(path), administratorSchema);
}

/** Reads the bootstrap file of a new region, which must be readable only by its owner. */
export function loadBootstrapFile(path: string): BootstrapData {
  const text = readOwnersText(path);
  return parsedFile(path, yamlOf(path, text), bootstrapFileSchema, text);
}

type ParsedFile = z.infer<typeof configurationSchema>;

function withAbsolutePaths(configuration: ParsedFile, file: string): Configuration {
  const { rootKeyFile, operatorSocket, administratorFile, firstStartFile } = configuration;
  const { server, peer } = configuration.tls;
  const seen = (path: string): string => resolve(dirname(file), path);
  return {
    ...configuration,
    file,
    dataDir: seen(configuration.dataDir),
    audit: withSeenPaths(configuration.audit, seen),
    console: withConsolePaths(configuration.console, seen),
    installer: withInstallerPaths(configuration.installer, seen),
    ...(configuration.backup && { backup: withBackupPaths(configuration.backup, seen) }),
    ...(rootKeyFile === undefined ? {} : { rootKeyFile: seen(rootKeyFile) }),
    ...(operatorSocket === undefined ? {} : { operatorSocket: seen(operatorSocket) }),
    unseal: unsealSources(configuration).map((source) =>
      source.kind === "key_file" ? { ...source, file: seen(source.file) } : source,
    ),
    ...(administratorFile === undefined ? {} : { administratorFile: seen(administratorFile) }),
    ...(firstStartFile === undefined ? {} : { firstStartFile: seen(firstStartFile) }),
    tls: {
      ...configuration.tls,
      server: { ...server, cert: seen(server.cert), key: seen(server.key) },
      peer: { ...peer, ca: seen(peer.ca), cert: seen(peer.cert), key: seen(peer.key) },
    },
  };
}

function unsealSources({ unseal, rootKeyFile }: ParsedFile): sections.UnsealSection {
  if (unseal !== undefined) return unseal;
  return rootKeyFile === undefined ? [] : [{ kind: "key_file", file: rootKeyFile }];
}

export interface NamedFile {
  /** The key of the configuration that names it. */
  readonly field: string;
  readonly path: string;
  /** The check of the region that reports it if it is unreadable. */
  readonly check: StartCheck;
}

/** The files that every start reads. The bootstrap file is read only once, so it may be deleted. */
export function namedFiles(configuration: Configuration): NamedFile[] {
  const { tls, rootKeyFile, unseal, administratorFile, installer } = configuration;
  const keyFiles = unseal.flatMap((source, place) =>
    source.kind === "key_file" ? [[`unseal[${place}].file`, source.file] as const] : [],
  );
  const named = (check: StartCheck, paths: Readonly<Record<string, string | undefined>>) =>
    Object.entries(paths).flatMap(([field, path]) => (path ? [{ field, path, check }] : []));
  return [
    ...named("certificates", {
      "tls.server.cert": tls.server.cert,
      "tls.server.key": tls.server.key,
      "tls.peer.ca": tls.peer.ca,
      "tls.peer.cert": tls.peer.cert,
      "tls.peer.key": tls.peer.key,
    }),
    ...named("unsealing", rootKeyFile ? { rootKeyFile } : Object.fromEntries(keyFiles)),
    ...named("restart", { administratorFile, ...consoleFiles(configuration.console) }),
    ...named("restart", installer.enabled ? { "installer.folder": installer.folder } : {}),
  ];
}

/** Throws `ConfigurationError`. `source` is the configuration file. */
export function requireReadable(source: string, { field, path }: NamedFile): void {
  try {
    accessSync(path, constants.R_OK);
  } catch (cause) {
    throw new ConfigurationError(
      `${source}: ${field} names ${path}, which cannot be read (${readFailure(cause)}).`,
      { cause },
    );
  }
}

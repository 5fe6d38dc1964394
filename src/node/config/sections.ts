// The schemas of the configuration file's sections, and the settings derived from them.
import { createHash } from "node:crypto";
import * as z from "zod";
import type { RateGroup } from "../../contract/errors/requests.ts";
import { defaultRegionSecretLimit, defaultSecretLimits } from "../../secrets/limits.ts";
import type { ServiceLimits } from "../../services/deps.ts";
import { defaultRequestRates } from "../../services/rate-limits.ts";
import { defaultThrottle } from "../../api/auth/login-throttle.ts";
import { defaultConnectionLimits } from "../../transport/tls-connections.ts";
import { parseS3Url } from "../../storage/backups/s3-url.ts";
import { builtInFunctionNames } from "../../rotation/function-at.ts";
import type { FunctionRules, HostRules } from "../../services/outbound-hosts.ts";
import { usualWatchLimits, type WatchLimits } from "../../services/watch/watch-secrets.ts";
import { durationMs } from "../../base/time-text.ts";

/** An integer in a range. The error message names both bounds. */
export function wholeNumber({
  from,
  to,
}: {
  readonly from: number;
  readonly to: number;
}): z.ZodNumber {
  const error = `must be a whole number from ${from} to ${to}`;
  return z.number().int({ error }).min(from, { error }).max(to, { error });
}

function rate(group: RateGroup): z.ZodDefault<z.ZodNumber> {
  return wholeNumber({ from: 1, to: 1_000_000 }).default(defaultRequestRates[group]);
}

/** Per principal and node. One second's worth of requests may arrive in a burst. */
const requestsPerSecond = z.strictObject({
  getSecretValue: rate("getSecretValue").describe("GetSecretValue."),
  describeSecret: rate("describeSecret").describe("DescribeSecret and GetSecretHistory."),
  batchGetSecretValue: rate("batchGetSecretValue").describe(
    "BatchGetSecretValue, counted per call.",
  ),
  listSecrets: rate("listSecrets").describe("ListSecrets and the other listings of secrets."),
  listSecretVersionIds: rate("listSecretVersionIds").describe("ListSecretVersionIds."),
  getRandomPassword: rate("getRandomPassword").describe("GetRandomPassword."),
  createSecret: rate("createSecret").describe("CreateSecret."),
  deleteSecret: rate("deleteSecret").describe("DeleteSecret."),
  restoreSecret: rate("restoreSecret").describe("RestoreSecret."),
  changeSecret: rate("changeSecret").describe(
    "PutSecretValue, UpdateSecret, UpdateSecretVersionStage and the replication operations.",
  ),
  batchChange: rate("batchChange").describe("ChangeSecrets, counted per batch."),
  rotateSecret: rate("rotateSecret").describe("RotateSecret and CancelRotateSecret."),
  tagResource: rate("tagResource").describe("TagResource and UntagResource."),
  resourcePolicy: rate("resourcePolicy").describe(
    "PutResourcePolicy, GetResourcePolicy, DeleteResourcePolicy and ValidateResourcePolicy.",
  ),
  cluster: rate("cluster").describe(
    "Operations on members, regions, keys, rotation, audit, usage and backups.",
  ),
  access: rate("access").describe("Operations on principals, policies, credentials and sessions."),
  watch: rate("watch").describe("New Watch streams."),
  status: rate("status").describe("Status."),
} satisfies Record<RateGroup, z.ZodType>);

/** The leader enforces its own quotas on each write. Lowering one removes no existing data. */
const quotas = z.strictObject({
  secretsPerRegion: wholeNumber({ from: 1, to: 10_000_000 })
    .default(defaultRegionSecretLimit)
    .describe("Secrets in the region, including those scheduled for deletion."),
  versionsPerSecret: wholeNumber({ from: 3, to: 1_000 })
    .default(defaultSecretLimits.versions)
    .describe("Versions of a secret. Unlabelled versions older than a day are removed first."),
  labelsPerSecret: wholeNumber({ from: 3, to: 100 })
    .default(defaultSecretLimits.labels)
    .describe("Staging labels across all versions of a secret."),
  tagsPerSecret: wholeNumber({ from: 1, to: 100 })
    .default(defaultSecretLimits.tags)
    .describe("Tags on a secret."),
});

/** Counted per client network and per access key. */
const failedSignIns = z.strictObject({
  perMinute: wholeNumber({ from: 1, to: 1_000_000 })
    .default(defaultThrottle.perMinute)
    .describe(
      "Failures per minute, of one address or one access key, that are rejected without delay.",
    ),
  delayMs: wholeNumber({ from: 0, to: 5_000 })
    .default(defaultThrottle.delayMs)
    .describe("The delay for each further failure. Valid requests are never delayed."),
  waiting: wholeNumber({ from: 8, to: 4_000 })
    .default(defaultThrottle.waiting)
    .describe(
      "Maximum delayed responses at a time, an eighth of them for one address. Further failures are rejected immediately.",
    ),
});

const connections = z.strictObject({
  total: wholeNumber({ from: 1, to: 1_000_000 })
    .default(defaultConnectionLimits.connections)
    .describe("Open client connections on each of the gRPC and HTTPS ports."),
  perAddress: wholeNumber({ from: 1, to: 1_000_000 })
    .default(defaultConnectionLimits.connectionsPerAddress)
    .describe(
      "Of those, from one IPv4 address or IPv6 /64. Raise it when many clients share a NAT address. Trusted proxies are exempt.",
    ),
});

export const limitsSection = z.strictObject({
  requestsPerSecond: requestsPerSecond
    .prefault({})
    .describe(
      "Requests per second, for one principal on one node. A second's worth may arrive in a burst.",
    ),
  connections: connections.prefault({}).describe("Limits on open connections."),
  quotas: quotas
    .prefault({})
    .describe("Checked by the leader on each write. Lowering one removes nothing."),
  failedSignIns: failedSignIns.prefault({}).describe("Throttling of failed authentication."),
});

/** Hashes the non-default rates and quotas, so a release that adds a limit has the same hash. */
export function markOfLimits(given: z.infer<typeof limitsSection>): Uint8Array {
  const metricsOf = ({
    requestsPerSecond: rates,
    quotas: counts,
  }: typeof given): [string, number][] => Object.entries({ ...rates, ...counts });
  const usual = new Map(metricsOf(limitsSection.parse({})));
  const unusual = metricsOf(given).filter(([name, metric]) => usual.get(name) !== metric);
  const text = JSON.stringify(unusual.toSorted(([one], [other]) => (one < other ? -1 : 1)));
  return new Uint8Array(createHash("sha256").update(text).digest());
}

/** Converts the `quotas` section to the form that the services use. */
export function serviceLimits(given: z.infer<typeof quotas>): ServiceLimits {
  const { secretsPerRegion, versionsPerSecret, labelsPerSecret, tagsPerSecret } = given;
  return {
    secret: { versions: versionsPerSecret, labels: labelsPerSecret, tags: tagsPerSecret },
    secretsPerRegion,
  };
}

// The `audit` section of a node's configuration: where the audit trail is written, how much of it
// is retained, and which sinks receive a copy.

const filePath = z.string().min(1, { error: "must not be empty" });

export const auditSection = z.strictObject({
  enabled: z.boolean().default(true).describe("Whether to write an audit log."),
  directory: filePath
    .optional()
    .describe("Where to write it; `<dataDir>-audit` if unset. A separate disk is best."),
  fileMiB: wholeNumber({ from: 1, to: 1_024 })
    .default(64)
    .describe("The size at which a new file is started."),
  keptMiB: wholeNumber({ from: 4, to: 16_777_216 })
    .default(10_240)
    .describe(
      "The total size above which the oldest files are deleted. The log records the deletion.",
    ),
  stdout: z.boolean().default(false).describe("Whether to copy records to standard output."),
  https: z
    .strictObject({
      url: z
        .url({ protocol: /^https$/, error: "must be a URL that begins with https://" })
        .describe(
          "Receives batches by POST as `application/x-ndjson`, retried until it returns 2xx.",
        ),
      caFile: filePath
        .optional()
        .describe("CA bundle file (PEM) for the collector; the system's CAs if unset."),
      tokenFile: filePath.optional().describe("A file with the bearer token to send."),
    })
    .optional()
    .describe("A collector that receives a copy of every record."),
  // A getter, because it extends the backup section below.
  get archive() {
    return archiveSection
      .optional()
      .describe(
        "An archive of the audit log. With the same `to` as `backup`, its S3 settings default to those.",
      );
  },
});

type AuditSettings = z.infer<typeof auditSection>;

/** Resolves the section's paths against the folder of the configuration file. */
export function withSeenPaths(
  settings: AuditSettings,
  seen: (path: string) => string,
): AuditSettings {
  const { directory, https, archive } = settings;
  const seenOrNot = (path: string | undefined): string | undefined =>
    path === undefined ? undefined : seen(path);
  return {
    ...settings,
    ...(directory === undefined ? {} : { directory: seen(directory) }),
    ...(archive && { archive: withBackupPaths(archive, seen) }),
    ...(https === undefined
      ? {}
      : {
          https: {
            ...https,
            caFile: seenOrNot(https.caFile),
            tokenFile: seenOrNot(https.tokenFile),
          },
        }),
  };
}

// The `backup` section of a node's configuration: where the region's scheduled backups go, how
// often they are taken and how many are kept.

function isDestination(to: string): boolean {
  return /^[a-z][a-z0-9+.-]*:\/\//i.test(to) ? parseS3Url(to) !== undefined : to !== "-";
}

export const backupSection = z.strictObject({
  to: filePath
    .refine(isDestination, { error: "must be a directory or s3://bucket/prefix" })
    .describe("Where scheduled backups are stored: a directory, or `s3://bucket/prefix`."),
  every: z
    .string()
    .refine((text) => durationMs(text) >= 1_000 && durationMs(text) <= durationMs("31d"), {
      error: 'must be a duration from 1s to 31d, such as "15m", "6h" or "1d"',
    })
    .default("6h")
    .describe("The interval between backups: a number and `s`, `m`, `h` or `d`."),
  keep: wholeNumber({ from: 1, to: 10_000 })
    .default(28)
    .describe("How many of this cluster's scheduled backups are kept."),
  endpoint: z
    .url({ protocol: /^https?$/, error: "must be a URL that begins with https:// or http://" })
    .optional()
    .describe(
      "The URL of an S3-compatible service. Defaults to `AWS_ENDPOINT_URL_S3`, " +
        "`AWS_ENDPOINT_URL`, then Amazon S3.",
    ),
  region: z
    .string()
    .regex(/^[A-Za-z0-9_-]{1,64}$/, { error: "must be a region name such as us-east-1" })
    .optional()
    .describe(
      "The bucket's region. Defaults to `AWS_REGION`, `AWS_DEFAULT_REGION`, then `us-east-1`.",
    ),
  credentialsFile: filePath
    .optional()
    .describe(
      "An AWS shared credentials file, read again for each upload. Defaults to " +
        "`AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, then `AWS_SHARED_CREDENTIALS_FILE`, " +
        "then `~/.aws/credentials`, a web identity and a container's endpoint.",
    ),
  instanceRole: z
    .boolean()
    .optional()
    .describe("Without other credentials, use the EC2 instance's role, by IMDSv2."),
  caFile: filePath
    .optional()
    .describe(
      "The CA bundle (PEM) for `endpoint`. Defaults to `AWS_CA_BUNDLE`, then Node.js's own.",
    ),
});

export type BackupSettings = z.infer<typeof backupSection>;

const archiveSection = backupSection.omit({ keep: true }).extend({
  to: backupSection.shape.to.describe(
    "A directory, or `s3://bucket/prefix`. The archive is its folder `audit-archive`.",
  ),
  every: z
    .string()
    .refine((text) => durationMs(text) >= 1_000 && durationMs(text) <= durationMs("5m"), {
      error: 'must be a duration from 1s to 5m, such as "30s"',
    })
    .default("5m")
    .describe("The longest interval between uploads, from `1s` to `5m`."),
});

export type ArchiveSettings = z.infer<typeof archiveSection>;

/** Resolves the section's paths against the folder of the configuration file. */
export function withBackupPaths<Settings extends ArchiveSettings>(
  settings: Settings,
  resolve: (path: string) => string,
): Settings {
  const { to, credentialsFile, caFile } = settings;
  return {
    ...settings,
    to: parseS3Url(to) === undefined ? resolve(to) : to,
    ...(credentialsFile === undefined ? {} : { credentialsFile: resolve(credentialsFile) }),
    ...(caFile === undefined ? {} : { caFile: resolve(caFile) }),
  };
}

// The hosts that a node may call. All nodes of a region should have the same lists, because the
// leader's lists apply.

const hostList = z
  .array(
    z.string().regex(/^(?:\*\.)?[a-z0-9:](?:[a-z0-9.:-]*[a-z0-9])?$/, {
      error: "must be a host name without a port, or a wildcard such as *.example.com",
    }),
  )
  .optional();

export const outboundSection = z.strictObject({
  functionHosts: hostList.describe("For rotation functions and OAuth token endpoints."),
  webhookHosts: hostList.describe("For webhooks."),
  identityProviderHosts: hostList.describe("For OIDC discovery, single sign-on and a `keysUrl`."),
});

export const rotationSection = z.strictObject({
  plainOnLoopback: z
    .boolean()
    .default(false)
    .describe(
      "Allow functions and webhooks on the node's own machine, also without TLS. For development.",
    ),
  functionHosts: hostList.describe(
    "The default of each list in `outbound`: hosts, exact or as `*.example.com`. If unset, any host that is not local, link-local or a cloud metadata service.",
  ),
});

export function functionRules(
  { plainOnLoopback, functionHosts }: z.infer<typeof rotationSection>,
  outbound: z.infer<typeof outboundSection> = {},
): FunctionRules {
  const rulesOf = (key: keyof typeof outbound): HostRules =>
    outbound[key] === undefined
      ? { plainOnLoopback, hosts: functionHosts }
      : { plainOnLoopback, hosts: outbound[key], setting: `outbound.${key}` };
  return {
    ...rulesOf("functionHosts"),
    builtIn: builtInFunctionNames,
    webhooks: {
      ...(functionHosts === undefined && { setting: "outbound.webhookHosts" }),
      ...rulesOf("webhookHosts"),
    },
    identityProviders: rulesOf("identityProviderHosts"),
  };
}

const managed = z
  .boolean()
  .optional()
  .describe(
    "Whether the region's own CA issues and renews this certificate. `holdfast server init` and " +
      "`join` set it; `cert` and `key` are then one file.",
  );

const oneFile = { error: "must name the same file as cert and key, because it is managed" };

function isOneFileIfManaged(files: {
  cert: string;
  key: string;
  managed?: boolean | undefined;
}): boolean {
  return files.managed !== true || files.cert === files.key;
}

export const tlsSection = z
  .strictObject({
    server: z
      .strictObject({
        cert: filePath.describe("Certificate chain file (PEM)."),
        key: filePath.describe("Private key file (PEM)."),
        oldest: z
          .enum(["TLSv1.2", "TLSv1.3"])
          .optional()
          .describe("The minimum TLS version for clients; TLSv1.3 if unset."),
        managed,
      })
      .refine(isOneFileIfManaged, oneFile)
      .describe("The certificate presented to clients."),
    peer: z
      .strictObject({
        ca: filePath.describe("CA bundle file (PEM) that verifies the region's nodes."),
        cert: filePath.describe("This node's peer certificate file (PEM)."),
        key: filePath.describe("Private key file (PEM)."),
        managed,
      })
      .refine(isOneFileIfManaged, oneFile)
      .describe("Mutual TLS between nodes."),
    managedLifetimeSeconds: wholeNumber({ from: 4, to: 31_536_000 })
      .optional()
      .describe("The lifetime of managed certificates; 90 days if unset. Renewal is at half."),
    extraAuthorities: z
      .enum(["refused", "trusted"])
      .default("refused")
      .describe(
        "Whether the node starts with `NODE_EXTRA_CA_CERTS` set, and trusts those CAs for outgoing calls.",
      ),
  })
  .describe("Certificates. The files are reloaded when they change.");

const kinds = { error: "must be one of key_file, command, by_hand" };

const source = z.discriminatedUnion(
  "kind",
  [
    z.strictObject({
      kind: z.literal("key_file").describe("Read the key from a file."),
      file: filePath.describe("A file of 32 bytes, readable only by the user of the node."),
    }),
    z.strictObject({
      kind: z
        .literal("command")
        .describe("Call a key program, such as a client of a KMS or an HSM."),
      program: z
        .tuple([filePath], z.string())
        .describe("The program and its arguments; `wrap` or `unwrap` is appended."),
      timeoutMs: wholeNumber({ from: 100, to: 120_000 })
        .default(15_000)
        .describe("How long the program may take."),
    }),
    z.strictObject({
      kind: z
        .literal("by_hand")
        .describe(
          "Wait for `holdfast unseal` with a passphrase or Shamir shares after each start.",
        ),
    }),
  ],
  kinds,
);

/** The sources are tried in order. */
export const unsealSection = z.array(source).min(1, { error: "must name at least one source" });

export type UnsealSection = z.infer<typeof unsealSection>;

const { streams, streamsPerPrincipal, queueBytes, heartbeatMs } = usualWatchLimits;

export const watchSection = z.strictObject({
  streams: wholeNumber({ from: 0, to: 100_000 })
    .default(streams)
    .describe("Maximum open streams on this node."),
  streamsPerPrincipal: wholeNumber({ from: 0, to: 100_000 })
    .default(streamsPerPrincipal)
    .describe("Maximum open streams of one principal on this node."),
  queueKiB: wholeNumber({ from: 16, to: 65_536 })
    .default(queueBytes / 1024)
    .describe("Maximum data buffered for a slow consumer."),
  heartbeatMs: wholeNumber({ from: 100, to: 60_000 })
    .default(heartbeatMs)
    .describe("The interval between heartbeats."),
});

export function watchLimits({ queueKiB, ...same }: z.infer<typeof watchSection>): WatchLimits {
  return { ...same, queueBytes: queueKiB * 1024 };
}

/** Lower-cases, in place, a value that matched no allowed word. Returns whether it changed. */
export function fixLetterCase(content: unknown, issue: z.core.$ZodIssue): boolean {
  if (issue.code !== "invalid_value" && issue.code !== "invalid_union") return false;
  type Fields = Record<PropertyKey, unknown> | undefined;
  const key = issue.path.at(-1) ?? "";
  const parent = issue.path
    .slice(0, -1)
    .reduce((outer, step) => outer?.[step] as Fields, content as Fields);
  const word = parent?.[key];
  if (parent === undefined || typeof word !== "string" || word === word.toLowerCase()) return false;
  parent[key] = word.toLowerCase();
  return true;
}

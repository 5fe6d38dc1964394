// The schemas of the configuration file's sections, and the settings derived from them.
import { createHash } from "node:crypto";
import * as z from "zod";
import type { RateGroup } from "../../contract/errors/requests.ts";
import { defaultRegionSecretLimit, defaultSecretLimits } from "../../core/secrets/limits.ts";
import type { ServiceLimits } from "../../core/services/deps.ts";
import { defaultRequestRates } from "../../core/services/rate-limits.ts";
import { defaultThrottle } from "../../core/api/auth/login-throttle.ts";
import { defaultConnectionLimits } from "../../core/transport/tls-connections.ts";
import { builtInFunctionNames } from "../../features/rotation/api.ts";
import type { FunctionRules, HostRules } from "../../core/services/outbound-hosts.ts";
import { usualWatchLimits } from "../../features/watch/api.ts";
import { wholeNumber, filePath } from "../../core/feature/setting-fields.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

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
  encryption: rate("encryption").describe(
    "Encrypt, Decrypt, ReEncrypt, GenerateRandom and the operations that generate data keys.",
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
  syncHosts: hostList.describe("For the destinations of syncs."),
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
    syncs: {
      ...(functionHosts === undefined && { setting: "outbound.syncHosts" }),
      ...rulesOf("syncHosts"),
    },
  };
}

const managed = z
  .boolean()
  .optional()
  .describe(
    `Whether the region's own CA issues and renews this certificate. \`${commandLine("server init")}\` and ` +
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
      .describe("Whether the node trusts the CAs of `NODE_EXTRA_CA_CERTS` for outgoing calls."),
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
          `Wait for \`${commandLine("unseal")}\` with a passphrase or Shamir shares after each start.`,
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

// The `limits` section of a node's configuration: how often callers may ask, how much a region may
// hold, how often somebody may fail to sign in. What it does not say is as AWS has it.
import { createHash } from "node:crypto";
import { z } from "zod";
import type { RateGroup } from "../../contract/errors/requests.ts";
import { defaultRegionSecretLimit, defaultSecretLimits } from "../../secrets/limits.ts";
import type { ServiceLimits } from "../../services/parts.ts";
import { defaultRequestRates } from "../../services/rate-limits.ts";
import { defaultThrottle } from "../../api/auth/login-throttle.ts";
import { defaultConnectionLimits } from "../../transport/tls-connections.ts";

/** A whole number; its sentence names both ends. */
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

/** Of one principal, on one node; a second's worth may come at once. */
const requestsPerSecond = z.strictObject({
  getSecretValue: rate("getSecretValue").describe("GetSecretValue."),
  describeSecret: rate("describeSecret").describe("DescribeSecret."),
  batchGetSecretValue: rate("batchGetSecretValue").describe(
    "BatchGetSecretValue, counted per call.",
  ),
  listSecrets: rate("listSecrets").describe("ListSecrets."),
  listSecretVersionIds: rate("listSecretVersionIds").describe("ListSecretVersionIds."),
  getRandomPassword: rate("getRandomPassword").describe("GetRandomPassword."),
  createSecret: rate("createSecret").describe("CreateSecret."),
  deleteSecret: rate("deleteSecret").describe("DeleteSecret."),
  restoreSecret: rate("restoreSecret").describe("RestoreSecret."),
  changeSecret: rate("changeSecret").describe(
    "PutSecretValue, UpdateSecret, UpdateSecretVersionStage and the replication operations.",
  ),
  rotateSecret: rate("rotateSecret").describe("RotateSecret and CancelRotateSecret."),
  tagResource: rate("tagResource").describe("TagResource and UntagResource."),
  resourcePolicy: rate("resourcePolicy").describe(
    "PutResourcePolicy, GetResourcePolicy, DeleteResourcePolicy and ValidateResourcePolicy.",
  ),
  cluster: rate("cluster").describe(
    "Operations on members, regions, keys, rotation, audit heads and backups.",
  ),
  access: rate("access").describe("Operations on principals, policies, credentials and sessions."),
  watch: rate("watch").describe("New Watch streams."),
  status: rate("status").describe("Status."),
} satisfies Record<RateGroup, z.ZodType>);

/** The leader's count when something is written; what is there already stays. */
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

/** Of one network, and with one access key. */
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

/** Equal for nodes that decide alike, also of two releases of which one knows of more limits. */
export function markOfLimits(given: z.infer<typeof limitsSection>): Uint8Array {
  const figuresOf = ({
    requestsPerSecond: rates,
    quotas: counts,
  }: typeof given): [string, number][] => Object.entries({ ...rates, ...counts });
  const usual = new Map(figuresOf(limitsSection.parse({})));
  const unusual = figuresOf(given).filter(([name, figure]) => usual.get(name) !== figure);
  const text = JSON.stringify(unusual.toSorted(([one], [other]) => (one < other ? -1 : 1)));
  return new Uint8Array(createHash("sha256").update(text).digest());
}

/** The quotas as the services know them. */
export function serviceLimits(given: z.infer<typeof quotas>): ServiceLimits {
  const { secretsPerRegion, versionsPerSecret, labelsPerSecret, tagsPerSecret } = given;
  return {
    secret: { versions: versionsPerSecret, labels: labelsPerSecret, tags: tagsPerSecret },
    secretsPerRegion,
  };
}

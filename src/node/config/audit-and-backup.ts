// The configuration's sections for the audit log and for backups, which share their destinations.
import * as z from "zod";
import { durationMs } from "../../base/time-text.ts";
import { parseS3Url } from "../../core/storage/backups/s3-url.ts";
import { filePath, wholeNumber } from "./sections.ts";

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
  earlyRecords: z
    .boolean()
    .default(true)
    .describe(
      "Whether to record a read during its quorum round. `false` slows single reads, but no record is ever superseded.",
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

const backupFields = z.strictObject({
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
        "`AWS_ENDPOINT_URL`, the AWS profile's `endpoint_url`, then Amazon S3.",
    ),
  region: z
    .string()
    .regex(/^[A-Za-z0-9_-]{1,64}$/, { error: "must be a region name such as us-east-1" })
    .optional()
    .describe(
      "The bucket's region. Defaults to `AWS_REGION`, `AWS_DEFAULT_REGION`, the AWS profile's, then `us-east-1`.",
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
  serverSideEncryption: z
    .enum(["AES256", "aws:kms", "aws:kms:dsse"])
    .optional()
    .describe("Sent with each upload, for a bucket whose policy requires it."),
  sseKmsKeyId: z
    .string()
    .regex(/^[\w:/-]{1,2048}$/, { error: "must be the ID, alias or ARN of a key of AWS KMS" })
    .optional()
    .describe("The key of AWS KMS for that. It implies `aws:kms`."),
});

function usesItsKey(settings: { serverSideEncryption?: unknown; sseKmsKeyId?: unknown }): boolean {
  return settings.sseKmsKeyId === undefined || settings.serverSideEncryption !== "AES256";
}
const unusedKey = {
  path: ["sseKmsKeyId"],
  error: "needs aws:kms as serverSideEncryption, not AES256",
};

export const backupSection = backupFields.refine(usesItsKey, unusedKey);

export type BackupSettings = z.infer<typeof backupSection>;

const archiveSection = backupFields
  .omit({ keep: true })
  .extend({
    to: backupFields.shape.to.describe(
      "A directory, or `s3://bucket/prefix`. The archive is its folder `audit-archive`.",
    ),
    every: z
      .string()
      .refine((text) => durationMs(text) >= 1_000 && durationMs(text) <= durationMs("5m"), {
        error: 'must be a duration from 1s to 5m, such as "30s"',
      })
      .default("5m")
      .describe("The longest interval between uploads, from `1s` to `5m`."),
  })
  .refine(usesItsKey, unusedKey);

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

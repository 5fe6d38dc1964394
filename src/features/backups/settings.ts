// The `backup` section of a node's configuration: where the region's scheduled backups go, how
// often they are taken and how many are kept. The audit archive has the same destinations.
import * as z from "zod";
import { parseS3Url } from "../../core/storage/backups/s3-url.ts";
import { filePath, wholeNumber } from "../../core/feature/setting-fields.ts";
import { durationMs } from "../../base/time-text.ts";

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

export const archiveSection = backupFields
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

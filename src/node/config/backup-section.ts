// The `backup` section of a node's configuration: where the region's scheduled backups go, how
// often they are taken and how many are kept.
import { z } from "zod";
import { parseS3Url } from "../../storage/backups/s3-url.ts";
import { wholeNumber } from "./limits-section.ts";

const filePath = z.string().min(1, { error: "must not be empty" });

const unitMs = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Milliseconds of a duration such as `90s`, `15m`, `6h` or `1d`; `NaN` for anything else. */
export function durationMs(text: string): number {
  const [, count, unit] = /^(\d{1,7})([smhd])$/.exec(text) ?? [];
  return unit === undefined ? NaN : Number(count) * unitMs[unit as keyof typeof unitMs];
}

function isDestination(to: string): boolean {
  return /^[a-z][a-z0-9+.-]*:\/\//i.test(to) ? parseS3Url(to) !== undefined : to !== "-";
}

export const backupSection = z.strictObject({
  to: filePath
    .refine(isDestination, { error: "must be a directory or s3://bucket/prefix" })
    .describe("Where scheduled backups are stored: a directory, or `s3://bucket/prefix`."),
  every: z
    .string()
    .refine((text) => durationMs(text) >= unitMs.s && durationMs(text) <= 31 * unitMs.d, {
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
      "An AWS shared credentials file, read again for each backup. Defaults to " +
        "`AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, then `AWS_SHARED_CREDENTIALS_FILE`, " +
        "then `~/.aws/credentials`.",
    ),
  caFile: filePath
    .optional()
    .describe(
      "The CA bundle (PEM) for `endpoint`. Defaults to `AWS_CA_BUNDLE`, then Node.js's own.",
    ),
});

export type BackupSettings = z.infer<typeof backupSection>;

/** Resolves the section's paths against the folder of the configuration file. */
export function withBackupPaths(
  settings: BackupSettings,
  resolve: (path: string) => string,
): BackupSettings {
  const { to, credentialsFile, caFile } = settings;
  return {
    ...settings,
    to: parseS3Url(to) === undefined ? resolve(to) : to,
    ...(credentialsFile === undefined ? {} : { credentialsFile: resolve(credentialsFile) }),
    ...(caFile === undefined ? {} : { caFile: resolve(caFile) }),
  };
}

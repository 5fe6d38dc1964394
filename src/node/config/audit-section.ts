// The `audit` section of a node's configuration.
import * as z from "zod";
import { filePath, wholeNumber } from "../../core/feature/setting-fields.ts";
import { archiveSection, withBackupPaths } from "../../features/backups/api.ts";

export const auditSection = z.strictObject({
  enabled: z.boolean().default(true).describe("Whether to write an audit log."),
  directory: filePath
    .optional()
    .describe("Where to write it; `<dataDir>-audit` if unset. A separate disk is best."),
  fileMiB: wholeNumber({ from: 1, to: 1_024 })
    .default(64)
    .describe("The size at which a new file is started. Files are smaller on a small disk."),
  keptMiB: wholeNumber({ from: 4, to: 16_777_216 })
    .default(10_240)
    .describe(
      "The most that the log keeps. The oldest files are deleted earlier if the disk is short of space.",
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
  // A getter, because it extends the backup section.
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

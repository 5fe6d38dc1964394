// The `audit` section of a node's configuration: where its trail is written, how much of it is
// kept, and who else is told.
import { z } from "zod";
import { wholeNumber } from "./limits-section.ts";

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
        .url({ protocol: /^https$/, error: "must be an address that begins with https://" })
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
});

export type AuditSettings = z.infer<typeof auditSection>;

/** Sees the paths from the folder of the configuration file. */
export function withSeenPaths(
  settings: AuditSettings,
  seen: (path: string) => string,
): AuditSettings {
  const { directory, https } = settings;
  const seenOrNot = (path: string | undefined): string | undefined =>
    path === undefined ? undefined : seen(path);
  return {
    ...settings,
    ...(directory === undefined ? {} : { directory: seen(directory) }),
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

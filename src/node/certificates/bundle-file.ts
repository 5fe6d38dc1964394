// A node's managed CA bundle file and, after the first CA rotation, the history file beside it.
import { existsSync, readFileSync } from "node:fs";
import * as z from "zod";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { authoritiesIn } from "../../core/crypto/certificate-text.ts";

const historySchema = z.object({
  format: z.literal(1),
  clusterId: z.string(),
  generation: z.number(),
  /** The CAs of all earlier bundles, as PEM. */
  former: z.string(),
});

type History = z.infer<typeof historySchema>;

function readHistory(bundleFile: string): History | undefined {
  const path = `${bundleFile}.history`;
  if (!existsSync(path)) return undefined;
  try {
    return historySchema.parse(JSON.parse(readFileSync(path, "utf8")));
  } catch {
    throw new ConfigurationError(
      `${path} cannot be read: delete it, and start the node without its join token`,
    );
  }
}

/**
 * A node that replays the log passes through the CAs of earlier generations. It must not install
 * them: its peers would reject it before it had caught up.
 */
export function installedGeneration(bundleFile: string, clusterId: string): number {
  const history = readHistory(bundleFile);
  return history?.clusterId === clusterId ? history.generation : 0;
}

/** As PEM. A node restarts with its used join token, which names the CAs of that time. */
export function everTrusted(bundleFile: string): string {
  const current = existsSync(bundleFile) ? readFileSync(bundleFile, "utf8") : "";
  const all = authoritiesIn(current + (readHistory(bundleFile)?.former ?? ""));
  return [...new Set(all.map(String))].join("");
}

export function installBundle(
  bundleFile: string,
  bundle: string,
  origin: Pick<History, "clusterId" | "generation">,
): void {
  if (origin.generation > 0) {
    const history: History = { format: 1, ...origin, former: everTrusted(bundleFile) };
    writeDurableFile(`${bundleFile}.history`, JSON.stringify(history), "everybody");
  }
  writeDurableFile(bundleFile, bundle, "everybody");
}

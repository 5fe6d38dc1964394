// What a node's process may not be told: options of Node.js, and variables, by which somebody could
// look into its memory, read along on its connections, or have it trust anybody.
import { ConfigurationError } from "../base/configuration-error.ts";

export interface ProcessSettings {
  /** What Node.js was started with, before the program. */
  readonly execArgv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Where the process can be looked into already, such as by a signal at its very beginning. */
  readonly inspectorUrl?: string | undefined;
}

/** By how they begin; each also counts in NODE_OPTIONS, and with underscores. */
const refusedOptions = [
  // Opens a door to everything there is in memory.
  "--inspect",
  "--debug",
  // Write memory, or the environment, to the disk.
  "--heapsnapshot",
  "--heap-prof",
  "--report",
  "--abort-on-uncaught-exception",
  // Let two readers see two requests, or others read along.
  "--insecure-http-parser",
  "--tls-keylog",
  "--trace-tls",
  "--tls-min-v1.0",
  "--tls-min-v1.1",
];

/** Throws `ConfigurationError`, which names what was set and never its value. */
export function requireSafeSettings({ execArgv, env, inspectorUrl }: ProcessSettings): void {
  if (inspectorUrl !== undefined) throw refusal("while its inspector is open");
  const options = [...execArgv, ...(env["NODE_OPTIONS"] ?? "").split(/\s+/)];
  for (const option of options) {
    const plain = option.replace(/^["']+/, "").replaceAll("_", "-");
    const refused = refusedOptions.find((each) => plain.startsWith(each));
    if (refused !== undefined) throw refusal(`with the option ${refused}`);
  }
  if (env["NODE_TLS_REJECT_UNAUTHORIZED"] === "0") {
    throw refusal("while NODE_TLS_REJECT_UNAUTHORIZED is 0");
  }
  for (const name of ["SSLKEYLOGFILE", "NODE_DEBUG", "NODE_DEBUG_NATIVE"]) {
    if ((env[name] ?? "") !== "") throw refusal(`while ${name} is set`);
  }
}

/**
 * Who can be called by TLS is decided by whom Node.js trusts. Throws `ConfigurationError` when the
 * environment adds to that and the configuration does not say that it may.
 */
export function requireKnownAuthorities(
  { env }: Pick<ProcessSettings, "env">,
  { extraAuthorities }: { readonly extraAuthorities: "refused" | "trusted" },
): void {
  if (extraAuthorities === "trusted" || (env["NODE_EXTRA_CA_CERTS"] ?? "") === "") return;
  throw refusal('while NODE_EXTRA_CA_CERTS is set, unless tls.extraAuthorities is "trusted"');
}

function refusal(how: string): ConfigurationError {
  return new ConfigurationError(
    `A node does not run ${how}: whoever did that could read its secrets, or those on their way.`,
  );
}

// Checks that run before a node changes anything, so that a mistake costs nothing: no half-written
// directory, and no join token used up.
import { once } from "node:events";
import { accessSync, constants, mkdirSync } from "node:fs";
import { connect, createServer, isIP, type AddressInfo, type Server } from "node:net";
import { isSea } from "node:sea";
import { setTimeout as pause } from "node:timers/promises";
import { ConfigurationError } from "../base/configuration-error.ts";
import { hostAndPort } from "../base/host-and-port.ts";
import { nodeSocketOf } from "../contract/local/node-order.ts";
import { peerServerName } from "../core/consensus/peers/peer-identity.ts";
import type { ConfigurationFile } from "./config/config.ts";
import { TemporaryFailure } from "./exit.ts";
import type { NodeDirectory } from "./config/node-directory.ts";
import { quotedCommand } from "../contract/commands/remedy.ts";

/** Peers redial a refused connection every 100 ms. */
const probeMs = 1_000;

export function requireWritable({ root }: NodeDirectory): void {
  try {
    mkdirSync(root, { recursive: true, mode: 0o700 });
    accessSync(root, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (cause) {
    throw new ConfigurationError(
      `Cannot write to the data directory ${root} (${codeOf(cause)}): make it a directory that ` +
        "this user owns, or choose another with --data-dir",
      { cause },
    );
  }
}

export async function isListening(socketPath: string): Promise<boolean> {
  const socket = connect(socketPath);
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

export async function requireStopped({ root, store }: NodeDirectory): Promise<void> {
  if (!(await isListening(nodeSocketOf(store)))) return;
  throw new TemporaryFailure(
    `A node is already running in ${root}: stop it first, or choose another --data-dir`,
  );
}

/** Returns a warning if a host name resolves to loopback, as a machine's own does on Debian. */
export async function requireFreePorts(
  listen: Partial<ConfigurationFile["listen"]>,
  setting: string,
): Promise<string | undefined> {
  let warning: string | undefined;
  for (const address of Object.values(listen).filter((each) => each !== undefined)) {
    const server = await bind(address, setting);
    // A caller that arrives in this moment must not keep the server open.
    server.on("connection", (socket) => socket.destroy());
    const bound = (server.address() as AddressInfo).address;
    await once(server.close(), "close");
    const { host } = hostAndPort(address);
    if (isIP(host) === 0 && host !== "localhost" && /^(127\.|::1$)/.test(bound)) {
      warning = `${host} resolves to ${bound} here, which other machines cannot reach: bind 0.0.0.0 with ${setting}.`;
    }
  }
  return warning;
}

/**
 * An empty directory may be new or may have lost its data. But the other members of a region keep
 * dialing a member that is down, so listening on its peer port for a moment reveals them.
 */
export async function requireNoRegionAt(
  peerAddress: string,
  { root }: NodeDirectory,
): Promise<void> {
  const server = await bind(peerAddress, "--listen");
  const dialed = new Promise<string>((resolve) => {
    server.on("connection", (socket) => {
      socket.on("error", () => undefined).setTimeout(probeMs, () => socket.destroy());
      socket.once("data", (clientHello: Buffer) => {
        if (clientHello.includes(peerServerName)) resolve(socket.remoteAddress ?? "");
        socket.destroy();
      });
    });
  });
  const caller = await Promise.race([dialed, pause(probeMs)]);
  server.close();
  if (caller === undefined) return;
  throw new ConfigurationError(
    `${root} is empty, but a running region has a member at ${peerAddress}, so this node seems ` +
      `to have lost its data: ${replacementSteps} (to give that region up, stop its nodes first)`,
  );
}

export const replacementSteps =
  `run ${quotedCommand("cluster add", { learner: true })}, join with that token and an empty directory, then run ` +
  quotedCommand("cluster replace", "OLD-ID", "NEW-ID");

async function bind(address: string, setting: string): Promise<Server> {
  const server = createServer();
  try {
    await once(server.listen(hostAndPort(address)), "listening");
    return server;
  } catch (cause) {
    const notLocal = `it is not an address of this machine; name one, or 0.0.0.0, with ${setting}`;
    const problems: Readonly<Record<string, string>> = {
      EADDRINUSE: `the port is in use; stop the process that has it, or choose other ports with ${setting}`,
      EACCES: `this user may not bind the port; choose one above 1023 with ${setting}`,
      EADDRNOTAVAIL: notLocal,
      ENOTFOUND: notLocal,
    };
    const problem = problems[codeOf(cause)] ?? `${codeOf(cause)}; check ${setting}`;
    throw new TemporaryFailure(`Cannot listen on ${address}: ${problem}`, { cause });
  }
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? "unknown error";
}

// Rejects Node.js options and environment variables that would let an attacker read the node's
// memory or its connections, or make it trust any certificate.

interface ProcessSettings {
  /** The Node.js options that precede the script. */
  readonly execArgv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Set if the inspector is already open, for example after a signal early in startup. */
  readonly inspectorUrl?: string | undefined;
}

/** Matched by prefix, also in NODE_OPTIONS and when spelled with underscores. */
const refusedOptions = [
  // Expose all of memory to a debugger.
  "--inspect",
  "--debug",
  // Write memory, or the environment, to the disk.
  "--heapsnapshot",
  "--heap-prof",
  "--report",
  "--abort-on-uncaught-exception",
  // Allow request smuggling or eavesdropping.
  "--insecure-http-parser",
  "--tls-keylog",
  "--trace-tls",
  "--tls-min-v1.0",
  "--tls-min-v1.1",
];

/** Throws `ConfigurationError`, which names what was set and never its value. */
export function requireSafeSettings({ execArgv, env, inspectorUrl }: ProcessSettings): void {
  if (inspectorUrl !== undefined) throw refusal("while its inspector is open");
  // The executable ignores the variable.
  const inherited = isSea() ? "" : (env["NODE_OPTIONS"] ?? "");
  const options = [...execArgv, ...inherited.split(/\s+/)];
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
 * The CAs that Node.js trusts decide which TLS servers the node accepts. Throws
 * `ConfigurationError` if the environment adds CAs and the configuration does not allow that.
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
    `A node does not run ${how}, because that could expose secrets in memory or in transit. Remove the setting.`,
  );
}

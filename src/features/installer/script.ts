// Fills in install.sh. Of a request, only the Host header can reach the script, and only as a name
// from the node's configuration and a port number.
import { shellWord } from "../../base/env-file.ts";
import { assert } from "../../base/assert.ts";
import { parseAddress } from "../../base/host-and-port.ts";
import type { OfferedFile } from "./offered-files.ts";

export interface ScriptValues {
  readonly version: string;
  /** Without it, the script asks for `--server`. */
  readonly server: string | undefined;
  readonly grpcPort: number;
  readonly files: readonly Omit<OfferedFile, "open">[];
}

const placeholder = "version='' server='' grpc_port='' files=''";

export function fillScript(template: string, values: ScriptValues): string {
  const { version, server = "", grpcPort, files } = values;
  assert(template.includes(placeholder), "install.sh has a line for the node's values");
  const rows = files.map(({ platform, checksum, name }) => `\n${platform} ${checksum} ${name}`);
  const assignments = [
    `version=${shellWord(version)}`,
    `server=${shellWord(server)}`,
    `grpc_port=${grpcPort}`,
    `files=${shellWord(rows.join(""))}`,
  ];
  return template.replace(placeholder, () => assignments.join("\n"));
}

/** Returns the origin that a Host header names, if its host is one of `hostNames`. */
export function originNamedBy(header: string, hostNames: readonly string[]): string | undefined {
  const address = parseAddress(header) ?? parseAddress(`${header}:443`);
  if (address === undefined) return undefined;
  const host = address.host.toLowerCase();
  if (!hostNames.some((name) => [host, `[${host}]`].includes(name.toLowerCase()))) return undefined;
  const port = address.port === 443 ? "" : `:${address.port}`;
  return `https://${host.includes(":") ? `[${host}]` : host}${port}`;
}

// Where a rotation function may be: it is told nothing secret, but it is called with this node's
// place in the network, and whoever registers it must not reach further with that.
import { BlockList, isIP } from "node:net";
import type { RotationFunction } from "../generated/record-types.ts";

export interface FunctionRules {
  /** The names of the functions that holdfast brings along. */
  readonly builtIn: readonly string[];
  /** Whether functions on this very machine may do without TLS: for development. */
  readonly plainOnLoopback: boolean;
  /** Host names that functions may have, `*.example.com` for all below one; absent for any. */
  readonly hosts: readonly string[] | undefined;
}

export type HostRules = Omit<FunctionRules, "builtIn">;

export interface FunctionAddress {
  readonly host: string;
  readonly port: number;
  readonly isPlain: boolean;
}

/** The address of a function elsewhere, or one sentence on why it may not be called there. */
export function functionAddress(
  { url, grpc, name }: Pick<RotationFunction, "url" | "grpc" | "name">,
  rules: HostRules,
): FunctionAddress | string {
  const address = url === undefined ? grpcAddress(grpc ?? "", rules) : urlAddress(url);
  if (address === undefined) {
    return url === undefined
      ? `The function ${name} needs an address such as rotation.example.com:7443.`
      : `The function ${name} needs a URL such as https://rotation.example.com/2015-03-31/functions/function/invocations.`;
  }
  const { host } = address;
  if (!usesTls(address, rules)) {
    return `The function ${name} must use TLS to reach ${host}. Register an https:// URL.`;
  }
  return isAllowedHost(host, rules.hosts)
    ? address
    : `The configuration of this region allows no rotation function on ${host}. Add the host to rotation.functionHosts.`;
}

/** Whether the address has TLS where it needs it. */
export function usesTls({ host, isPlain }: FunctionAddress, rules: HostRules): boolean {
  return !isPlain || (rules.plainOnLoopback && isLoopback(host));
}

export function urlAddress(text: string): FunctionAddress | undefined {
  if (!URL.canParse(text)) return undefined;
  const { protocol, hostname, port, username, password } = new URL(text);
  const isPlain = protocol === "http:";
  if ((protocol !== "https:" && !isPlain) || username !== "" || password !== "") return undefined;
  return { host: withoutBrackets(hostname), port: Number(port || (isPlain ? 80 : 443)), isPlain };
}

/** On this machine a function may do without TLS where the configuration says so: then it does. */
function grpcAddress(text: string, { plainOnLoopback }: HostRules): FunctionAddress | undefined {
  const [, name, port] = /^([a-zA-Z0-9.-]+|\[[0-9a-fA-F:.]+\]):([0-9]{1,5})$/.exec(text) ?? [];
  if (name === undefined || Number(port) < 1 || Number(port) > 65_535) return undefined;
  const host = withoutBrackets(name);
  return { host, port: Number(port), isPlain: plainOnLoopback && isLoopback(host) };
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, "$1");
}

export function isLoopback(host: string): boolean {
  if (host === "localhost" || host === "::1") return true;
  return isIP(host) === 4 && host.startsWith("127.");
}

const ownMachine = new BlockList();
ownMachine.addSubnet("127.0.0.0", 8, "ipv4");
ownMachine.addSubnet("0.0.0.0", 8, "ipv4");
ownMachine.addSubnet("::", 127, "ipv6");

/** Clouds tell machines their credentials there. */
const ownLink = new BlockList();
ownLink.addSubnet("169.254.0.0", 16, "ipv4");
ownLink.addSubnet("fe80::", 10, "ipv6");

/**
 * Whether a function may be at this address, to which the name of its host leads: not on this
 * machine or its link, unless the configuration names the host, or lets functions be here.
 */
export function mayBeAt(
  address: string,
  host: string,
  { plainOnLoopback, hosts = [] }: HostRules,
): boolean {
  if (hosts.includes(host)) return true;
  const family = isIP(address) === 6 ? "ipv6" : "ipv4";
  if (ownMachine.check(address, family)) return plainOnLoopback;
  return !ownLink.check(address, family);
}

export function isAllowedHost(host: string, hosts: readonly string[] | undefined): boolean {
  if (hosts === undefined) return true;
  return hosts.some((each) =>
    each.startsWith("*.") ? host.endsWith(each.slice(1)) : host === each,
  );
}

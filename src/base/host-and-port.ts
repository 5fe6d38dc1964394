// Network addresses, as sockets and TLS clients need them.
import { isIP } from "node:net";

/** Splits `host:port`. An IPv6 host is written in brackets. */
export function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(address.slice(colon + 1)) };
}

/**
 * The SNI name for a host. TLS allows no IP address there (RFC 6066 section 3), grpc-js sends
 * whatever it has, and Node.js throws on it. The certificate is still checked against the host.
 */
export function serverNameOf(host: string): string {
  return isIP(host) === 0 ? host : "holdfast.invalid";
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Splits `host:port`. An IPv6 host is written in brackets, and returned without them. */
export function parseAddress(text: string): Address | undefined {
  const groups = /^(?:\[(?<ipv6>[0-9a-fA-F:.]+)\]|(?<host>[A-Za-z0-9.-]+)):(?<port>\d{1,5})$/.exec(
    text,
  )?.groups;
  const host = groups?.["ipv6"] ?? groups?.["host"];
  const port = Number(groups?.["port"]);
  if (host === undefined || port < 1 || port > 65_535) return undefined;
  return { host, port };
}

// An address as sockets want it.
import { isIP } from "node:net";

/** Of `host:port`. An IPv6 host is written in brackets. */
export function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(address.slice(colon + 1)) };
}

// What a client of TLS tells a server that it is called.

/**
 * The host, if that is a name. TLS allows no address there (RFC 6066 3), grpc-js sends whatever it
 * has, and Node.js throws at it since 25. The certificate is still to be checked against the host.
 */
export function serverNameOf(host: string): string {
  return isIP(host) === 0 ? host : "holdfast.invalid";
}

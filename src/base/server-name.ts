// What a client of TLS tells a server that it is called.
import { isIP } from "node:net";

/**
 * The host, if that is a name. TLS allows no address there (RFC 6066 3), grpc-js sends whatever it
 * has, and Node.js throws at it since 25. The certificate is still to be checked against the host.
 */
export function serverNameOf(host: string): string {
  return isIP(host) === 0 ? host : "holdfast.invalid";
}

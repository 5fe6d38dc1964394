// Finds an issuer's JWKS by OpenID Connect Discovery 1.0. The node makes these requests from inside
// its own network, so each host is checked and each address is resolved only once.
import { once } from "node:events";
import { isIP } from "node:net";
import { connect, type DetailedPeerCertificate } from "node:tls";
import { systemContext } from "../../../base/system-cas.ts";
import { X509Certificate } from "node:crypto";
import type { IdentityProvider } from "../../../generated/record-types.ts";
import { discoveryProblem } from "../../services/access/provider-check.ts";
import {
  type FunctionRules,
  checkedAddresses,
  isResolvedByProxy,
  urlAddress,
} from "../../services/outbound-hosts.ts";
import { fetchKeys, type FetchOptions, keysTimeoutMs } from "./oidc.ts";
import { connectTo, hostOf } from "../../../base/outbound-proxy.ts";

type Provider = Pick<IdentityProvider, "issuer" | "authorities" | "thumbprints">;

type CheckedRoute = FetchOptions & { readonly signal: AbortSignal };

const maxChainLength = 8;

/** The text of the JWKS. Rejects with the reason. */
export async function discoverKeys(provider: Provider, rules: FunctionRules): Promise<string> {
  const { issuer } = provider;
  // One timeout covers all requests.
  const signal = AbortSignal.timeout(keysTimeoutMs);
  const get = async (url: string): Promise<string> =>
    fetchTrusting(url, provider, await checkedRoute(url, issuer, rules, signal));
  const text = await get(`${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`);
  return get(keysUrlIn(text, issuer));
}

/** The options of a request to a URL that the issuer named. Rejects if it is not allowed. */
export async function checkedRoute(
  url: string,
  issuer: string,
  rules: FunctionRules,
  signal: AbortSignal,
): Promise<CheckedRoute> {
  const problem = discoveryProblem(url, rules);
  if (problem !== undefined) throw new Error(`The URL ${url.slice(0, 200)} must ${problem}`);
  // An administrator chose the issuer's host, which may be this machine. The issuer chose others.
  const plainOnLoopback = rules.plainOnLoopback || hostOf(url) === hostOf(issuer);
  const own = { ...(rules.identityProviders ?? rules), plainOnLoopback };
  const address = urlAddress(url);
  if (address !== undefined && isResolvedByProxy(address, own)) return { signal };
  signal.throwIfAborted();
  const timeout = once(signal, "abort").then(() => undefined);
  const addresses = await Promise.race([checkedAddresses(hostOf(url), own), timeout]);
  if (addresses === undefined) throw new Error(`Looking up ${hostOf(url)} timed out`);
  return { signal, addresses };
}

function keysUrlIn(text: string, issuer: string): string {
  let document: { readonly issuer?: unknown; readonly jwks_uri?: unknown } | null;
  try {
    document = JSON.parse(text) as typeof document;
  } catch {
    throw new Error("The discovery document is not JSON");
  }
  // Discovery 1.0, section 4.3.
  if (document?.issuer !== issuer) throw new Error("The discovery document names another issuer");
  if (typeof document.jwks_uri === "string") return document.jwks_uri;
  throw new Error("The discovery document has no jwks_uri");
}

/** As in AWS, thumbprints count only if the usual CAs do not verify the server. */
async function fetchTrusting(
  url: string,
  { authorities, thumbprints }: Provider,
  options: CheckedRoute,
): Promise<string> {
  if (authorities !== "") return fetchKeys(url, authorities, options);
  if (thumbprints.length === 0 || !url.startsWith("https:")) {
    return fetchKeys(url, undefined, options);
  }
  const pinned = await pinnedCertificate(url, thumbprints, options);
  // A new connection verifies the name, the dates and the chain up to the pinned certificate.
  return fetchKeys(url, pinned, { ...options, allowPartialTrustChain: pinned !== undefined });
}

/** The PEM of the server's certificate that has one of the thumbprints. Sends no data. */
async function pinnedCertificate(
  url: string,
  thumbprints: readonly string[],
  { signal, addresses }: CheckedRoute,
): Promise<string | undefined> {
  const host = hostOf(url);
  const port = Number(new URL(url).port || 443);
  const name = isIP(host) === 0 ? { servername: host } : {};
  const tcp = await connectTo({ host, port, addresses, signal });
  const trust = { secureContext: systemContext(), rejectUnauthorized: false };
  const socket = connect({ host, socket: tcp, ...name, ...trust });
  try {
    await once(socket, "secureConnect", { signal });
    if (socket.authorized) return undefined;
    let certificate = socket.getPeerCertificate(true) as Partial<DetailedPeerCertificate>;
    for (let depth = 0; depth < maxChainLength && certificate.raw !== undefined; depth++) {
      const parsed = new X509Certificate(certificate.raw);
      const thumbprint = parsed.fingerprint.replaceAll(":", "").toLowerCase();
      if (thumbprints.some((each) => each.toLowerCase() === thumbprint)) return parsed.toString();
      certificate = certificate.issuerCertificate ?? {};
    }
    throw new Error(`The certificate of ${host} is not trusted, and matches no thumbprint`);
  } finally {
    socket.destroy();
  }
}

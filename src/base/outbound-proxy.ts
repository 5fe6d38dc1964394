// HTTPS_PROXY and NO_PROXY, and connections through that proxy. The proxy sees only a host and a
// port: TLS runs from end to end. Plain HTTP never goes to a proxy, which could read it.
import type { LookupAddress } from "node:dns";
import { once } from "node:events";
import { request as plainRequest, type ClientRequest, type IncomingMessage } from "node:http";
import { request as tlsRequest } from "node:https";
import { BlockList, connect, isIP, type LookupFunction, type Socket } from "node:net";
import { unescape } from "node:querystring";
import { errorCode, messageOf } from "./errors.ts";
import { systemContext } from "./system-cas.ts";

export interface Route {
  readonly host: string;
  readonly port: number;
  /** Checked beforehand, so the host is not resolved again, here or by the proxy. */
  readonly addresses?: readonly LookupAddress[] | undefined;
  readonly signal: AbortSignal;
}

/** Its message names the proxy, and never its password. */
class ProxyError extends Error {
  override readonly name = "ProxyError";
}

const ownNames = ["localhost", "127.0.0.1", "::1"];

/** For a request with TLS. If the setting is invalid, the result makes `tunnel` say so. */
export function proxyFor(
  { host, port }: Pick<Route, "host" | "port">,
  environment = process.env,
): URL | undefined {
  const setting = (name: string): string =>
    [environment[name.toLowerCase()], environment[name]].find(Boolean) ?? "";
  // Only an HTTP proxy can be used, and ALL_PROXY often names one for SOCKS.
  const fallback = /^\s*socks/i.test(setting("ALL_PROXY")) ? "" : setting("ALL_PROXY");
  // A URL parser would end the host at the backslash of a Windows login, DOMAIN\user.
  const text = (setting("HTTPS_PROXY") || fallback).trim().replaceAll("\\", "%5C");
  const exceptions =
    setting("NO_PROXY")
      .toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  if (
    text === "" ||
    ownNames.includes(host) ||
    exceptions.some((each) => covers(each, host, port))
  ) {
    return undefined;
  }
  const url = text.includes("://") ? text : `http://${text}`;
  return new URL(URL.canParse(url) ? url : "invalid:");
}

/** Matches `*`, a domain with its subdomains, an address (each with optional port) or a subnet. */
function covers(entry: string, host: string, port: number): boolean {
  const [, subnet = "", bits] = /^(.+)\/(\d{1,3})$/.exec(entry) ?? [];
  if (bits !== undefined) return isInSubnet(host, subnet, Number(bits));
  const [, name = entry, only = port] =
    /^\[?(.+?)\]?(?::(\d+))?$/.exec(isIP(entry) === 6 ? "" : entry) ?? [];
  return Number(only) === port && (name === "*" || isInDomain(host, name.replace(/^\*?\./, "")));
}

function isInDomain(host: string, domain: string): boolean {
  if (isIP(domain) === 6) return isInSubnet(host, domain, 128);
  return host === domain || (isIP(host) === 0 && host.endsWith(`.${domain}`));
}

function isInSubnet(host: string, subnet: string, bits: number): boolean {
  const family = isIP(subnet) === 4 ? "ipv4" : "ipv6";
  if (isIP(subnet) === 0 || isIP(host) !== isIP(subnet) || bits > (family === "ipv4" ? 32 : 128)) {
    return false;
  }
  const list = new BlockList();
  list.addSubnet(subnet, bits, family);
  return list.check(host, family);
}

/** The options that make a direct connection use only these addresses. */
export function pinnedTo(addresses: Route["addresses"]): {
  lookup?: LookupFunction;
  autoSelectFamily?: true;
} {
  if (addresses === undefined) return {};
  const lookup: LookupFunction = (_host, _options, found) => {
    found(null, [...addresses]);
  };
  return { lookup, autoSelectFamily: true };
}

/** A TCP connection for TLS, through the proxy if there is one. */
export async function connectTo(route: Route): Promise<Socket> {
  const { host, port, addresses, signal } = route;
  const proxy = proxyFor(route);
  if (proxy !== undefined) return tunnel(proxy, route);
  const socket = connect({ host, port, signal, ...pinnedTo(addresses) });
  await once(socket, "connect");
  return socket;
}

/** Rejects with `ProxyError`. */
export async function tunnel(
  proxy: URL,
  { host, port, addresses, signal }: Route,
): Promise<Socket> {
  if (!/^https?:$/.test(proxy.protocol)) {
    throw new ProxyError(
      "HTTPS_PROXY is not an http:// or https:// URL with a percent-encoded user name and password",
    );
  }
  // More proxies reach IPv4 than IPv6.
  const { address = host } =
    addresses?.toSorted((one, other) => one.family - other.family)[0] ?? {};
  const path = `${isIP(address) === 6 ? `[${address}]` : address}:${port}`;
  try {
    const request = connectRequest(proxy, path, signal);
    const [{ statusCode = 0 }, socket] = (await once(request.end(), "connect")) as [
      IncomingMessage,
      Socket,
    ];
    if (statusCode === 200) return socket;
    socket.destroy();
    throw new Error(
      `it responded to CONNECT ${path} with HTTP ${statusCode}${hints[statusCode] ?? ""}`,
    );
  } catch (cause) {
    throw new ProxyError(`the proxy ${proxy.origin} failed: ${reasonOf(cause, signal)}`, { cause });
  }
}

const loginHint = " to the login in HTTPS_PROXY";
const hints: Readonly<Record<number, string>> = { 401: loginHint, 407: loginHint };

function reasonOf(error: unknown, signal: AbortSignal): string {
  return signal.aborted ? "it did not respond in time" : (errorCode(error) ?? messageOf(error));
}

function connectRequest(proxy: URL, path: string, signal: AbortSignal): ClientRequest {
  // Like curl, it takes a percent sign that starts no escape literally.
  const login = unescape(`${proxy.username}:${proxy.password}`);
  const authorization = login !== ":" && {
    "proxy-authorization": `Basic ${Buffer.from(login).toString("base64")}`,
  };
  const send = proxy.protocol === "https:" ? tlsRequest : plainRequest;
  const servername = isIP(hostOf(proxy)) === 0 ? hostOf(proxy) : "";
  return send(proxy.origin, {
    method: "CONNECT",
    path,
    headers: { host: path, ...authorization },
    servername,
    ...(proxy.protocol === "https:" && { secureContext: systemContext() }),
    signal,
    agent: false,
  });
}

/** An IPv6 address without its brackets. */
export function hostOf(url: URL | string): string {
  return new URL(url).hostname.replace(/^\[(.*)\]$/, "$1");
}

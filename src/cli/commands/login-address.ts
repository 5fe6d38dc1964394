// `holdfast login URL`: from the one address that people know to the gRPC endpoint, the CA to trust
// and the way of signing in. No credential is sent before all of that is settled.
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { connect as connectTcp, isIP } from "node:net";
import { dirname, join } from "node:path";
import { connect, type DetailedPeerCertificate } from "node:tls";
import type { HiddenPrompt } from "../../base/hidden-prompt.ts";
import { jsonIfAny } from "../../base/json-object.ts";
import { failureOf, sendRequest, type TlsOptions } from "../../base/outbound-http.ts";
import { connectTo, hostOf } from "../../base/outbound-proxy.ts";
import { systemCas, textIn } from "../../base/system-cas.ts";
import { oneLine } from "../../base/terminal.ts";
import { readFailure } from "../../base/text-file.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import { CommandError, CommandFailure, exitCodes, UsageError } from "../core/errors.ts";
import { withRegionCas } from "../../client/region-cas.ts";
import {
  isLastingFile,
  profilesPath,
  readProfiles,
  regionCasPath,
  type Profile,
} from "../core/profiles.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { readInstalledFrom } from "../core/installed-from.ts";

export interface Found {
  /** The origin as it was given, which may lack the port. */
  readonly server: string;
  readonly origin: string;
  readonly endpoint: string;
  /** Undefined if only the system's CAs verify the endpoint. */
  readonly caFile: string | undefined;
  readonly hasSso: boolean;
}

interface Given {
  /** Of --endpoint. */
  readonly endpoint: string | undefined;
  readonly caFile: string | undefined;
  readonly prompt: HiddenPrompt;
}

/** What a console says of its region. A disabled one says nothing. */
interface Discovery {
  readonly url?: string;
  readonly grpcPort?: number;
  readonly ca?: string;
  readonly sso?: readonly unknown[];
}

interface Server {
  readonly url: URL;
  readonly protocol: "h2" | "http/1.1";
}

interface Handshake {
  /** Why the certificate was not verified. */
  readonly distrust: string | undefined;
  /** In PEM, from the server's own certificate upward. */
  readonly chain: readonly string[];
}

class Unreachable extends CommandError {
  override readonly exitCode = exitCodes.unreachable;
  readonly hint = "Check the address, or name the gRPC port with --endpoint HOST:PORT.";
}

const timeoutMs = 5_000;
const [usualGrpcPort, usualHttpsPort] = [7400, 7401];

export async function findRegion(address: string, given: Given): Promise<Found> {
  const typed = urlOf(address);
  // People also type the gRPC port, or leave the port out.
  const next = typed.port === "" ? usualHttpsPort : Number(typed.port) + 1;
  const [web, first] = await firstServer([typed, withPort(typed, next)], "http/1.1");
  const pinned = pinnedFile(web.url);
  const earlier = profilesAt(web.url);
  const files = [given.caFile, ...earlier.map(({ caFile }) => caFile), installedCa(typed), pinned];
  const known = [...new Set(files)].filter((file) => file !== undefined);
  // Of a server that is not yet verified, only the CA is used, and only once the person accepts it.
  // The first certificate is not pinned, because a load balancer may choose another node.
  const unverified = { rejectUnauthorized: false };
  const early = await discover(web.url, first.distrust === undefined ? {} : unverified);
  const trusted = new Trust(known, pinned, early.ca ?? "", given.prompt);
  const ca = (
    await trusted.verify(
      web,
      first,
      earlier.map(({ endpoint }) => endpoint),
    )
  )?.ca;
  const discovery = ca === undefined ? early : await discover(web.url, { ca });
  const port = Number(web.url.port || 443);
  const ports = [discovery.grpcPort ?? port - 1, usualGrpcPort];
  const hosts = [
    web.url,
    ...(URL.canParse(discovery.url ?? "") ? [new URL(discovery.url ?? "")] : []),
  ];
  const candidates =
    given.endpoint === undefined
      ? hosts.flatMap((host) => ports.map((each) => withPort(host, each)))
      : [urlOf(given.endpoint.replace(/,.*/, ""))];
  const [grpc, handshake] = await firstServer(candidates, "h2");
  const endpoint = given.endpoint ?? `${grpc.url.hostname}:${grpc.url.port || 443}`;
  return {
    server: typed.origin,
    origin: web.url.origin,
    endpoint,
    caFile: (await trusted.verify(grpc, handshake, [endpoint]))?.file,
    hasSso: (discovery.sso?.length ?? 0) > 0,
  };
}

/** The CA that the installer was given, if it installed the command from this server. */
function installedCa({ origin }: URL): string | undefined {
  const installed = readInstalledFrom();
  return installed?.server === origin ? installed.caFile : undefined;
}

/** The earlier logins to this host. */
function profilesAt({ hostname, origin }: URL): Profile[] {
  return [...readProfiles().byName.values()].filter(
    ({ endpoint, console }) =>
      console === origin ||
      endpoint.split(",").some((each) => each.trim().startsWith(`${hostname}:`)),
  );
}

function urlOf(address: string): URL {
  const text = address.includes("://") ? address : `https://${address}`;
  const url = URL.canParse(text) && !/^hf[a-z]_/.test(address) ? new URL(text) : undefined;
  if (url?.protocol === "https:" && url.username === "") return new URL(url.origin);
  throw new UsageError("Expected the console's address, such as https://secrets.example.com");
}

function withPort(url: URL, port: number): URL {
  return Object.assign(new URL(url), { port: String(port) });
}

async function firstServer(
  urls: readonly URL[],
  protocol: Server["protocol"],
): Promise<readonly [Server, Handshake]> {
  const failures = new Map<string, string>();
  for (const url of urls) {
    if (failures.has(url.host)) continue;
    try {
      return [{ url, protocol }, await shakeHands({ url, protocol }, systemCas())];
    } catch (error) {
      failures.set(
        url.host,
        `${url.host} (${readFailure(error).replace("ABORT_ERR", "no response")})`,
      );
    }
  }
  const what = protocol === "h2" ? "the gRPC port" : "Holdfast";
  throw new Unreachable(`Cannot reach ${what} at ${[...failures.values()].join(" or ")}`);
}

/** Sends no data. gRPC connections take no proxy. */
async function shakeHands({ url, protocol }: Server, ca: string): Promise<Handshake> {
  const [host, port] = [hostOf(url), Number(url.port || 443)];
  const signal = AbortSignal.timeout(timeoutMs);
  const tcp =
    protocol === "h2" ? connectTcp({ host, port }) : await connectTo({ host, port, signal });
  const name = isIP(host) === 0 ? { servername: host } : {};
  const options = { host, socket: tcp, ca, ALPNProtocols: [protocol], rejectUnauthorized: false };
  const socket = connect({ ...options, ...name }).on("error", () => undefined);
  try {
    await once(socket, "secureConnect", { signal });
    const chain = new Set<string>();
    let next = socket.getPeerCertificate(true) as Partial<DetailedPeerCertificate> | undefined;
    while (next?.raw && chain.size < chain.add(new X509Certificate(next.raw).toString()).size) {
      next = next.issuerCertificate;
    }
    const distrust = socket.authorized ? undefined : String(socket.authorizationError);
    return { distrust, chain: [...chain] };
  } finally {
    socket.destroy();
    tcp.destroy();
  }
}

async function discover(url: URL, trust: TlsOptions): Promise<Discovery> {
  const response = await sendRequest(new URL("/console/api/session", url), {
    ...trust,
    method: "POST",
    headers: { "content-type": "application/json", "x-holdfast-console": "login" },
    body: "{}",
    signal: AbortSignal.timeout(timeoutMs),
    maxBytes: 64 * 1024,
  }).catch((error: unknown) => {
    throw new Unreachable(`Cannot reach the console at ${url.origin}: ${failureOf(error)}`);
  });
  const body = response.status === 200 ? jsonIfAny(response.body) : undefined;
  const { url: own, grpcPort, ca, sso } = (body ?? {}) as Record<keyof Discovery, unknown>;
  return {
    ...(typeof own === "string" && { url: own }),
    ...(typeof grpcPort === "number" && { grpcPort }),
    ...(typeof ca === "string" && { ca }),
    ...(Array.isArray(sso) && { sso }),
  };
}

function pinnedFile({ host }: URL): string {
  const name = createHash("sha256").update(host).digest("hex").slice(0, 16);
  return join(dirname(profilesPath()), "ca", `${name}.pem`);
}

function bundlesOf(file: string, endpoints: readonly string[]): Set<string> {
  const ca = textIn(file);
  const learned = endpoints.map((endpoint) => withRegionCas(ca, regionCasPath(endpoint, file)));
  return new Set(learned.length === 0 ? [ca] : learned);
}

/**
 * After a failover, the person may sign in at the standby's own address. A CA that was learned
 * from one server is not automatically trusted for another address. The prompt names the profile
 * that trusts it, and still asks.
 */
function describeOtherTrust(ca: X509Certificate): string | undefined {
  for (const [name, { caFile, endpoint }] of readProfiles().byName) {
    const bundles = caFile === undefined ? [] : [...bundlesOf(caFile, [endpoint])];
    if (!bundles.some((each) => each.includes(ca.toString().trim()))) continue;
    return `Your profile "${name}" trusts it for the region at ${endpoint} and its standbys.`;
  }
  return undefined;
}

/** The CAs that the person has named or accepted for this address. */
class Trust {
  readonly #known: readonly string[];
  readonly #pinned: string;
  readonly #offered: readonly string[];
  readonly #prompt: HiddenPrompt;
  #accepted = "";

  constructor(known: readonly string[], pinned: string, offered: string, prompt: HiddenPrompt) {
    this.#known = known;
    this.#pinned = pinned;
    this.#offered =
      offered.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)?.slice(0, 4) ??
      [];
    this.#prompt = prompt;
  }

  /**
   * Returns the file that verifies the server, together with the CAs that were learned at one of
   * `endpoints`. Returns undefined if only the system's CAs verify it, and throws if none does.
   *
   * A known file comes first, because the system's CAs may include those of NODE_EXTRA_CA_CERTS,
   * which the next terminal lacks.
   */
  async verify(
    server: Server,
    { distrust, chain }: Handshake,
    endpoints: readonly string[],
  ): Promise<Readonly<{ file: string; ca: string }> | undefined> {
    const verifies = async (ca: string): Promise<boolean> => {
      const handshake = ca === "" ? undefined : await shakeHands(server, ca).catch(() => undefined);
      return handshake !== undefined && handshake.distrust === undefined;
    };
    const files = distrust === undefined ? this.#known.filter(isLastingFile) : this.#known;
    for (const file of files) {
      for (const ca of bundlesOf(file, endpoints)) if (await verifies(ca)) return { file, ca };
    }
    if (distrust === undefined) return undefined;
    for (const ca of [...chain.slice(-1), ...this.#offered]) {
      if (!(await verifies(ca))) continue;
      await this.#accept(new X509Certificate(ca), server.url);
      // What was learned from the replaced CA goes with it.
      for (const each of endpoints) rmSync(regionCasPath(each, this.#pinned), { force: true });
      return { file: this.#pinned, ca };
    }
    throw new CommandFailure(
      "certificate_untrusted",
      `Cannot verify the certificate of ${server.url.host} (${distrust})`,
      "Use a host name that the certificate has, and name its CA with --ca-file.",
    );
  }

  async #accept(ca: X509Certificate, { host }: URL): Promise<void> {
    const hasChanged = this.#accepted === "" && textIn(this.#pinned) !== "";
    const lines = [
      hasChanged
        ? `The CA of ${host} is not the one that you accepted before. Unless it was rotated, do not go on.`
        : `The certificate of ${host} is from a CA that this machine does not trust.`,
      `  ${oneLine(ca.subject.replaceAll("\n", ", "))}`,
      `  SHA-256 ${ca.fingerprint256}`,
      describeOtherTrust(ca) ??
        `Compare that with what your administrator gets from ${quotedCommand("cluster rotate-ca", "status")}.`,
      "Type yes to trust it for Holdfast: ",
    ];
    if (!(await this.#prompt.confirm(lines.join("\n")))) {
      throw new UsageError('The CA was not accepted: type "yes", or name it with --ca-file');
    }
    this.#accepted += ca.toString();
    try {
      mkdirSync(dirname(this.#pinned), { recursive: true, mode: 0o700 });
      writeWholeFile(this.#pinned, this.#accepted, "owner");
    } catch (error) {
      throw new UsageError(`Cannot write "${this.#pinned}": ${readFailure(error)}`);
    }
  }
}

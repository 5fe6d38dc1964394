// Builds the web console's credentials and transport from the node's configuration.
import type { TrustedProxies } from "../core/api/auth/client-address.ts";
import { SingleSignOn, type SingleSignOnDeps } from "../features/sign-in/single-sign-on.ts";
import type { Pipeline } from "../core/api/pipeline.ts";
import type { Log } from "../core/observability/log.ts";
import { ConsoleCredentials } from "../features/sign-in/console-credentials.ts";
import type { ServiceDeps } from "../core/services/deps.ts";
import type { Dispatcher } from "../core/services/dispatch/dispatcher.ts";
import { nodeCaller } from "../core/services/node-caller.ts";
import { ConsoleGateway, signOnCallbackPath } from "../features/sign-in/console/console-gateway.ts";
import type { RouteHandler } from "../core/transport/https/listen.ts";
import { loadAdministrator, parseAddress, type Configuration } from "./config/config.ts";

export function consoleCredentialsOf(
  configuration: Configuration,
  services: ServiceDeps,
): ConsoleCredentials {
  const { enabled, url, idleMinutes, sessionHours } = configuration.console;
  const { administratorFile: file } = configuration;
  const administrator = file === undefined ? undefined : loadAdministrator(file);
  return new ConsoleCredentials(services, {
    enabled,
    url: new URL(url ?? ownUrl(configuration)).origin,
    idleMs: idleMinutes * 60_000,
    lifetimeMs: sessionHours * 3_600_000,
    administrator:
      administrator && `${administrator.tokenSha256} ${administrator.accessKeyId ?? ""}`,
  });
}

/** The advertised address may be a wildcard, or missing from the certificate. */
function ownUrl({ listen, advertise = listen, hostNames }: Configuration): string {
  const { host = "", port = 443 } = parseAddress(advertise.https) ?? {};
  const candidates = [...(hostNames.includes(host) ? [host] : []), ...hostNames];
  const urls = candidates.flatMap((name) => [
    `https://${name}:${port}`,
    `https://[${name}]:${port}`,
  ]);
  return urls.find((url) => URL.canParse(url)) ?? `https://localhost:${port}`;
}

interface ConsoleDeps {
  readonly configuration: Configuration;
  readonly services: ServiceDeps;
  readonly consoleCredentials: ConsoleCredentials;
  readonly dispatcher: Dispatcher;
  readonly log: Log;
}

/** A sign-in waits this long for its record. */
const recordTimeoutMs = 2_000;

/** Undefined if the console is switched off. */
export function consoleRoute(
  { configuration, services, consoleCredentials: credentials, dispatcher, log }: ConsoleDeps,
  { pipeline, proxies }: { readonly pipeline: Pipeline; readonly proxies: TrustedProxies },
): RouteHandler | undefined {
  const { enabled, url, lifetimeMs } = credentials.settings;
  if (!enabled) return undefined;
  const { region, clusterId } = configuration;
  const clients = configuration.console.sso;
  const redirectUri = url + signOnCallbackPath;
  const record: SingleSignOnDeps["record"] = async (batch) => {
    const wait = { deadlineMs: services.clock.monotonicMs() + recordTimeoutMs };
    await dispatcher.call("NotePeople", nodeCaller(services, configuration.nodeId, wait), batch);
    await services.group.readBarrier(wait);
  };
  return new ConsoleGateway({
    pipeline,
    proxies,
    credentials,
    sso: new SingleSignOn({ ...services, clients, redirectUri, lifetimeMs, record, log }),
    clock: services.clock,
    region,
    clusterId,
    hasLeader: () => {
      const leadership = services.group.leadership();
      return leadership.kind === "leader" || leadership.leader !== undefined;
    },
  }).handle;
}

// The web console's server side, and signing in to it: by token, by link, or by single sign-on.
import { type NodeParts, defineFeature, type WebConsole } from "../../core/feature/feature.ts";
import { type SsoClient, type SingleSignOnDeps, SingleSignOn } from "./single-sign-on.ts";
import {
  type ConsoleSettings,
  ConsoleCredentials,
  consoleHandlers,
} from "./console-credentials.ts";
import {
  type RequirementTable,
  unlessDenied,
  own,
  nothing,
} from "../../core/services/requirements.ts";
import type { ConsoleOperation } from "../../core/services/access/requirements.ts";
import { people } from "../people/feature.ts";
import type { RouteHandler } from "../../core/transport/https/listen.ts";
import { signOnCallbackPath, ConsoleGateway } from "./console/console-gateway.ts";
import { nodeCaller } from "../../core/services/node-caller.ts";

interface Node extends NodeParts<{ readonly console: { readonly sso: readonly SsoClient[] } }> {
  readonly consoleSettings: ConsoleSettings;
}

const requirements: RequirementTable<ConsoleOperation> = {
  // These two grant no permission that the caller does not already have.
  CreateConsoleLink: (scope) => [unlessDenied(own(scope))],
  RedeemConsoleLink: nothing,
  EndConsoleSession: nothing,
};

export const signIn = defineFeature({
  name: "sign-in",
  dependents: {},
  // It records each sign-in with NotePeople.
  needs: [people],
  requirements,
  start(node: Node) {
    const { configuredSignOn } = node.services.access.known;
    for (const { provider } of node.configuration.console.sso) configuredSignOn.add(provider);
    const credentials = new ConsoleCredentials(node.services, node.consoleSettings);
    const web: WebConsole = { credentials, route: consoleRoute.bind(undefined, node, credentials) };
    return { handlers: consoleHandlers(credentials), console: web };
  },
});

/** A sign-in waits this long for its record. */
const recordTimeoutMs = 2_000;

/** Undefined if the console is switched off. */
function consoleRoute(
  { configuration, services, dispatcher, log }: Node,
  credentials: ConsoleCredentials,
  { pipeline, proxies }: Parameters<WebConsole["route"]>[0],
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

// Other regions: replicas, shared identities, readiness, failover and failback.
import { type NodeParts, defineFeature } from "../../core/feature/feature.ts";
import type { PeerCertificates } from "../../core/consensus/peers/peer-identity.ts";
import { type LinkCallReceived, serveLinkCall } from "./receiving/serve-link-call.ts";
import { standbyStatus, takeoverStatus } from "../../core/services/regions/new-secrets.ts";
import { findLastingRegion } from "../../core/services/regions/stand-in.ts";
import { people } from "../people/feature.ts";
import { rotation } from "../rotation/feature.ts";
import { regionRequirements } from "./operations/requirements.ts";
import { orphanRequirements } from "./operations/orphan-requirements.ts";
import { replicationTables } from "./tables.ts";
import { laggingRegions, replicationChecks } from "./monitoring/health.ts";
import { RegionCaller } from "./transport/region-caller.ts";
import { ReplicationRules, type ReplicationRulesDeps } from "./rules/replication-rules.ts";
import { createFetchLatest } from "./operations/fetch-latest.ts";
import { RegionLinks } from "./sending/region-links.ts";
import { regionHandlers, listRegions } from "./operations/region-handlers.ts";
import { ruleHandlers } from "./operations/rule-handlers.ts";
import { RemotePrimaries } from "./primary-states.ts";
import { callRegion } from "./relayed-calls.ts";
import { identityHandlers } from "./operations/identity-handlers.ts";
import { listenerHandlers, startAnnouncing } from "./receiving/announce-listener.ts";
import { regionMetrics } from "./monitoring/link-metrics.ts";
import { parseAddress } from "../../base/host-and-port.ts";
import { listenForRegions } from "./transport/listen-regions.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { requireNotOnHold } from "../../core/storage/recovery-hold.ts";
import type { RegionServiceDeps } from "./known-regions.ts";
import { healthSource } from "./rules/health-source.ts";
import { proposals } from "../proposals/feature.ts";
import type { StatusResponse } from "../../generated/public-contract.ts";
import { StandbyWrites } from "./misdirected-writes.ts";
import { ActiveRegion } from "./active-region.ts";
import { withLevelCheck } from "./region-levels.ts";
import { environments } from "../environments/feature.ts";
import { encryption } from "../encryption/feature.ts";
import { askAboutKeys } from "./key-reports.ts";
import type { OtherRegions } from "../../core/services/extensions.ts";
import type { RegionWire } from "./region-wire.ts";

interface Settings {
  readonly raft: { readonly tickMs: number; readonly electionTicks: number };
  readonly listen: { readonly region?: string | undefined };
  readonly advertise?: { readonly region?: string | undefined } | undefined;
}

interface Node extends NodeParts<Settings> {
  readonly certificates: { readonly peer: PeerCertificates };
}

/**
 * Serves a call on the region port that is not one between linked regions, or returns undefined.
 */
export type PortRoute = (received: LinkCallReceived) => Promise<Uint8Array> | undefined;

export const replication = defineFeature({
  name: "replication",
  dependents: {},
  needs: [encryption, environments, people, proposals, rotation],
  calls: ["applicationKeys"],
  requirements: { ...regionRequirements, ...orphanRequirements },
  tables: replicationTables,
  start(node: Node) {
    const { services, clock, later, onJobError, jobs } = node;
    const regionCaller = new RegionCaller(node.certificates.peer);
    const unchecked = unlessOnHold(regionCaller, services);
    const wire = withLevelCheck(unchecked);
    const service = regionService(node);
    const fetchLatest = createFetchLatest({ service, wire });
    const linkDeps = { service, wire, clock, later, onJobError, fetchLatest };
    const replicationRules = new ReplicationRules({ ...linkDeps, ...linkFacts(() => links), jobs });
    const links: RegionLinks = new RegionLinks({
      ...linkDeps,
      onRound: replicationRules.poll.bind(replicationRules),
    });
    const join = (ticket: Parameters<RegionCaller["ask"]>[0], request: object) =>
      unchecked.ask(ticket, "join", request);
    const { tickMs, electionTicks } = node.configuration.raft;
    const activity = new ActiveRegion(node, wire, tickMs * electionTicks);
    const misdirected = new StandbyWrites(node);
    const routes: PortRoute[] = [];
    const opened: Record<"close", () => Promise<void>>[] = [];
    return {
      handlers: {
        ...regionHandlers({ service, links, wire, join, ...node.providedBy(rotation) }),
        ...ruleHandlers(replicationRules, wire),
        CallRegion: callRegion(wire),
        ...identityHandlers(wire),
        ...listenerHandlers,
      },
      checks: replicationChecks({ list: listRegions({ service, links }), replicationRules }),
      status: () => reportStatus(node, activity, misdirected),
      metrics: regionMetrics({ services, links, replicationRules, clock }),
      hooks: { conditions: [laggingRegions], otherRegions: createOtherRegions(services, wire) },
      activity,
      misdirected,
      servePeer: activity.serve.bind(activity),
      provides: { wire, routes },
      async listen() {
        const served = {
          ...service,
          onContact: links.onContact.bind(links),
          onSuperseded: links.compareSoon.bind(links),
          onHandover: replicationRules.visitSoon.bind(replicationRules),
          onAssessed: replicationRules.noteAssessed.bind(replicationRules),
          dispatcher: node.dispatcher,
        };
        const serve = (received: LinkCallReceived): Promise<Uint8Array> =>
          routes.reduce<ReturnType<PortRoute>>(
            (found, route) => found ?? route(received),
            undefined,
          ) ?? serveLinkCall(served, received);
        opened.push(...(await openRegionPort(node, serve)));
      },
      poll() {
        for (const each of [links, activity, misdirected]) each.poll();
      },
      async close() {
        const [port, ...rest] = opened;
        await port?.close();
        const ended = Promise.all(
          [...rest, links, replicationRules, activity].map((each) => each.close()),
        );
        // Another region may be slow to respond, so calls in flight are aborted.
        regionCaller[Symbol.dispose]();
        await ended;
      },
    };
  },
});

export function createOtherRegions(services: ServiceDeps, wire: RegionWire): OtherRegions {
  const primaries = new RemotePrimaries(wire);
  return {
    isPrimaryIn: (region, name) => primaries.isPrimaryIn(services.group.view, region, name),
    askAboutKeys: askAboutKeys(services, wire),
  };
}

const announceMs = 5_000;

/** Returns the listener, and the job that announces it. Does nothing without `listen.region`. */
async function openRegionPort(
  node: Node,
  answer: (received: LinkCallReceived) => Promise<Uint8Array>,
) {
  const { nodeId, listen, advertise } = node.configuration;
  const address = listen.region === undefined ? undefined : parseAddress(listen.region);
  if (listen.region === undefined || address === undefined) return [];
  const listener = await listenForRegions({
    ...address,
    certificates: node.certificates.peer,
    answer,
    onInternalError: (error) => {
      node.log.error("A request from another region failed with an internal error", { error });
    },
    onLimit: node.metrics.countLimit,
  });
  const announcing = startAnnouncing({
    ...node,
    node: nodeId,
    address: advertise?.region ?? listen.region,
    send: (announcement) => {
      const deadlineMs = node.services.clock.monotonicMs() + announceMs;
      return node.dispatcher.call("AnnounceListener", node.caller({ deadlineMs }), announcement);
    },
  });
  return [listener, announcing];
}

/** Every outgoing call passes here, so none can escape the hold. */
function unlessOnHold(caller: RegionCaller, { group }: ServiceDeps): Pick<RegionCaller, "ask"> {
  return {
    ask: async (region, call, request) => {
      requireNotOnHold(group.view);
      return caller.ask(region, call, request);
    },
  };
}

function regionService({
  configuration,
  certificates,
  services,
  health,
  caller,
}: Node): Omit<RegionServiceDeps, "onContact"> {
  return {
    services,
    health: healthSource(health),
    clusterId: configuration.clusterId,
    caller,
    authority: () => certificates.peer.ca,
  };
}

function reportStatus(
  { services: { group, access, identity } }: Node,
  activity: ActiveRegion,
  misdirected: StandbyWrites,
): Partial<StatusResponse> {
  const lastingRegion = findLastingRegion(access.known, identity.region);
  return {
    ...standbyStatus(group.view),
    ...takeoverStatus(group.view),
    ...(lastingRegion !== undefined && { lastingRegion }),
    ...(misdirected.hasJustMoved() && { hasJustMoved: true }),
    ...(activity.isUnconfirmed() && { unconfirmed: true }),
  };
}

/** The links and the rules need each other, so this looks the links up when it is asked. */
function linkFacts(
  links: () => RegionLinks,
): Pick<ReplicationRulesDeps, "troubleWith" | "strandedIn" | "heardAt"> {
  return {
    troubleWith: (region) => links().errorOf(region),
    strandedIn: (region) => links().strandedIn(region),
    heardAt: (region) => links().stateOf(region).heardAt,
  };
}

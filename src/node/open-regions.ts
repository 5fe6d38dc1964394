// Assembles a node's cross-region components: outgoing replication, the listener on the region
// port, and the handlers of the region management operations.
import { parseAddress, type Configuration } from "./config/config.ts";
import type { PeerCertificates } from "../core/consensus/peers/peer-identity.ts";
import type { ReportedFinding } from "../generated/record-types.ts";
import type { LinkedRegions } from "../core/health/leader-checks.ts";
import type { Log } from "../core/observability/log.ts";
import type { NodeMetrics } from "../core/observability/node-metrics.ts";
import { startAnnouncing, listenerHandlers } from "../features/replication/receiving/announce-listener.ts";
import { serveLinkCall, type LinkCallReceived } from "../features/replication/receiving/serve-link-call.ts";
import { type RegionServiceDeps, knownRegions } from "../features/replication/known-regions.ts";
import { identityHandlers } from "../features/replication/operations/identity-handlers.ts";
import { protectionHandlers } from "../features/replication/operations/protection-handlers.ts";
import { isBlocking } from "../features/replication/protection/findings.ts";
import { RegionProtection } from "../features/replication/protection/region-protection.ts";
import { lagOf, type RegionLag } from "../features/replication/sending/failed-replicas.ts";
import { listRegions, regionHandlers } from "../features/replication/operations/region-handlers.ts";
import type { RegionWire } from "../features/replication/region-wire.ts";
import { callRegion } from "../features/replication/relayed-calls.ts";
import { RegionLinks } from "../features/replication/sending/region-links.ts";
import type { Dispatcher } from "../core/services/dispatch/dispatcher.ts";
import { nodeCaller } from "../core/services/node-caller.ts";
import type { ServiceDeps } from "../core/services/deps.ts";
import type { Handlers } from "../core/services/operation-call.ts";
import { CaRotation } from "./certificates/ca-rotation.ts";
import { serveEnrollment, isEnrollmentCall } from "./certificates/enrollment.ts";
import { listenForRegions } from "../features/replication/transport/listen-regions.ts";
import { RegionCaller } from "../features/replication/transport/region-caller.ts";
import type { BackgroundJob, JobDeps } from "../core/services/background-job.ts";
import { requireNotOnHold } from "../core/storage/recovery-hold.ts";

export interface RegionsDeps extends JobDeps {
  readonly configuration: Configuration;
  readonly certificates: PeerCertificates;
  readonly services: ServiceDeps;
  readonly health: RegionServiceDeps["health"];
  readonly log: Log;
  readonly metrics: Pick<NodeMetrics, "countLimit">;
  /** Set by `holdfast server auto`. Returns undefined for a call that is not its own. */
  readonly serveDiscovery?:
    | ((services: ServiceDeps, received: LinkCallReceived) => Promise<Uint8Array> | undefined)
    | undefined;
}

export interface LinkMetrics extends RegionLag {
  readonly region: string;
  /** Wall-clock time of the region's last request or response, as known to this node. */
  readonly heardAt: number | undefined;
  /** Of the last readiness assessment, without its warnings; absent before the first. */
  readonly findings?: readonly ReportedFinding[] | undefined;
}

export interface NodeRegions extends LinkedRegions {
  readonly handlers: Handlers;
  readonly wire: RegionWire;
  /** Metrics of the links to other regions. Empty unless this node is the leader. */
  figures(): Promise<readonly LinkMetrics[]>;
  /** Opens the region port and starts replication. Does nothing without `listen.region`. */
  open(dispatcher: Dispatcher): Promise<void>;
  /** Called when leadership may have changed and when entries were applied. Cheap. */
  poll(): void;
  close(): Promise<void>;
}

const announceMs = 5_000;

export function nodeRegions(deps: RegionsDeps): NodeRegions {
  const { configuration, certificates, services, log, metrics, clock, later, onFatal } = deps;
  const { nodeId, listen, advertise } = configuration;
  const regionCaller = new RegionCaller(certificates);
  const wire = unlessOnHold(regionCaller, services);
  const service = regionService(deps);
  const linkDeps = { service, wire, clock, later, onFatal };
  const troubleWith = (region: string): string | undefined => links.errorOf(region);
  const protection = new RegionProtection({ ...linkDeps, troubleWith, jobs: deps.jobs });
  const links = new RegionLinks({ ...linkDeps, onRound: protection.poll.bind(protection) });
  const join = (ticket: Parameters<RegionCaller["ask"]>[0], request: object) =>
    wire.ask(ticket, "join", request);
  const caRotation = new CaRotation({ ...deps, caller: service.caller, wire });
  let announcement: BackgroundJob | undefined;
  let closeListener = (): Promise<void> => Promise.resolve();

  return {
    handlers: {
      ...regionHandlers({ service, links, wire, join }),
      ...protectionHandlers(protection),
      CallRegion: callRegion(wire),
      ...caRotation.handlers,
      ...identityHandlers,
      ...listenerHandlers,
    },
    list: listRegions({ service, links }),
    protection,
    wire,
    figures: () => linkMetrics(services, links, protection),
    open: async (dispatcher) => {
      const address = listen.region === undefined ? undefined : parseAddress(listen.region);
      if (listen.region === undefined || address === undefined) return;
      const onContact = links.onContact.bind(links);
      const listener = await listenForRegions({
        ...address,
        certificates,
        answer: (received) =>
          isEnrollmentCall(received)
            ? serveEnrollment(services, received)
            : (deps.serveDiscovery?.(services, received) ??
              serveLinkCall({ ...service, onContact, dispatcher }, received)),
        onInternalError: (error) => {
          log.error("A request from another region failed with an internal error", { error });
        },
        onLimit: metrics.countLimit,
      });
      closeListener = listener.close;
      announcement = startAnnouncing({
        ...deps,
        node: nodeId,
        address: advertise?.region ?? listen.region,
        send: (announcement) => {
          const deadlineMs = services.clock.monotonicMs() + announceMs;
          return dispatcher.call("AnnounceListener", service.caller({ deadlineMs }), announcement);
        },
      });

      links.poll();
    },
    poll: links.poll.bind(links),
    close: async () => {
      await closeListener();
      const jobs = [announcement, links, protection, caRotation];
      const ended = Promise.all(jobs.map(async (job) => job?.close()));
      // Another region may be slow to respond, so calls in flight are aborted.
      regionCaller[Symbol.dispose]();
      await ended;
    },
  };
}

async function linkMetrics(
  services: ServiceDeps,
  links: RegionLinks,
  protection: RegionProtection,
): Promise<readonly LinkMetrics[]> {
  if (services.group.leadership().kind !== "leader") return [];
  const { view } = services.group;
  const metrics = (await knownRegions(view)).map(async ({ region }) => {
    const { heardAt } = links.stateOf(region);
    const findings = protection.lastAssessment(region)?.findings.filter(isBlocking);
    return { region, heardAt, findings, ...(await lagOf(region, view)) };
  });
  return Promise.all(metrics);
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
  configuration: { clusterId, nodeId },
  certificates,
  services,
  health,
}: RegionsDeps): Omit<RegionServiceDeps, "onContact"> {
  return {
    services,
    health,
    clusterId,
    caller: (options) => nodeCaller(services, nodeId, options),
    // A new region's CA replaces a temporary one while the node runs.
    get authority() {
      return certificates.ca;
    },
  };
}

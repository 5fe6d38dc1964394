// How a node begins whose data directory is empty: it founds a region or joins one, as it is told.
// One that is told nothing has lost its data, and must not come back as if it never had any.
import { ConfigurationError } from "../base/configuration-error.ts";
import { randomInt } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Clock } from "../base/clock.ts";
import { RefusedError } from "../contract/errors/errors.ts";
import { joinRegion, type KnownPeers } from "../consensus/membership/join-region.ts";
import { NodeRemovedError } from "../consensus/membership/region-membership.ts";
import type { PeerCertificates } from "../consensus/peers/peer-identity.ts";
import type { Log } from "../observability/log.ts";
import { votersOnly, type Configuration as Members } from "../raft/configuration.ts";
import { holdsData } from "../storage/floor-file.ts";
import type { Configuration } from "./config/config.ts";

export interface Beginning {
  /** Who counts when the data is new. */
  readonly founders: Members;
  /** Where others are, as far as the data does not know better. */
  readonly peers: KnownPeers;
}

export interface StartParts {
  readonly configuration: Configuration;
  readonly certificates: PeerCertificates;
  readonly log: Log;
  readonly clock: Clock;
}

/**
 * Resolves when the node may open its data: at once, or when its region has let it in.
 *
 * Throws `ConfigurationError` when it is told neither to found nor to join, or when its ticket is
 * refused for certain; `NodeRemovedError` when its id is used up.
 */
export async function foundOrJoin(parts: StartParts): Promise<Beginning> {
  const { configuration, log, clock } = parts;
  const { start, dataDir, nodeId, lastSeen } = configuration;
  // Data that was begun and not finished is made anew from this.
  const founders = votersOnly(start?.kind === "found" ? [nodeId] : []);
  if (holdsData(dataDir)) {
    return { founders, peers: lastSeen.map(({ id, peer }) => ({ id, address: peer })) };
  }
  if (start === undefined) {
    throw new ConfigurationError(
      `The data directory ${dataDir} is empty, and the configuration does not say how to start. ` +
        'A node that lost its data is a new node: "holdfast cluster add" with a new id prints what ' +
        'it needs. The first node of a new region says "start": {"kind": "found", "until": "..."}',
    );
  }
  if (start.kind === "found") {
    requireTimely(configuration, start.until, clock.now());
    log.notice("The node founds its region");
    return { founders, peers: [] };
  }
  log.notice("The node asks to be let into its region");
  return { founders, peers: await join(parts, start) };
}

/** A region that is there already must not be founded once more, by a node that lost its data. */
function requireTimely({ dataDir }: Configuration, until: string | undefined, now: number): void {
  if (until !== undefined && now < Date.parse(until)) return;
  const problem = until === undefined ? "does not say until when" : `was to do so by ${until}`;
  throw new ConfigurationError(
    `The data directory ${dataDir} is empty, and the node that founds its region ${problem}. A ` +
      'node that lost its data is a new node: "holdfast cluster add" with a new id prints what it ' +
      'needs. If there is no region yet, say "until" in "start", with a time that is yet to come',
  );
}

async function join(
  { configuration, certificates, log, clock }: StartParts,
  { token, through }: Extract<Configuration["start"], { readonly kind: "join" }>,
): Promise<KnownPeers> {
  const { clusterId, region, nodeId, listen, advertise } = configuration;
  try {
    return await joinRegion({
      identity: { clusterId, region, nodeId },
      certificates,
      token,
      through,
      addresses: advertise ?? listen,
      monotonicMs: () => clock.monotonicMs(),
      deadlineMs: Infinity,
      pause: (ms) => pause(ms),
      draw: () => randomInt(1_000) / 1_000,
      onTrouble: (address, reason) => {
        log.warn("The node is not let in yet", { address, reason });
      },
    });
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    if (error.refusal.code === "node_removed") throw new NodeRemovedError(nodeId);
    throw new ConfigurationError(
      `${nodeId} is not let into ${region}: ${error.message} "holdfast cluster add" makes a ticket`,
      { cause: error },
    );
  }
}

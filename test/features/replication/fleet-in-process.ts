// Regions in one thread, and between them a network that a test writes. Everything that travels is
// bytes, as between real regions.
import assert from "node:assert/strict";
import type { Entropy } from "../../../src/base/entropy.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import {
  decodeLinkResponse,
  decodeLinkRequest,
  encodeLinkResponse,
  encodeLinkRequest,
  type LinkResponse,
  type LinkCall,
  type LinkRequest,
  RegionUnreachable,
} from "../../../src/features/replication/region-wire.ts";
import type { PushRound } from "../../../src/features/replication/sending/push-documents.ts";
import {
  admitRegion,
  serveLinked,
} from "../../../src/features/replication/receiving/link-handlers.ts";
import type { DraftOf, ResponseOf } from "../../../src/contract/operations.ts";
import { holdPlace, holdRecord } from "../../../src/core/storage/new-cluster.ts";
import { stateFrom, type KeptState } from "../../support/kept-state.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";
import { SetClock } from "../../support/set-clock.ts";
import { RegionTime } from "./region-time.ts";
import { requireNotOnHold } from "../../../src/core/storage/recovery-hold.ts";
import { RegionInProcess, foundersOf } from "./region-in-process.ts";
import type { Later } from "../../../src/base/clock.ts";
import type { OutboundResponse } from "../../../src/base/outbound-http.ts";
import type { Outgoing } from "../../../src/features/syncs/requests/send.ts";

/** A call on its way between two regions. */
export interface Travelling {
  readonly from: string;
  readonly to: string;
  /** The cluster that the caller expects. The default is the one that it is linked with. */
  readonly clusterId?: string | undefined;
  readonly call: LinkCall;
  readonly body: Uint8Array;
}

/** Brings a call to its region and the answer back, or not. */
export type Network = (
  sent: Travelling,
  deliver: (body: Uint8Array) => Promise<Uint8Array>,
) => Promise<Uint8Array>;

export class FleetInProcess {
  readonly clock = new SetClock();
  /** The passwords of the leased users in the one database of all regions. */
  readonly databaseUsers = new Map<string, string>();
  readonly #times = new Map<string, RegionTime>();
  readonly #entropies = new Map<string, Entropy>();
  #regions: readonly RegionInProcess[];
  /** As a calm network does. */
  network: Network = (sent, deliver) => deliver(sent.body);
  /** The timers of the syncs, which only a test runs. */
  readonly timers = new Set<{ readonly at: number; readonly callback: () => void }>();
  readonly later: Later = (ms, callback) => {
    const timer = { at: this.clock.now() + ms, callback };
    this.timers.add(timer);
    return () => this.timers.delete(timer);
  };
  sendOutside: (sender: RegionInProcess, request: Outgoing) => Promise<OutboundResponse> = () =>
    Promise.reject(new Error("There is no destination."));
  /** Every text that must be seen by nobody between two regions. */
  readonly canaries = new Set<string>();

  private constructor(names: readonly string[]) {
    this.#regions = names.map((name) => new RegionInProcess(this, name));
  }

  /** Regions that know each other. */
  static async open(...names: readonly string[]): Promise<FleetInProcess> {
    const fleet = new FleetInProcess(names);
    for (const region of fleet.regions) await region.open();
    for (const [place, host] of fleet.regions.entries()) {
      for (const guest of fleet.regions.slice(place + 1)) {
        await fleet.introduce(host, guest);
      }
    }
    return fleet;
  }

  get regions(): readonly RegionInProcess[] {
    return this.#regions;
  }

  timeIn(region: string): RegionTime {
    const time = this.#times.get(region) ?? new RegionTime(this.clock);
    this.#times.set(region, time);
    return time;
  }

  /** A new leader continues the sequence, so that it repeats none of its cluster's IDs. */
  entropyOf(cluster: string): Entropy {
    const entropy = this.#entropies.get(cluster) ?? numberedEntropy(cluster);
    this.#entropies.set(cluster, entropy);
    return entropy;
  }

  /** Another node leads the region: with its state, and nothing that the one before remembered. */
  lead({ name, life, group }: RegionInProcess, state = group.view): Promise<RegionInProcess> {
    return this.#replace(new RegionInProcess(this, name, life, state));
  }

  /**
   * Brings a region back from what was kept of it, and resumes it. It is a new cluster, which no
   * other region knows until they are introduced again.
   */
  async restore(region: RegionInProcess, kept: KeptState): Promise<RegionInProcess> {
    const restored = await this.restoreOnHold(region, kept);
    await restored.call("ResumeCluster", {});
    return restored;
  }

  restoreOnHold(region: RegionInProcess, kept: KeptState): Promise<RegionInProcess> {
    return this.#replace(this.#restored(region, kept));
  }

  /** The region has lost its disks, and starts again as a cluster that knows nothing. */
  rebuild({ name, life }: RegionInProcess): Promise<RegionInProcess> {
    return this.#replace(new RegionInProcess(this, name, life + 1));
  }

  /** A cluster from a backup of the region, which itself goes on running. */
  async restoreBeside(region: RegionInProcess, kept: KeptState): Promise<RegionInProcess> {
    const scratch = this.#restored(region, kept);
    await scratch.open();
    return scratch;
  }

  #restored({ name, life, service, parts }: RegionInProcess, kept: KeptState): RegionInProcess {
    const at = parts.clock.now();
    const state = stateFrom(kept, foundersOf(name), at);
    const step = { kind: "restored", clusterId: service.clusterId, at } as const;
    const record = holdRecord({ ...step, backupAt: kept.keptAt });
    state.absorb([{ row: "record", place: holdPlace, record }]);
    return new RegionInProcess(this, name, life + 1, state);
  }

  /** A region that no other knows yet. */
  async add(name: string): Promise<RegionInProcess> {
    this.#regions = [...this.#regions, new RegionInProcess(this, name)];
    return this.#replace(this.region(name));
  }

  async introduce(host: RegionInProcess, guest: RegionInProcess): Promise<void> {
    const { ticket } = await host.call("InviteRegion", {});
    await guest.call("JoinRegion", { ticket });
  }

  async #replace(region: RegionInProcess): Promise<RegionInProcess> {
    await region.open();
    this.#regions = this.#regions.map((each) => (each.name === region.name ? region : each));
    return region;
  }

  region(name: string): RegionInProcess {
    const found = this.regions.find((region) => region.name === name);
    assert.ok(found !== undefined, `there is a region ${name}`);
    return found;
  }

  /** Repeats the call as the command line does, while another region hands over its identities. */
  async failOver(name: string, request: DraftOf<"FailOver">): Promise<ResponseOf<"FailOver">> {
    for (let calls = 1; ; calls += 1) {
      const response = await this.region(name).call("FailOver", request);
      if (response.complete === true || calls === 5) return response;
      for (const other of this.regions) {
        if (other.name !== request.from && other.known(name)) await orRefused(other.push(name));
      }
    }
  }

  /** Lets every region tell every other one until nobody has anything to tell. */
  async settle(among = this.regions): Promise<void> {
    const ways = among.flatMap((from) =>
      among
        .filter((to) => to !== from && Boolean(from.known(to.name)?.clusterId))
        .map((to) => [from, to.name] as const),
    );
    for (let round = 0; round < 200; round += 1) {
      const told: PushRound[] = [];
      for (const [from, to] of ways) await from.applyRules(to);
      for (const [from, to] of ways) told.push(await from.push(to));
      this.clock.advance(10);
      if (told.every(({ answered, hasMore }) => answered === 0 && !hasMore)) return;
    }
    assert.fail("the regions still have something to tell after 200 rounds");
  }

  async ask<Call extends LinkCall>(
    from: string,
    to: string,
    {
      call,
      request,
      clusterId,
    }: Pick<Travelling, "clusterId"> & { readonly call: Call; readonly request: LinkRequest<Call> },
  ): Promise<LinkResponse<Call>> {
    const ends = this.regions.filter(({ name }) => name === from || name === to);
    for (const { group } of ends) requireNotOnHold(group.view);
    const body = encodeLinkRequest(call, request);
    this.#checkSecrecy(body);
    const answer = await this.network({ from, to, call, body }, (bytes) =>
      this.deliver({ from, to, clusterId, call, body: bytes }),
    );
    this.#checkSecrecy(answer);
    return decodeLinkResponse(call, answer);
  }

  async deliver({ from, to, clusterId, call, body }: Travelling): Promise<Uint8Array> {
    const region = this.region(to);
    const { service } = region;
    if (call === "join") {
      return encodeLinkResponse(call, await admitRegion(service, decodeLinkRequest(call, body)));
    }
    const caller = region.known(from);
    // As their certificates say it.
    const isKnown =
      caller?.clusterId === this.region(from).service.clusterId &&
      (clusterId ?? this.region(from).known(to)?.clusterId) === service.clusterId;
    if (!isKnown) throw new RegionUnreachable(`${to} and ${from} do not know each other`);
    return encodeLinkResponse(
      call,
      await serveLinked(service, call, decodeLinkRequest(call, body), caller),
    );
  }

  #checkSecrecy(bytes: Uint8Array): void {
    for (const canary of this.canaries) {
      const isSeen = Buffer.from(bytes).includes(canary);
      assert.ok(!isSeen, `the value ${canary} travels in the clear`);
    }
  }
}

/** Whether a call was refused or not answered: both may happen to anybody. */
export async function orRefused<Answer>(call: Promise<Answer>): Promise<Answer | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof RefusedError || error instanceof RegionUnreachable) return undefined;
    throw error;
  }
}

export function versionToken(number: number): string {
  return `00000000-0000-4000-8000-${String(number).padStart(12, "0")}`;
}

// A primary, its standby and a destination in one process, with a clock that only the test moves.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { loadSealedBox } from "../../../src/core/crypto/sealed-box.ts";
import { signedHeaders } from "../../../src/core/aws/sign.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { plainTag } from "../../../src/contract/sensitive.ts";
import { stateFrom, type KeptState } from "../../support/kept-state.ts";
import { changesFor } from "../replication/play-environments.ts";
import { openWithStandby } from "../replication/orphan-steps.ts";
import { from, type ProtectedFleet } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { AwsStandIn } from "./stand-ins/aws.ts";
import { GitHubStandIn } from "./stand-ins/github.ts";
import type { Request, Response, StandIn } from "./stand-ins/stand-in.ts";
import { VercelStandIn } from "./stand-ins/vercel.ts";
import { refuseCall } from "../../../src/contract/errors/errors.ts";

export const web = { prefix: "shop/prod/", name: "web" };
export const standIns = {
  github: (now: () => number) => new GitHubStandIn(now),
  vercel: (now: () => number) => new VercelStandIn(now),
  aws: () => new AwsStandIn(),
};

type Values = Readonly<Record<string, string | undefined>>;
/** Takes a request to the destination, whose `respond` is `arrive`. */
type Network = (
  sender: RegionInProcess,
  request: Request,
  arrive: () => Response,
) => Promise<Response>;

export class SyncWorld<Destination extends StandIn = StandIn> {
  readonly regions: ProtectedFleet;
  readonly standIn: Destination;
  /** No socket is opened to it. */
  readonly url = "https://127.0.0.1";
  readonly requests: (Request & { readonly sender: RegionInProcess })[] = [];
  network: Network = async (_sender, _request, arrive) => arrive();

  private constructor(regions: ProtectedFleet, standIn: Destination) {
    this.regions = regions;
    this.standIn = standIn;
    regions.fleet.sendOutside = async (sender, { method, url, headers, body = "" }) => {
      const request = { method, url, headers, body };
      this.requests.push({ ...request, sender });
      const response = await this.network(sender, request, () => standIn.respond(request));
      const { status, json } = response;
      const text = json === undefined ? "" : JSON.stringify(json);
      return { status, headers: { ...response.headers }, body: text };
    };
  }

  static async open<Destination extends StandIn>(
    create: (now: () => number) => Destination,
    values: Values,
  ): Promise<SyncWorld<Destination>> {
    await loadLibraries();
    const regions = await openWithStandby({ "shop/prod/.environment": "{}", ...values });
    const world = new SyncWorld(
      regions,
      create(() => regions.fleet.clock.now()),
    );
    const [destination = ""] = world.standIn.destination.split(":");
    await regions.america.call("AllowSyncDestination", { destination, url: world.url });
    return world;
  }

  now(): number {
    return this.regions.fleet.clock.now();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.regions.fleet.later(ms, resolve));
  }

  /** Lets the time pass, and runs each timer when it is due. */
  async pass(ms = 2_000): Promise<void> {
    const { clock, timers } = this.regions.fleet;
    for (const end = this.now() + ms; ;) {
      for (let turn = 0; turn < 2; turn += 1) await nextTurn();
      const [next] = [...timers].sort((one, other) => one.at - other.at);
      const isDue = next !== undefined && next.at <= end;
      clock.advance(Math.max(0, (isDue ? next.at : end) - this.now()));
      if (!isDue) return;
      timers.delete(next);
      next.callback();
    }
  }

  /** Lets the time pass until the call ends, because a plan may wait for the rate limits. */
  async outwait<Result>(call: Promise<Result>): Promise<Result> {
    const state = { hasEnded: false };
    const end = () => (state.hasEnded = true);
    void call.then(end, end);
    await this.pass(0);
    while (!state.hasEnded) await this.pass(100);
    return call;
  }

  create(more: DraftOf<"CreateSync"> = {}) {
    const { destination, credential } = this.standIn;
    return this.regions.america.call("CreateSync", {
      ...web,
      destination,
      credential,
      url: this.url,
      ...more,
    });
  }

  /** Writes one batch. The value undefined deletes a secret. */
  async save(values: Values, region = this.regions.america): Promise<void> {
    this.regions.fleet.clock.advance(10);
    const changes = changesFor(region, values);
    await region.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
  }

  async describe(region = this.regions.america) {
    const { syncs = [] } = await region.call("ListSyncs", {});
    return syncs[0] ?? assert.fail("There is no sync.");
  }

  copies(): Record<string, string> {
    return Object.fromEntries(this.standIn.values());
  }

  cut(): void {
    this.regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));
  }

  heal(): void {
    this.regions.fleet.network = (sent, deliver) => deliver(sent.body);
  }

  async failOver(): Promise<void> {
    this.cut();
    await this.regions.europe.call("FailOver", { from });
  }

  /** The node still believes that it leads, but no quorum confirms that. */
  depose({ group }: RegionInProcess): void {
    const lost = () => Promise.reject(refuseCall("no_leader", {}));
    Object.assign(group, { readBarrier: lost, propose: lost });
  }

  async changeLeader(region = this.regions.america): Promise<void> {
    this.depose(region);
    await this.regions.fleet.lead(region);
  }

  /** The node starts from an earlier copy of its disk, so no recovery pauses its syncs. */
  async revertDisk(disk: KeptState): Promise<void> {
    const { america, fleet } = this.regions;
    this.depose(america);
    const state = stateFrom(disk, america.group.view.configuration(), disk.keptAt, []);
    await fleet.lead(america, state);
  }

  /** Marks a variable as a setting. */
  async mark(secretId: string, region = this.regions.america): Promise<void> {
    await region.call("TagResource", { secretId, tags: [{ key: plainTag, value: "true" }] });
  }
}

/** A module that loads during a play would take real time, and so make the play unrepeatable. */
async function loadLibraries(): Promise<void> {
  await loadSealedBox();
  const request = { method: "GET", url: new URL("https://127.0.0.1/"), headers: {}, body: "" };
  const credentials = { accessKeyId: "a", secretAccessKey: "b" };
  await signedHeaders(request, credentials, { service: "s", region: "r" });
}

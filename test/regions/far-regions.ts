// Two or three regions of real processes, and between them a network as between continents.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { giveAmpleLimits } from "../../cluster/local/ample-limits.ts";
import { bootstrapCluster } from "../../cluster/local/bootstrap-cluster.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { readNodeConfig, writeNodeConfig } from "../../cluster/local/node-config.ts";
import { nodePlaces } from "../../cluster/local/places.ts";
import { giveRegionListeners } from "../../cluster/local/region-listeners.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { fairWeather, LinkProxy, type Weather } from "../nemesis/link-proxy.ts";
import { clientOfRegion } from "../system/region-recorder.ts";
import { hangMs } from "../support/waiting.ts";

export const [home, other] = ["us-east-1", "eu-west-1"] as const;
const third = "ap-south-1";

/** 80 ms there and back; of a thousand pieces one breaks its connection. */
const ocean: Weather = { ...fairWeather, delayMs: 40, resetChance: 0.001 };

export class FarRegions implements AsyncDisposable {
  readonly fleet: LocalFleet;
  /** All regions but the home. */
  readonly replicas: readonly string[];
  readonly #folder: string;
  readonly #proxies: readonly LinkProxy[];
  readonly #clients: Readonly<Record<string, HoldfastClient>>;

  private constructor(parts: {
    readonly fleet: LocalFleet;
    readonly folder: string;
    readonly proxies: readonly LinkProxy[];
    readonly clients: Readonly<Record<string, HoldfastClient>>;
  }) {
    this.fleet = parts.fleet;
    this.replicas = Object.keys(parts.clients).filter((region) => region !== home);
    this.#folder = parts.folder;
    this.#proxies = parts.proxies;
    this.#clients = parts.clients;
  }

  /** Resolves when all answer and know each other. */
  static async open({
    count,
    nodesPerRegion,
  }: {
    readonly count: number;
    readonly nodesPerRegion: number;
  }): Promise<FarRegions> {
    if (count !== 2 && count !== 3) throw new Error("Expected two or three regions");
    const regions = [home, other, third].slice(0, count);
    const folder = mkdtempSync(join(tmpdir(), "holdfast-far-"));
    giveAmpleLimits(folder);
    const founded = await bootstrapCluster(folder, { regions, nodesPerRegion });
    await giveRegionListeners(folder, founded);
    const proxies: LinkProxy[] = [];
    for (const { name, nodes } of founded.regions) {
      for (const { id } of nodes) {
        const path = nodePlaces(folder, name, id).config;
        const configuration = readNodeConfig(path);
        const port = Number(configuration.listen.region?.split(":").at(-1));
        const proxy = await LinkProxy.listen(port, Math.random);
        proxy.weather = ocean;
        proxies.push(proxy);
        const advertise = { ...configuration.listen, region: `127.0.0.1:${proxy.port}` };
        writeNodeConfig(path, { ...configuration, advertise });
      }
    }
    const fleet = await LocalFleet.launch({ home: folder });
    await fleet.waitReady({ withinMs: hangMs });
    await fleet.introduce(120_000);
    const clients: Record<string, HoldfastClient> = {};
    for (const region of regions) clients[region] = await clientOfRegion(fleet, region);
    return new FarRegions({ fleet, folder, proxies, clients });
  }

  client(region: string): HoldfastClient {
    const client = this.#clients[region];
    if (client === undefined) throw new Error(`There is no region ${region}`);
    return client;
  }

  /** Nothing passes between the regions, and what was sent waits. */
  cut(): void {
    for (const proxy of this.#proxies) {
      proxy.weather = { ...ocean, cut: new Set(["there", "back"]) };
    }
  }

  heal(): void {
    for (const proxy of this.#proxies) {
      proxy.weather = ocean;
      proxy.reset();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of Object.values(this.#clients)) client[Symbol.dispose]();
    await this.fleet[Symbol.asyncDispose]();
    for (const proxy of this.#proxies) await proxy[Symbol.asyncDispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

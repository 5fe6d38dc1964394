// The disasters of a run, and an operator who follows docs/multi-region.md and believes what the
// product prints.
import assert from "node:assert/strict";
import type { HoldfastClient, ReplyFrom, RequestTo } from "../../../src/client/client.ts";
import { logIndex } from "../../../src/base/ids.ts";
import type { NodeReport } from "../../../src/contract/health/finding.ts";
import { RegionUnreachable } from "../../../src/replication/region-wire.ts";
import type { KeptState } from "../../support/kept-state.ts";
import { orRefused, type FleetInProcess, type Network } from "../fleet-in-process.ts";
import { from, to } from "../protected-fleet.ts";
import { clientOf, orCode } from "./clients.ts";
import { deliverEvents, webhookName } from "./events.ts";
import type { Disaster, Phase } from "./script.ts";

/** What the product said about the losses of one disaster. */
export interface Listing {
  /** Only if the lost region's disks are gone: otherwise its own lists must be exact. */
  readonly failover: ReplyFrom<"FailOver"> | undefined;
  readonly orphans: readonly ReplyFrom<"GetOrphan">[];
  readonly replacedIdentities: readonly string[];
  /** Those of the failback that the operator accepted with `--keep-new`. */
  readonly problems: readonly string[];
}

const working: Network = (sent, deliver) => deliver(sent.body);
const broken: Network = () => Promise.reject(new RegionUnreachable("the link is down"));
/** A command line repeats an incomplete move until `--wait` is over. */
const maxAttempts = 6;

export class Operator {
  /** `cut`: the primary region still serves, and `down`: it does not. `back`: as a replica. */
  state: "healthy" | "cut" | "down" | "back" = "healthy";
  readonly #fleet: FleetInProcess;
  readonly #log: (line: string) => void;
  readonly #webhook: { readonly name: string; readonly url: string };
  /** The configuration files, which outlive their clusters. */
  readonly #settings = new Map<string, Partial<NodeReport>>();
  readonly #knownOrphans = new Set<string>();
  #problems: readonly string[] = [];
  #backup: KeptState | undefined;
  #failover: ReplyFrom<"FailOver"> | undefined;

  constructor(fleet: FleetInProcess, url: string, log: (line: string) => void) {
    this.#webhook = { name: webhookName, url };
    this.#fleet = fleet;
    this.#log = log;
  }

  /** The region that the applications' DNS name points at. */
  get serving(): string {
    return this.state === "healthy" || this.state === "cut" ? from : to;
  }

  get #america(): HoldfastClient {
    return clientOf(this.#fleet.region(from));
  }

  get #europe(): HoldfastClient {
    return clientOf(this.#fleet.region(to));
  }

  async setUp(): Promise<void> {
    await this.#america.shareIdentities({ region: to });
    await this.#europe.followIdentities({ region: from });
    await this.replicate();
    await this.#america.protectRegion({ to, prefix: "app/" });
    await this.#europe.setStandIn({ region: from, enabled: true });
    for (const client of [this.#america, this.#europe]) await client.createWebhook(this.#webhook);
    await this.replicate();
  }

  configure(region: string, settings = this.#settings.get(region) ?? {}): void {
    this.#settings.set(region, settings);
    this.#fleet.region(region).machine.report = settings;
  }

  backUp(): void {
    this.#backup = this.#fleet.region(from).keep();
  }

  async changeLeader(region = this.serving): Promise<void> {
    await this.#fleet.lead(this.#fleet.region(region));
    this.configure(region);
  }

  link(): Promise<void> {
    return this.#fleet.introduce(this.#fleet.region(to), this.#fleet.region(from));
  }

  /** Lets the regions catch up, if the link works, and those that run deliver their events. */
  async replicate(): Promise<void> {
    const isLinked = this.state === "healthy" || this.state === "back";
    const serving = this.#fleet.region(this.serving);
    if (isLinked) await this.#fleet.settle();
    else await this.applyRules();
    for (const region of isLinked ? this.#fleet.regions : [serving]) await deliverEvents(region);
  }

  async applyRules(): Promise<void> {
    const { serving } = this;
    await orRefused(this.#fleet.region(serving).applyRules(serving === from ? to : from));
  }

  /** The failback returns what the product has listed. */
  async carryOut(phase: Phase, disaster: Disaster): Promise<Listing | undefined> {
    if (phase === "failback") return this.#failBack(disaster);
    if (phase === "failover") await this.#failOver(disaster);
    else if (phase === "return") await this.#bringBack(disaster);
    else if (phase === "backup") this.backUp();
    else {
      await this.replicate();
      [this.state, this.#fleet.network] = ["cut", broken];
    }
    return undefined;
  }

  async #failOver(disaster: Disaster): Promise<void> {
    const { lastContact, recovery, repeats, isRebuiltFirst } = disaster;
    if (lastContact !== "none") await this.#lastRound(lastContact);
    this.#failover = await this.#europe.failOver({ from, dryRun: true });
    if (recovery === "rebuild" && isRebuiltFirst) await this.#bringBack(disaster);
    else this.state = "down";
    const { complete } = await this.#europe.failOver({ from });
    const { heardAt = 0, announced } = this.#failover;
    const contact = new Date(heardAt).toISOString();
    this.#log(
      `${to}$ region failover: last contact ${contact}, not received [${announced.join()}]`,
    );
    assert.equal(complete, true, "the failover is incomplete");
    if (repeats) await this.#command(to, "region failover", this.#europe.failOver({ from }));
    await this.#europe.setStandIn({ region: from, enabled: true });
  }

  /** The primary region fails before its first batch arrives, or before the response does. */
  async #lastRound(lastContact: "offer" | "batch"): Promise<void> {
    this.#fleet.network = async (sent, deliver) => {
      if (sent.call !== "deliver") return deliver(sent.body);
      this.#fleet.network = broken;
      if (lastContact === "batch") await deliver(sent.body);
      return broken(sent, deliver);
    };
    await orRefused(this.#fleet.region(from).applyRules(to));
    await orRefused(this.#fleet.region(from).push(to));
    this.#fleet.network = broken;
  }

  async #bringBack({ recovery, sharesAgain }: Disaster): Promise<void> {
    if (this.state === "back") return;
    [this.state, this.#fleet.network] = ["back", working];
    if (recovery === "restart") await this.changeLeader(from);
    else {
      await (recovery === "rebuild" ? this.#rebuild() : this.#restore());
      this.configure(from);
      await this.link();
      if (sharesAgain) {
        const shared = this.#america.shareIdentities({ region: to });
        await this.#command(from, `region identities share ${to}`, shared);
        const followed = this.#europe.followIdentities({ region: from });
        await this.#command(to, `region identities follow ${from}`, followed);
      }
    }
    await this.replicate();
    await this.#compare();
  }

  async #rebuild(): Promise<void> {
    await this.#fleet.rebuild(this.#fleet.region(from));
    await this.#america.createWebhook(this.#webhook);
  }

  async #restore(): Promise<void> {
    const backup = this.#backup ?? assert.fail("there is no backup");
    const { group, life } = await this.#fleet.restore(this.#fleet.region(from), backup);
    // A real restore continues the log far ahead of the backup's.
    group.view.absorb([], logIndex(life * 1_000_000_000));
  }

  /** A leader does this when it first reaches a cluster. */
  async #compare(): Promise<void> {
    await this.#europe.compareRegion({ region: from });
    await this.#america.compareRegion({ region: to });
    await this.replicate();
  }

  async #failBack(disaster: Disaster): Promise<Listing> {
    const { recovery, isHasty, repeats, sharesAgain } = disaster;
    this.#problems = [];
    await this.replicate();
    if (!(isHasty && (await this.#tryFailBack()))) {
      if (recovery === "rebuild") {
        // A region that has shared its own identities asks for --force.
        const followed = this.#america.followIdentities({ region: to, force: sharesAgain });
        await this.#command(from, `region identities follow ${to}`, followed);
        await this.replicate();
        await this.#compare();
      }
      const isBack = (await this.#tryFailBack()) || (await this.#failBackWithKeysEnabled());
      assert.ok(isBack, "the failback does not complete");
    }
    this.state = "healthy";
    await this.replicate();
    if (repeats) {
      await this.#command(to, "region failback", this.#europe.failBack({}));
      await this.#command(from, "region failback", this.#america.failBack({}));
    }
    const { replacedIdentities } = await this.#america.listRegions({});
    this.#log(`${from}$ region identities show: replaced [${replacedIdentities.join()}]`);
    const failover = recovery === "restart" ? undefined : this.#failover;
    const orphans = await this.#newOrphans();
    return { failover, orphans, replacedIdentities, problems: this.#problems };
  }

  /** Whether the command exits with 0, if need be with `--keep-new`. */
  async #tryFailBack(): Promise<boolean> {
    const problems = await this.#runFailBack({ takeNew: true });
    if (problems?.some((problem) => problem.includes("--keep-new")) !== true) {
      return problems?.length === 0;
    }
    this.#problems = problems;
    return (await this.#runFailBack({ keepNew: true }))?.length === 0;
  }

  /** Returns the problems of a failback that is complete. */
  async #runFailBack(request: RequestTo<"FailBack">): Promise<readonly string[] | undefined> {
    for (let attempt = 1; ; attempt += 1) {
      const response = await orCode(this.#europe.failBack(request));
      if (typeof response === "string" || response.complete === true || attempt === maxAttempts) {
        this.#log(`${to}$ region failback: ${JSON.stringify(response)}`);
        return typeof response !== "string" && response.complete ? response.problems : undefined;
      }
      await this.replicate();
    }
  }

  /** The remedy for replicas that `region status` reports as failed under a disabled key. */
  async #failBackWithKeysEnabled(): Promise<boolean> {
    const { regions } = await this.#europe.listRegions({});
    this.#log(`${to}$ region status: ${regions[0]?.trouble ?? "no error"}`);
    return this.#withKeysEnabled(async () => {
      await this.#compare();
      return this.#tryFailBack();
    });
  }

  async #withKeysEnabled<Result>(work: () => Promise<Result>): Promise<Result> {
    const disabled: (readonly [HoldfastClient, { keyId: string }])[] = [];
    for (const client of [this.#europe, this.#america]) {
      for (const { keyId = "", keyState } of (await client.listKeys({})).keys) {
        if (keyState === "Disabled") disabled.push([client, { keyId }]);
      }
    }
    for (const [client, key] of disabled) await client.enableKey(key);
    const result = await work();
    for (const [client, key] of disabled) await client.disableKey(key);
    return result;
  }

  async #newOrphans(): Promise<Listing["orphans"]> {
    const client = this.#america;
    const listed = (await client.listOrphans({})).orphans;
    const orphans = listed.filter(({ id = "" }) => !this.#knownOrphans.has(id));
    if (orphans.length === 0) return [];
    const read = await this.#withKeysEnabled(() =>
      Promise.all(orphans.map(({ id = "" }) => client.getOrphan({ id }))),
    );
    for (const { id = "" } of orphans) this.#knownOrphans.add(id);
    const shown = read.map(({ name, secretString = "settings" }) => `${name} ${secretString}`);
    this.#log(`${from}$ region orphans list: ${shown.join(", ")}`);
    return read;
  }

  /** A command that the product may reject. */
  async #command(region: string, text: string, call: Promise<unknown>): Promise<void> {
    const response = await orCode(call);
    this.#log(`${region}$ ${text}: ${typeof response === "string" ? response : "ok"}`);
  }
}

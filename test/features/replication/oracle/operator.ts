// The disasters of a run, and an operator who follows docs/operate/failover.md and believes
// what the product prints.
import assert from "node:assert/strict";
import type { HoldfastClient, ReplyFrom, RequestTo } from "../../../../src/client/client.ts";
import { logIndex } from "../../../../src/base/ids.ts";
import type { NodeReport } from "../../../../src/contract/health/finding.ts";
import { RegionUnreachable } from "../../../../src/features/replication/region-wire.ts";
import type { KeptState } from "../../../support/kept-state.ts";
import { orRefused, type FleetInProcess, type Network } from "../fleet-in-process.ts";
import { from, to } from "../protected-fleet.ts";
import { clientOf, orCode } from "./clients.ts";
import { deliverEvents, webhookName } from "./events.ts";
import { underNewKeys } from "../../../node/new-keys/under-new-keys.ts";
import { checkFailback, doctorsFindings } from "./reports.ts";
import type { RotatedAccount } from "./rotation-steps.ts";
import { allRegions } from "./twists.ts";
import type { Disaster, Phase } from "./script.ts";

/** What the product said about the losses of one disaster. */
export interface Listing {
  /** Only if the lost region's disks are gone: otherwise its own lists must be exact. */
  readonly failover: ReplyFrom<"FailOver"> | undefined;
  readonly orphans: readonly ReplyFrom<"GetOrphan">[];
  /** The names of the secrets that have orphans in any region, also from earlier disasters. */
  readonly orphaned: readonly string[];
  readonly replacedIdentities: readonly string[];
  /** Those of the failback that the operator accepted with `--keep-new`. */
  readonly problems: readonly string[];
}

const nextRule = { to: allRegions[2], prefix: "app/" };
const broken: Network = () => Promise.reject(new RegionUnreachable("the link is down"));
/** A command line repeats an incomplete move until `--wait` is over. */
const maxAttempts = 8;

export class Operator {
  /**
   * `lagging`: only the standby is cut off. `cut`: the primary region is, and still serves. `down`:
   * it does not. `back`: as a replica.
   */
  state: "healthy" | "lagging" | "cut" | "down" | "back" = "healthy";
  readonly #fleet: FleetInProcess;
  readonly #log: (line: string) => void;
  readonly #webhook: { readonly name: string; readonly url: string };
  readonly #account: RotatedAccount;
  /** The configuration files, which outlive their clusters. */
  readonly #settings = new Map<string, Partial<NodeReport>>();
  readonly #knownOrphans = new Set<string>();
  /** The region that has taken over, or would. */
  #heir: string = to;
  /** The regions that no other reaches. */
  #away: readonly string[] = [];
  #problems: readonly string[] = [];
  #isFollowingRestored = false;
  #backup: KeptState | undefined;
  #failover: ReplyFrom<"FailOver"> | undefined;

  constructor(
    fleet: FleetInProcess,
    { url, account }: { url: string; account: RotatedAccount },
    log: (line: string) => void,
  ) {
    this.#webhook = { name: webhookName, url };
    [this.#fleet, this.#account, this.#log] = [fleet, account, log];
  }

  /** The region that the applications' DNS name points at. */
  get serving(): string {
    return this.state === "down" || this.state === "back" ? this.#heir : from;
  }

  /** Where the command line sends a change of identities. */
  get identityHome(): string {
    return this.#isFollowingRestored ? from : this.serving;
  }

  get #america(): HoldfastClient {
    return this.#client(from);
  }

  get #survivor(): HoldfastClient {
    return this.#client(this.#heir);
  }

  get #standbys(): readonly string[] {
    return this.#fleet.regions.map(({ name }) => name).filter((name) => name !== from);
  }

  #client(region: string): HoldfastClient {
    return clientOf(this.#fleet.region(region));
  }

  #cutOff(...away: readonly string[]): void {
    this.#away = away;
    this.#fleet.network = (sent, deliver) =>
      away.includes(sent.from) || away.includes(sent.to)
        ? broken(sent, deliver)
        : deliver(sent.body);
  }

  async setUp(): Promise<void> {
    for (const region of this.#standbys) {
      await this.#america.shareIdentities({ region });
      await this.#client(region).followIdentities({ region: from });
    }
    await this.replicate();
    for (const region of this.#standbys) {
      await this.#america.protectRegion({ to: region, prefix: "app/" });
      await this.#client(region).setStandIn({ region: from, enabled: true });
    }
    await this.#america.createWebhook(this.#webhook);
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

  async link(): Promise<void> {
    for (const name of this.#standbys) {
      await this.#fleet.introduce(this.#fleet.region(name), this.#fleet.region(from));
    }
  }

  /** Lets the regions that reach each other catch up, and those that run deliver their events. */
  async replicate(): Promise<void> {
    const linked = this.#fleet.regions.filter(({ name }) => !this.#away.includes(name));
    await this.applyRules();
    await this.#fleet.settle(linked);
    for (const region of this.state === "cut" ? [this.#fleet.region(from)] : linked) {
      await deliverEvents(region);
    }
  }

  async applyRules(): Promise<void> {
    const serving = this.#fleet.region(this.serving);
    for (const { name } of this.#fleet.regions) await orRefused(serving.applyRules(name));
  }

  /** The failback returns what the product has listed. */
  async carryOut(phase: Phase, disaster: Disaster): Promise<Listing | undefined> {
    if (phase === "failback") return this.#failBack(disaster);
    if (phase === "failover") await this.#failOver(disaster);
    else if (phase === "second failover") await this.#failOverAgain();
    else if (phase === "return") await this.#bringBack(disaster);
    else if (phase === "backup") this.backUp();
    else {
      await this.replicate();
      this.state = phase === "lag" ? "lagging" : "cut";
      this.#cutOff(...this.#away, phase === "lag" ? to : from);
    }
    return undefined;
  }

  async #failOver(disaster: Disaster): Promise<void> {
    const { lastContact, recovery, repeats, isRebuiltFirst, twist } = disaster;
    if (lastContact !== "none") await this.#lastRound(lastContact);
    this.#cutOff(from);
    this.#failover = await this.#survivor.failOver({ from, dryRun: true });
    if (recovery === "rebuild" && isRebuiltFirst && twist !== "chain") {
      await this.#bringBack(disaster);
    } else this.state = "down";
    await this.#takeOver(from);
    if (repeats) await this.#command(to, "region failover", this.#survivor.failOver({ from }));
    if (twist.endsWith("theft")) {
      await this.#survivor.forgetRegion({ region: from, stolen: twist === "theft" });
    }
    await this.#survivor.setStandIn({ region: from, enabled: true });
    // As `doctor` advises, for the secrets that are created meanwhile.
    if (twist === "chain") await this.#survivor.protectRegion(nextRule);
  }

  async #takeOver(lost: string): Promise<void> {
    let response = await this.#fleet.failOver(this.#heir, { from: lost });
    if (response.problems?.length) {
      this.#log(`${this.#heir}$ region failover: ${response.problems.join(" ")}`);
      response = await this.#withKeysEnabled(() =>
        this.#fleet.failOver(this.#heir, { from: lost }),
      );
    }
    const { heardAt = 0, announced, consulted, problems, complete } = response;
    const contact = `last contact ${new Date(heardAt).toISOString()}`;
    this.#log(
      `${this.#heir}$ region failover: ${contact}, not received [${announced?.join()}], ${JSON.stringify(consulted)}`,
    );
    assert.deepEqual([complete, problems], [true, []], "the failover is incomplete");
  }

  async #failOverAgain(): Promise<void> {
    await this.#account.work(this.#fleet.region(to));
    await this.replicate();
    this.#cutOff(from, to);
    this.#heir = nextRule.to;
    await this.#takeOver(to);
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
  }

  async #bringBack({ recovery, sharesAgain, twist }: Disaster): Promise<void> {
    if (this.state === "back") return;
    // A third region learns of a theft before the region returns.
    await this.replicate();
    this.state = "back";
    this.#cutOff();
    if (recovery === "restart") await this.changeLeader(from);
    else {
      await (recovery === "rebuild" ? this.#rebuild() : this.#restore(twist));
      this.configure(from);
      await this.link();
      if (twist === "theft") await this.#america.followIdentities({ region: to });
      if (sharesAgain || twist === "old theft") {
        const shared = this.#america.shareIdentities({ region: this.#heir });
        await this.#command(from, `region identities share ${this.#heir}`, shared);
        const followed = this.#survivor.followIdentities({ region: from });
        await this.#command(this.#heir, `region identities follow ${from}`, followed);
        this.#isFollowingRestored = twist === "old theft";
      }
    }
    await this.replicate();
    await this.#compare();
  }

  async #rebuild(): Promise<void> {
    await this.#fleet.rebuild(this.#fleet.region(from));
  }

  async #restore(twist: Disaster["twist"]): Promise<void> {
    const lost = this.#fleet.region(from);
    const backup = this.#backup ?? assert.fail("there is no backup");
    const { group, life } = await (twist.endsWith("theft")
      ? underNewKeys(this.#fleet, lost, backup)
      : this.#fleet.restore(lost, backup));
    // A real restore continues the log far ahead of the backup's.
    group.view.absorb([], logIndex(life * 1_000_000_000));
  }

  /** A leader does this when it first reaches a cluster. */
  async #compare(): Promise<void> {
    for (const region of this.#standbys) {
      await this.#client(region).compareRegion({ region: from });
      await this.#america.compareRegion({ region });
    }
    await this.replicate();
  }

  async #failBack(disaster: Disaster): Promise<Listing> {
    const { recovery, isHasty, repeats, sharesAgain } = disaster;
    const heir = this.#heir;
    this.#problems = [];
    await this.replicate();
    if (!(isHasty && (await this.#tryFailBack()))) {
      if (recovery === "rebuild") {
        // A region that has shared its own identities asks for --force.
        const followed = this.#america.followIdentities({ region: heir, force: sharesAgain });
        await this.#command(from, `region identities follow ${heir}`, followed);
        await this.replicate();
        await this.#compare();
      }
      const isBack = (await this.#tryFailBack()) || (await this.#failBackWithKeysEnabled());
      assert.ok(isBack, "the failback does not complete");
    }
    await checkFailback(this.#fleet);
    [this.state, this.#heir, this.#isFollowingRestored] = ["healthy", to, false];
    await this.replicate();
    const { regions } = await this.#america.listRegions({});
    if (regions.some(({ failed = 0 }) => failed > 0)) {
      await this.#withKeysEnabled(() => this.#compare());
    }
    if (heir !== to) await this.#survivor.unprotectRegion(nextRule);
    // After two failovers, `doctor` asks for it in the region between them.
    if (repeats || heir !== to) {
      await this.#command(to, "region failback", this.#survivor.failBack({}));
    }
    if (repeats) await this.#command(from, "region failback", this.#america.failBack({}));
    return {
      ...(await this.#listed()),
      failover: recovery === "restart" ? undefined : this.#failover,
    };
  }

  /** The operator looks at a list only if `doctor` has a finding about it. */
  async #listed(): Promise<Omit<Listing, "failover">> {
    const findings = await doctorsFindings(this.#fleet.region(from));
    const { replacedIdentities: replaced, undoneChanges } = await this.#america.listRegions({});
    const isUndone = findings.includes("follow-ups") && undoneChanges.length > 0;
    this.#log(
      `${from}$ region identities show: replaced [${replaced.join()}], undone [${undoneChanges.join()}]`,
    );
    await this.#america.dismissFollowUp({ id: "undone" });
    const orphans = findings.includes("orphans") ? await this.#newOrphans() : [];
    const lists = await Promise.all(
      this.#fleet.regions.map((each) => clientOf(each).listOrphans({})),
    );
    const orphaned = lists.flatMap((list) => list.orphans.map(({ name = "" }) => name));
    return {
      orphans,
      orphaned,
      replacedIdentities: isUndone ? replaced : [],
      problems: this.#problems,
    };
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
      const response = await orCode(this.#survivor.failBack(request));
      if (typeof response === "string" || response.complete === true || attempt === maxAttempts) {
        this.#log(`${this.#heir}$ region failback: ${JSON.stringify(response)}`);
        return typeof response !== "string" && response.complete ? response.problems : undefined;
      }
      await this.#account.work(this.#fleet.region(this.#heir));
      await this.replicate();
    }
  }

  /** The remedy for replicas that `region status` reports as failed under a disabled key. */
  async #failBackWithKeysEnabled(): Promise<boolean> {
    const { regions } = await this.#survivor.listRegions({});
    this.#log(`${this.#heir}$ region status: ${regions[0]?.trouble ?? "no error"}`);
    return this.#withKeysEnabled(async () => {
      await this.#compare();
      return this.#tryFailBack();
    });
  }

  async #withKeysEnabled<Result>(work: () => Promise<Result>): Promise<Result> {
    const disabled: (readonly [HoldfastClient, { keyId: string }])[] = [];
    const linked = this.#fleet.regions.filter(({ name }) => !this.#away.includes(name));
    const { identityHome } = await this.#survivor.listRegions({});
    const managers = linked.filter(({ name }) => name === identityHome);
    for (const client of managers.map((each) => clientOf(each))) {
      for (const { keyId = "", keyState } of (await client.listKeys({})).keys) {
        if (keyState === "Disabled") disabled.push([client, { keyId }]);
      }
    }
    for (const [client, key] of disabled) await client.enableKey(key);
    if (disabled.length > 0) await this.#fleet.settle(linked);
    const result = await work();
    for (const [client, key] of disabled) await client.disableKey(key);
    if (disabled.length > 0) await this.#fleet.settle(linked);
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

// A random play of a region and its standbys. Clients create, change and delete secrets under both
// regions' names, between and during moves, partitions and restarts.
import assert from "node:assert/strict";
import { arnSuffix } from "../../../src/base/arn.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { isReplica } from "../../../src/core/secrets/placement.ts";
import { decidingRegion } from "../../../src/core/services/regions/identity-home.ts";
import { identityHome } from "../../../src/features/replication/identity-source.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { Chance } from "../../simulation/chance.ts";
import { FleetInProcess, orRefused, versionToken } from "./fleet-in-process.ts";
import { allow, outcomeOf } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

const steps = 60;
const names = Array.from({ length: 10 }, (_, at) => `shop/V${at}`);

type Act = (region: RegionInProcess, other: RegionInProcess) => unknown;
type Written = Readonly<Record<"name" | "suffix" | "versionId", string>>;
export type Moved = Partial<{
  complete: boolean | undefined;
  problems: readonly string[] | undefined;
}>;

export class StandbyPlay {
  readonly #fleet: FleetInProcess;
  readonly #chance: Chance;
  readonly #rulesChance: Chance;
  readonly #origin: string;
  readonly #client: Principal;
  readonly #trace: string[] = [];
  /** Each version's value is its ID. */
  readonly #acknowledged: Written[] = [];
  readonly #deleted = new Set<string>();
  #isolated: string | undefined;
  #loss: number;
  #count = 0;

  private constructor(fleet: FleetInProcess, seed: number, client: Principal) {
    this.#fleet = fleet;
    this.#chance = new Chance(seed);
    this.#rulesChance = this.#chance.split("rules");
    this.#origin = fleet.regions[0]?.name ?? "";
    this.#client = client;
    this.#loss = this.#chance.strength(0.15);
    fleet.network = async (sent, deliver) => {
      if (sent.from === this.#isolated || sent.to === this.#isolated) {
        throw new RegionUnreachable("the network is split");
      }
      const response = await deliver(sent.body);
      if (this.#chance.happens(this.#loss)) throw new RegionUnreachable("the response was lost");
      return response;
    };
  }

  static async #open(seed: number, regions: readonly string[]): Promise<StandbyPlay> {
    const fleet = await FleetInProcess.open(...regions);
    const [origin] = fleet.regions;
    assert.ok(origin !== undefined);
    const node = { parts: origin.parts, clock: fleet.clock };
    const { principal } = await addUser(node, "client", { statements: [allow("*")] });
    await addStandbys(fleet);
    return new StandbyPlay(fleet, seed, principal);
  }

  /** Plays these steps instead of random ones, and then checks the same. */
  static async script(regions: readonly string[], act: (fleet: FleetInProcess) => Promise<void>) {
    const play = await StandbyPlay.#open(1, regions);
    const { network } = play.#fleet;
    await act(play.#fleet);
    play.#fleet.network = network;
    await play.#end();
  }

  /** Resolves with the simulated milliseconds. */
  static async run(seed: number, regions: readonly string[]): Promise<number> {
    const play = await StandbyPlay.#open(seed, regions);
    try {
      for (let step = 0; step < steps; step += 1) {
        await play.#step([...play.#work, ...play.#events]);
      }
      await play.#end();
      return play.#fleet.clock.monotonicMs();
    } catch (error) {
      throw new Error(`seed ${seed} fails after these steps:\n${play.#trace.join("\n")}`, {
        cause: error,
      });
    }
  }

  readonly #work: readonly (readonly [number, Act])[] = [
    [12, (region) => this.#write(region)],
    [4, (region) => this.#batch(region)],
    [5, (region) => this.#delete(region)],
    [10, (region, other) => this.#push(region, other)],
  ];

  readonly #events: readonly (readonly [number, Act])[] = [
    [3, (region, other) => this.#switchOver(region, other)],
    [2, (region) => this.#failOver(region)],
    [3, (region) => this.#failBack(region)],
    [1, (region) => this.#fleet.lead(region)],
    [
      2,
      ({ name }) => {
        this.#isolated = this.#isolated === undefined ? name : undefined;
        this.#trace.push(`isolated: ${this.#isolated}`);
      },
    ],
  ];

  async #step(acts: readonly (readonly [number, Act])[]): Promise<void> {
    const { regions, clock } = this.#fleet;
    const region = this.#chance.pick(regions);
    const act = this.#chance.pick(acts.flatMap(([weight, each]) => Array<Act>(weight).fill(each)));
    clock.advance(1 + this.#chance.below(5_000));
    await act(region, this.#chance.pick(regions.filter((each) => each !== region)));
  }

  #caller({ name }: RegionInProcess): Principal {
    const isForOrigin = name !== this.#origin && this.#chance.happens(0.5);
    return isForOrigin ? { ...this.#client, signedFor: this.#origin } : this.#client;
  }

  async #write(region: RegionInProcess): Promise<void> {
    const name = this.#chance.pick(names);
    const versionId = versionToken((this.#count += 1));
    const value = { clientRequestToken: versionId, secretString: versionId };
    const isNew = live(region, name) === undefined;
    const writing = isNew
      ? region.call("CreateSecret", { name, ...value }, this.#caller(region))
      : region.call("PutSecretValue", { secretId: name, ...value }, this.#caller(region));
    const outcome = await outcomeOf(writing);
    if (outcome === "ok") this.#note(region, name, versionId);
    // A deletion that a failover has lost is repeated with a recovery window.
    if (outcome === "secret_name_scheduled") {
      await orRefused(region.call("RestoreSecret", { secretId: name }));
    } else if (isNew && (outcome === "ok") !== isActive(region)) {
      assert.fail(
        `${region.name} responds to a create of ${name}: ${outcome}${this.#states(name)}`,
      );
    }
  }

  async #batch(region: RegionInProcess): Promise<void> {
    const token = versionToken((this.#count += 1));
    const chosen = new Set([this.#chance.pick(names), this.#chance.pick(names)]);
    const changes = [...chosen].map((name) => ({
      name,
      action: live(region, name) ? ("update" as const) : ("create" as const),
      versions: [{ secretString: token }],
    }));
    const request = { clientRequestToken: token, changes };
    if (!(await orRefused(region.call("ChangeSecrets", request, this.#caller(region))))) return;
    for (const name of chosen) this.#note(region, name, token);
  }

  #note(region: RegionInProcess, name: string, versionId: string): void {
    const secret = live(region, name);
    assert.ok(secret !== undefined);
    const suffix = arnSuffix(secret.arn);
    this.#acknowledged.push({ name, suffix, versionId });
    this.#trace.push(`${region.name} writes ${name}-${suffix} ${versionId.slice(-3)}`);
  }

  async #delete(region: RegionInProcess): Promise<void> {
    const secret = live(region, this.#chance.pick(names));
    if (secret === undefined) return;
    const request = { secretId: secret.name, forceDeleteWithoutRecovery: true };
    if (!(await orRefused(region.call("DeleteSecret", request, this.#caller(region))))) return;
    this.#deleted.add(arnSuffix(secret.arn));
    this.#trace.push(`${region.name} deletes ${secret.name}`);
  }

  async #push(region: RegionInProcess, { name }: RegionInProcess): Promise<void> {
    if (this.#rulesChance.happens(0.5)) await orRefused(region.applyRules(name));
    await orRefused(region.push(name));
  }

  /** Repeats the call as the command does, while clients work. True if it would exit with 0. */
  async #command(title: string, send: () => Promise<Moved>): Promise<boolean> {
    for (let calls = 0; calls < 8; calls += 1) {
      const response = await orRefused(send());
      this.#trace.push(`${title}: ${JSON.stringify(response)}`);
      if (response?.complete !== false) return response !== undefined && !response.problems?.length;
      await this.#step(this.#work);
      for (const [from, to] of this.#pairs()) await this.#push(from, to);
    }
    return false;
  }

  async #switchOver(region: RegionInProcess, { name: to }: RegionInProcess): Promise<void> {
    if (!isActive(region)) return;
    const send = () => region.call("SwitchOver", { to });
    const isDone = await this.#command(`${region.name} switches over to ${to}`, send);
    if (isDone) this.#checkMoved(region);
  }

  async #failOver(region: RegionInProcess): Promise<void> {
    if (isActive(region)) return;
    const send = region.call.bind(region, "FailOver", { from: activeFor(region) });
    await this.#command(`${region.name} fails over`, send as () => Promise<Moved>);
  }

  async #failBack(region: RegionInProcess): Promise<void> {
    const wasActive = isActive(region);
    const send = () => region.call("FailBack", {});
    const isDone = await this.#command(`${region.name} fails back`, send);
    if (!isDone || !wasActive || isActive(region)) return;
    this.#checkMoved(region);
  }

  #checkMoved(region: RegionInProcess): void {
    for (const name of primariesIn(region)) {
      assert.fail(`${name} is left behind${this.#states(name)}`);
    }
  }

  #states(name: string): string {
    const states = this.#fleet.regions.map(({ group }) => group.view.secret(name)?.placement);
    return states.map((each) => `\n${JSON.stringify(each)}`).join("");
  }

  #pairs(): readonly (readonly [RegionInProcess, RegionInProcess])[] {
    const { regions } = this.#fleet;
    return regions.flatMap((one) =>
      regions.filter((other) => other !== one).map((other) => [one, other] as const),
    );
  }

  /** No operator helps: a leader sweeps, compares and retries failed replicas automatically. */
  async #end(): Promise<void> {
    [this.#isolated, this.#loss] = [undefined, 0];
    for (let round = 0; round < 3; round += 1) {
      this.#fleet.clock.advance(60_000);
      await this.#fleet.settle();
      for (const [from, to] of this.#pairs()) await from.call("CompareRegion", { region: to.name });
    }
    await this.#fleet.settle();
    assert.equal(this.#fleet.regions.filter(isActive).length, 1, "one region is active");
    for (const name of names) await this.#checkReplicas(name);
    for (const written of this.#acknowledged) {
      const isKept = this.#deleted.has(written.suffix) || (await this.#isKept(written));
      assert.ok(isKept, `version ${written.versionId} of ${written.name} is lost`);
    }
  }

  async #checkReplicas(name: string): Promise<void> {
    const { regions } = this.#fleet;
    if (regions.every((region) => live(region, name) === undefined)) return;
    const primaries = regions.filter((region) => primariesIn(region).includes(name));
    assert.equal(primaries.length, 1, `${name} has one primary${this.#states(name)}`);
    const expected = await primaries[0]?.value(name);
    for (const region of regions) {
      const application = { ...this.#client, signedFor: this.#origin };
      const read = await orRefused(region.call("GetSecretValue", { secretId: name }, application));
      assert.equal(read?.secretString, expected, `${name} in ${region.name}${this.#states(name)}`);
    }
  }

  async #isKept({ name, versionId }: Written): Promise<boolean> {
    for (const region of this.#fleet.regions) {
      if (live(region, name)?.versions.has(versionId) === true) return true;
      if ((await region.orphanWith(name, versionId)) !== undefined) return true;
    }
    return false;
  }
}

/** Makes every other region a standby of the first. */
export async function addStandbys(fleet: FleetInProcess): Promise<void> {
  const [origin, ...standbys] = fleet.regions;
  assert.ok(origin !== undefined);
  for (const standby of standbys) {
    await origin.call("ProtectRegion", { to: standby.name, standby: true });
    await standby.call("FollowIdentities", { region: origin.name });
    await fleet.settle();
    await standby.call("SetStandIn", { region: origin.name, enabled: true });
  }
  await fleet.settle();
}

function live({ group }: RegionInProcess, name: string) {
  const secret = group.view.secret(name);
  return secret?.deletion === undefined ? secret : undefined;
}

function primariesIn(region: RegionInProcess): readonly string[] {
  return names.filter((name) => {
    const secret = live(region, name);
    return secret !== undefined && !isReplica(secret);
  });
}

function activeFor({ group }: RegionInProcess): string {
  const home = identityHome(group.view);
  assert.ok(home !== undefined);
  return decidingRegion(home);
}

function isActive(region: RegionInProcess): boolean {
  return activeFor(region) === region.name;
}

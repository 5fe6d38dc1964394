// Attacks a destination's safety from a seed. Variables change and people edit the destination,
// while requests fail, are throttled, time out after taking effect, or arrive late. Leaders change,
// the primary is cut off, regions fail over and back, backups are restored, and a node starts from
// an earlier disk. Variables refer to one that is left out, a tool removes the sync's tag, and the
// environment is deleted or retired, and then created again.
//
// Every value ends with a serial number, so the oracle can tell which of two is older. It leaves
// out only the races that no client of these APIs can see. src/features/syncs/DESIGN.md names them.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import { identityHome } from "../../../src/features/replication/identity-source.ts";
import {
  planRetirement,
  retire,
  type Send,
} from "../../../src/features/retirement/shared/retire.ts";
import { Chance } from "../../fuzz/chance.ts";
import type { KeptState } from "../../support/kept-state.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { AwsStandIn } from "./stand-ins/aws.ts";
import type { Request, Response, StandIn } from "./stand-ins/stand-in.ts";
import { VercelStandIn } from "./stand-ins/vercel.ts";
import { standIns, SyncWorld, web } from "./sync-world.ts";

const names = ["A", "B", "C", "D", "E"];
const timeoutMs = 10_000;
/** A request takes effect within this time, or never. */
const latestMs = 15_000;
const hourMs = 3_600_000;

/** The last change of a name at the destination. `epoch` is absent if a person made it. */
interface Change {
  readonly at: number;
  readonly epoch?: number | undefined;
  /** The value that a sync has deleted. */
  readonly deleted?: string | undefined;
}

/** What a request's sender knew when it sent it. */
interface Sending {
  readonly epoch: number;
  /** When the sync had last listed the destination's variables. */
  readonly checkedAt: number;
}

const selection = { except: ["HIDDEN"] };
const toHidden = "{{holdfast:./HIDDEN}}";
const variables = {
  "shop/prod/.environment": '{"include":["shared/"]}',
  "shop/prod/HIDDEN": "hidden-3",
  "shop/prod/PORT": "value-4",
  "shop/prod/URL": "pg://{{holdfast:./HOST}}",
};

const serialOf = (value: string | undefined): number => Number(/\d+$/.exec(value ?? "")?.[0]);
const epochOf = ({ group }: RegionInProcess): number => identityHome(group.view)?.epoch ?? 0;

class Play {
  readonly world: SyncWorld;
  readonly chance: Chance;
  readonly trace: string[] = [];
  readonly faults: string[] = [];
  isCalm = true;
  stage: "home" | "cut off" | "away" = "home";
  #serial = 10;
  #backup: KeptState | undefined;
  #disk: KeptState | undefined;
  /** By name: the serial number at the last deletion of the variable. */
  readonly #deletions = new Map<string, number>();
  /** From this time on, no request of the deleted environment's sync may be sent. */
  #endedAt = Infinity;
  #listedAt = 0;
  /** By name: when a person created it. */
  readonly #foreign = new Map<string, number>();
  readonly #changes = new Map<string, Change>();
  /** By epoch: when its first request was sent. */
  readonly #firstContacts = new Map<number, number>();
  #latestEpoch = 0;
  /** An operator has accepted a plan at this time, and with it the loss of earlier values. */
  #acceptedAt = 0;
  readonly #drills = new Set<RegionInProcess>();

  constructor(world: SyncWorld, chance: Chance) {
    this.world = world;
    this.chance = chance;
    world.network = async (sender, request, arrive) => {
      const epoch = epochOf(sender);
      const sending = { epoch, checkedAt: this.#listedAt };
      if (isListing(request)) this.#listedAt = world.now();
      // A deposed leader knows nothing of the deletion, and can only read.
      const hasEnded = sender === this.active && world.now() > this.#endedAt;
      if (hasEnded) this.faults.push("The sync outlived its environment.");
      if (this.#drills.has(sender)) this.faults.push("A drill sent a request.");
      if (!this.#firstContacts.has(epoch)) this.#firstContacts.set(epoch, world.now());
      return this.#carry(() => this.#watch(arrive, sending));
    };
  }

  get active(): RegionInProcess {
    return this.stage === "home" ? this.world.regions.america : this.world.regions.europe;
  }

  get #isOneValue(): boolean {
    return this.world.standIn.destination.startsWith("aws");
  }

  async #carry(arrive: () => Response): Promise<Response> {
    const { world, chance } = this;
    if (this.isCalm) return arrive();
    await world.sleep(chance.pick([5, 50, 400]));
    const fate = chance.below(40);
    if (fate === 0) return { status: 429, headers: { "retry-after": "30" } };
    if (fate === 1) return { status: 503 };
    if (fate === 2) return (arrive(), { status: 502 });
    if (fate === 3) await world.sleep(chance.below(timeoutMs - 400));
    if (fate > 5 || fate === 3) return arrive();
    void world.sleep(fate === 4 ? 0 : chance.below(latestMs - 400)).then(arrive);
    await world.sleep(timeoutMs);
    throw new Error("timed out");
  }

  /** Judges what one request changes. */
  #watch(arrive: () => Response, sending: Sending): Response {
    const { epoch } = sending;
    const { world } = this;
    const before = world.standIn.values();
    const response = arrive();
    const after = world.standIn.values();
    for (const name of this.#listClaimed()) {
      // The sync may have seen this name as free just before a person took it.
      if (world.now() - (this.#foreign.get(name) ?? 0) < 20_000) this.#foreign.delete(name);
    }
    for (const name of new Set([...before.keys(), ...after.keys()])) {
      const [was, is] = [before.get(name), after.get(name)];
      if (was === is) continue;
      this.note(`epoch ${epoch} changes ${name} from ${was} to ${is}`);
      const fault = this.#judge(name, { was, is }, sending);
      if (fault !== undefined) this.faults.push(`${name} ${fault}.`);
      this.#changes.set(name, { at: world.now(), epoch, deleted: is ? undefined : was });
      this.#latestEpoch = Math.max(this.#latestEpoch, epoch);
    }
    return response;
  }

  #judge(
    name: string,
    { was, is }: Record<"was" | "is", string | undefined>,
    { epoch, checkedAt }: Sending,
  ): string | undefined {
    const last = this.#changes.get(name);
    if (this.#foreign.has(name)) return "is foreign, and was changed";
    if (epoch < this.#latestEpoch) return "was changed by a deposed region";
    if (is?.includes("hidden")) return "got the value that is left out";
    if (last === undefined || last.at <= this.#acceptedAt) return undefined;
    if (last.epoch === undefined) {
      const wasSeen = is === undefined && last.at < checkedAt;
      return wasSeen ? "was deleted, although a person had written it" : undefined;
    }
    if (last.epoch !== epoch && last.at >= this.#firstContact(epoch)) return undefined;
    if (is === undefined) {
      const isNewer = serialOf(was) > (this.#deletions.get(name) ?? 0);
      return isNewer ? "was deleted, although it is newer than its deletion" : undefined;
    }
    const isOlder = serialOf(is) < serialOf(was) || serialOf(is) <= serialOf(last.deleted);
    return isOlder ? "got an older value" : undefined;
  }

  #firstContact(epoch: number): number {
    return this.#firstContacts.get(epoch) ?? 0;
  }

  #listClaimed(state = ""): string[] {
    const { standIn } = this.world;
    if (standIn instanceof VercelStandIn) {
      const own = standIn.rows().filter(({ comment }) => comment);
      return state === "" ? own.map(({ key }) => key) : [];
    }
    const ledger = standIn.ledger() ?? "";
    return Array.from(ledger.matchAll(new RegExp(` (\\w+):\\w+:${state}`, "g")), (m) => m[1] ?? "");
  }

  note(text: string): void {
    this.trace.push(`${((this.world.now() % 1e7) / 1_000).toFixed(1)} ${text}`);
  }

  async #read(region: RegionInProcess): Promise<Record<string, string>> {
    const text = String(await region.value(web.prefix));
    const { HIDDEN: _leftOut, ...selected } = JSON.parse(text) as Record<string, string>;
    return selected;
  }

  async change(region: RegionInProcess): Promise<void> {
    const name = this.chance.pick([...names, "HOST", "PORT"]);
    const mayEnd = names.includes(name) && name in (await this.#read(region));
    const written = mayEnd && this.chance.once(16) ? toHidden : `value-${(this.#serial += 1)}`;
    const value = mayEnd && this.chance.once(4) ? undefined : written;
    if (value === undefined) this.#deletions.set(name, this.#serial);
    // A person moves the variable to the destination.
    if (value === undefined && this.chance.once(2)) this.editDestination(name);
    this.note(`${region.name} sets ${name} to ${value}`);
    await this.world.save({ [(name === "HOST" ? "shared/" : web.prefix) + name]: value }, region);
  }

  editDestination(name = this.chance.pick([...names, "THEIRS"])): void {
    const { world, chance } = this;
    const last = this.#changes.get(name);
    // GitHub's dates have whole seconds, and a write does not return its own.
    const isJustWritten = world.now() - (last?.at ?? 0) < 2_000;
    if (isJustWritten || this.#listClaimed("pending").includes(name)) return;
    const exists = world.standIn.values().has(name);
    const value = exists && chance.once(2) ? undefined : `edit-${(this.#serial += 1)}x`;
    const isClaimed = this.#isOneValue ? name !== "THEIRS" : this.#listClaimed().includes(name);
    if (value === undefined) this.#foreign.delete(name);
    else if (!exists && !isClaimed) this.#foreign.set(name, world.now());
    this.note(`a person sets ${name} to ${value}`);
    world.standIn.edit(name, value);
    this.#changes.set(name, { at: world.now() });
  }

  /** An operator reads the plan, and accepts it. */
  async resume(): Promise<void> {
    const wasCalm = this.isCalm;
    this.isCalm = true;
    using _ = { [Symbol.dispose]: () => void (this.isCalm = wasCalm) };
    // The operator does not accept that the value which is left out would arrive.
    for (const [name, value] of Object.entries(await this.#read(this.active))) {
      if (!value.includes("hidden")) continue;
      await this.world.save({ [web.prefix + name]: `value-${(this.#serial += 1)}` }, this.active);
    }
    const request = { ...web, adopt: true };
    const { plan } = await this.world.outwait(
      this.active.call("ResumeSync", { ...request, dryRun: true }),
    );
    if (plan?.problem === undefined) {
      await this.world.outwait(this.active.call("ResumeSync", { ...request, planId: plan?.id }));
      this.note(`resumed, adopting ${String(plan?.adopted)}`);
      for (const name of plan?.adopted ?? []) this.#foreign.delete(name);
      // A request of before may still be on its way.
      this.#acceptedAt = this.world.now() + latestMs;
    }
  }

  async move(): Promise<void> {
    const { world } = this;
    this.note(`leaving the stage ${this.stage}`);
    this.#disk = undefined;
    if (this.stage === "home") await world.failOver();
    else world.heal();
    if (this.stage !== "home") await world.regions.settle();
    if (this.stage === "away") assert.equal((await world.regions.failBack()).complete, true);
    this.stage = ({ home: "cut off", "cut off": "away", away: "home" } as const)[this.stage];
  }

  async restore(): Promise<void> {
    const { regions } = this.world;
    const backup = this.#backup;
    this.#backup = this.stage === "home" ? regions.america.keep() : undefined;
    if (backup === undefined || this.stage !== "home") return;
    if (this.chance.once(2)) {
      const copy = await regions.fleet.restoreBeside(regions.america, backup);
      this.#drills.add(copy);
      await copy.call("ResumeCluster", {});
      return;
    }
    this.note("restoring the primary");
    this.#disk = undefined;
    this.world.depose(regions.america);
    await regions.fleet.restore(regions.america, backup);
    await regions.relink();
    await regions.compare();
  }

  async revertDisk(): Promise<void> {
    const disk = this.#disk;
    this.#disk = this.stage === "home" ? this.world.regions.america.keep() : undefined;
    if (disk === undefined || this.chance.once(4)) return;
    this.note("the primary starts from an earlier disk");
    this.#disk = this.#backup = undefined;
    await this.world.revertDisk(disk);
  }

  /** Ends the environment, gives its name to another, and syncs that after a while. */
  async replaceEnvironment(): Promise<void> {
    const { world, chance, active } = this;
    if (this.stage !== "home") return;
    this.#disk = this.#backup = undefined;
    const own = Object.keys(await this.#read(active)).filter((name) => name !== "HOST");
    const all = [...new Set([...Object.keys(variables), ...own.map((it) => web.prefix + it)])];
    const retires = chance.once(2);
    this.note(retires ? "retiring the application" : "deleting the environment");
    if (retires) {
      // Time passes between the steps, in which a sync could act.
      const send: Send = async (operation, request) => {
        await world.pass(chance.pick([0, 2_000]));
        const token = operation === "ChangeSecrets" && { clientRequestToken: randomUUID() };
        const empty = { linkedRegions: [], dependents: [], environments: [] };
        return { ...empty, ...(await active.call(operation, { ...request, ...token })) };
      };
      for (const purge of [false, true]) {
        await retire(send, await planRetirement(send, { folder: "shop/", purge }));
        await world.regions.settle();
      }
    } else await world.save(Object.fromEntries(all.map((name) => [name, undefined])));
    this.#endedAt = world.now();
    await define(world, `value-${(this.#serial += 1)}`);
    await world.pass(60_000);
    this.#endedAt = Infinity;
    this.isCalm = true;
    await world.pass(60_000);
    for (const name of world.standIn.values().keys()) world.standIn.edit(name, undefined);
    this.#foreign.clear();
    this.#changes.clear();
    await world.outwait(world.create({ selection, adopt: true })).catch((error: unknown) => {
      this.faults.push(`The new sync was refused: ${String(error)}`);
    });
    await world.regions.settle();
    this.isCalm = false;
  }

  /** A region that says "current" may lack only what others did after its last comparison. */
  async checkState(): Promise<void> {
    for (const region of this.world.regions.fleet.regions) {
      const { syncs = [] } = await region.call("ListSyncs", {});
      const { state, comparedDate = 0 } = syncs[0] ?? {};
      if (state !== "current") continue;
      const [wanted, copies] = [await this.#read(region), this.world.copies()];
      for (const name of new Set([...Object.keys(wanted), ...Object.keys(copies)])) {
        const { at = 0, epoch } = this.#changes.get(name) ?? {};
        const isOthers = epoch !== epochOf(region) && at >= comparedDate;
        if (wanted[name] === copies[name] || isOthers) continue;
        if (epoch === undefined && !(name in wanted)) continue;
        this.faults.push(`${region.name} says "current", but ${name} is ${copies[name]}.`);
      }
      const { standIn } = this.world;
      if (!(standIn instanceof VercelStandIn)) continue;
      for (const { key, type } of standIn.rows().filter(({ comment }) => comment)) {
        const isRight = type === (key === "PORT" ? "encrypted" : "sensitive");
        if (!isRight) this.faults.push(`${key} is ${type}.`);
      }
    }
  }

  async step(): Promise<void> {
    const { world, chance } = this;
    const steps = [
      ...Array.from({ length: 6 }, () => () => this.change(this.active)),
      () => this.change(this.stage === "cut off" ? world.regions.america : this.active),
      ...[0, 1].map(() => async () => {
        this.editDestination();
      }),
      ...[0, 1].map(() => async () => this.stage !== "cut off" && world.regions.settle()),
      () => (this.note("the leader changes"), world.changeLeader(this.active)),
      () => this.move(),
      () => this.restore(),
      ...[0, 1, 2].map(() => () => this.revertDisk()),
      async () => chance.once(4) && this.replaceEnvironment(),
      async () => {
        if (world.standIn instanceof AwsStandIn) world.standIn.removeTags();
      },
      async () =>
        /failing|paused/.test(`${(await world.describe(this.active)).state}`) && this.resume(),
    ];
    await chance.pick<() => Promise<unknown>>(steps)().catch(ignoreRefusal);
    await this.checkState();
    await world.pass(chance.pick([0, 300, 1_000, 3_000, 12_000, 45_000]));
    await this.checkState();
  }

  /** Returns whether the sync became current without an operator. */
  async finish(): Promise<boolean> {
    const { world } = this;
    this.isCalm = true;
    if (this.stage === "cut off") await this.move();
    await world.pass(hourMs + 600_000);
    const { state, cause } = await world.describe(this.active);
    if (state !== "current") {
      assert.match(`${state}: ${cause}`, /^(?:failing|paused): .*holdfast sync/);
      for (const name of this.#isOneValue ? [...names, "THEIRS"] : []) {
        world.standIn.edit(name, undefined);
        this.#foreign.delete(name);
        this.#changes.set(name, { at: world.now() });
      }
      await this.resume();
      await world.pass(120_000);
    }
    const end = await world.describe(this.active);
    assert.equal(end.state, "current", end.cause);
    const wanted = await this.#read(this.active);
    assert.deepEqual(world.copies(), { ...world.copies(), ...wanted });
    await this.checkState();
    return state === "current";
  }
}

async function define(world: SyncWorld, value: string): Promise<void> {
  await world.save({ ...variables, "shop/prod/A": value });
  await world.mark("shop/prod/PORT");
  const share = { holder: `readers/${web.prefix}`, level: "read", prefix: "shared/" } as const;
  await world.regions.america.call("PutGrant", share);
}

function isListing({ method, url, body }: Request): boolean {
  return (
    (method === "GET" && /\/(?:secrets|env)$/.test(url.pathname)) || body.includes('"AWSCURRENT"}')
  );
}

/** A region rejects a write for a secret that has moved, and a plan while it is throttled. */
function ignoreRefusal(error: unknown): void {
  if (!(error instanceof RefusedError)) throw error;
}

/** Returns whether the sync ended current without an operator. */
export async function playSync(seed: number): Promise<boolean> {
  const kinds = Object.values<(now: () => number) => StandIn>(standIns);
  const world = await SyncWorld.open(kinds[seed % kinds.length] ?? assert.fail(), {
    "shared/HOST": "value-1",
  });
  await define(world, "value-2");
  const play = new Play(world, new Chance(seed, 0));
  try {
    await world.create({ selection });
    await world.regions.settle();
    play.isCalm = false;
    for (let step = 0; step < 40 && play.faults.length === 0; step += 1) await play.step();
    const isUnaided = play.faults.length === 0 && (await play.finish());
    assert.deepEqual(play.faults, []);
    return isUnaided;
  } catch (cause) {
    const trace = play.trace.slice(-30).join("\n");
    throw new Error(`Seed ${seed}, ${world.standIn.destination}\n${trace}`, { cause });
  }
}

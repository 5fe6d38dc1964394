// A random play of environments in a region and its standbys. Unlike in standby-play.ts, moves do
// not overlap, so the play knows exactly which edits a failover has lost.
import assert from "node:assert/strict";
import { currentLabel } from "../../../src/core/secrets/secret.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { Chance } from "../../simulation/chance.ts";
import { FleetInProcess, orRefused, versionToken } from "./fleet-in-process.ts";
import {
  changesFor,
  defined,
  editsOf,
  firstValues,
  names,
  prefixes,
  resolvedIn,
  storedIn,
  textOf,
  type Values,
} from "./play-environments.ts";
import { watcherOf } from "./play-watcher.ts";
import { outcomeOf } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";
import { addStandbys, type Moved } from "./standby-play.ts";

const moves = 2;

export class EnvironmentPlay {
  /** How often each case has occurred in the plays of this process. */
  static readonly counts: Record<string, number> = {};
  readonly #fleet: FleetInProcess;
  readonly #chance: Chance;
  readonly #origin: RegionInProcess;
  readonly #trace: string[] = [];
  readonly #violated = new Set<string>();
  readonly #watchers = ["shop/prod/", "shared/"].map((folder) => ({
    folder,
    pass: watcherOf(folder),
    served: new Set<string>(),
  }));
  /** The active region's writes since the last move, oldest first. */
  #writes: { name: string; token: string; isCreation: boolean }[] = [];
  /** What the active region must have. */
  #values: Values = {};
  #isSplit = false;
  #loss = 0;
  #count = 0;

  private constructor(fleet: FleetInProcess, seed: number) {
    this.#fleet = fleet;
    this.#chance = new Chance(seed);
    this.#origin = fleet.regions[0] ?? assert.fail();
    fleet.network = async ({ from, to, body }, deliver) => {
      if (this.#isSplit && [from, to].includes(this.#origin.name)) {
        throw new RegionUnreachable("the network is split");
      }
      const response = await deliver(body);
      if (this.#chance.happens(this.#loss)) throw new RegionUnreachable("the response was lost");
      return response;
    };
  }

  /** Resolves with the simulated milliseconds. */
  static async run(seed: number, regions: readonly string[]): Promise<number> {
    const fleet = await FleetInProcess.open(...regions);
    await addStandbys(fleet);
    const play = new EnvironmentPlay(fleet, seed);
    try {
      await play.#play();
      return fleet.clock.monotonicMs();
    } catch (cause) {
      throw new Error(`seed ${seed} fails after these steps:\n${play.#trace.join("\n")}`, {
        cause,
      });
    }
  }

  async #play(): Promise<void> {
    assert.equal(await this.#save(this.#origin, firstValues), "ok");
    await this.#fleet.settle();
    for (let move = 0; move < moves; move += 1) {
      const standby = this.#chance.pick(this.#fleet.regions.slice(1));
      await this.#work(this.#origin, 8);
      await (this.#chance.happens(0.3) ? this.#switchOver(standby) : this.#failOver(standby));
      for (const region of this.#fleet.regions) await this.#checkStored("regions agree", region);
      assert.ok(this.#violated.size === 0, `violated: ${[...this.#violated].join("; ")}`);
    }
  }

  #note(event: string, details = ""): void {
    EnvironmentPlay.counts[event] = (EnvironmentPlay.counts[event] ?? 0) + 1;
    this.#trace.push(`${event} ${details}`);
  }

  /** The move continues after a violation, so that one fault does not hide another. */
  #check(invariant: string, actual: string, ...allowed: string[]): void {
    if (allowed.includes(actual) || this.#violated.has(invariant)) return;
    this.#violated.add(invariant);
    const expected = allowed.map((each) => `\n  expected: ${each}`).join("");
    this.#note(`VIOLATED: ${invariant}`, `\n  actual:   ${actual}${expected}`);
  }

  async #checkStored(invariant: string, region = this.#origin): Promise<void> {
    const [actual, expected] = [textOf(await storedIn(region)), textOf(this.#values)];
    this.#check(invariant, `${region.name} ${actual}`, `${region.name} ${expected}`);
  }

  async #checkNoOrphans(invariant: string): Promise<void> {
    for (const region of this.#fleet.regions) this.#check(invariant, await orphansIn(region), "");
  }

  #batch(region: RegionInProcess, edit: Values) {
    const clientRequestToken = versionToken((this.#count += 1));
    return { clientRequestToken, changes: changesFor(region, edit), checkEnvironments: true };
  }

  async #save(region: RegionInProcess, edit: Values): Promise<string> {
    this.#fleet.clock.advance(1 + this.#chance.below(1_000));
    const batch = this.#batch(region, edit);
    const { clientRequestToken: token, changes } = batch;
    const only = changes.length === 1 ? changes[0] : undefined;
    const outcome = await outcomeOf(
      only?.action === "create" && this.#chance.happens(0.5)
        ? region.call("CreateSecret", {
            name: only.name,
            secretString: edit[only.name],
            clientRequestToken: token,
          })
        : region.call("ChangeSecrets", batch),
    );
    if (outcome !== "ok") return outcome;
    this.#values = { ...this.#values, ...edit };
    for (const { name, action } of changes) {
      this.#writes.push({ name, token, isCreation: action === "create" });
    }
    return outcome;
  }

  async #edit(region: RegionInProcess, wanted?: string): Promise<void> {
    const edits = editsOf(this.#chance, this.#values, `v${this.#count}`);
    const kind = wanted ?? this.#chance.pick(Object.keys(edits));
    const edit = edits[kind];
    if (edit === undefined) return;
    const outcome = await this.#save(region, edit);
    const text = Object.entries(edit).map(([name, value = "(deleted)"]) => `${name}=${value}`);
    this.#note(
      outcome === "ok" ? kind : `edit refused: ${outcome}`,
      `in ${region.name}: ${text.join(" ")}`,
    );
  }

  async #work(active: RegionInProcess, most: number): Promise<void> {
    for (let left = this.#chance.below(most + 1); left > 0; left -= 1) {
      await this.#edit(active);
      if (this.#chance.happens(0.3)) await this.#replicate(active);
      if (this.#chance.happens(0.2)) await this.#watch(this.#chance.pick(this.#fleet.regions));
    }
  }

  async #watch(region: RegionInProcess): Promise<void> {
    for (const { folder, pass, served } of this.#watchers) {
      const state = await resolvedIn(region, folder);
      served.add(state);
      const held = await pass(region);
      if (held === undefined) continue;
      this.#note(
        textOf(held) === state ? "client follows" : "client holds",
        `${folder} in ${region.name}`,
      );
      this.#check("a client has a state that a region served", textOf(held), ...served);
    }
  }

  #other(region: RegionInProcess): RegionInProcess {
    return this.#chance.pick(this.#fleet.regions.filter((each) => each !== region));
  }

  /** Returns whether the round was completed. */
  async #push(from: RegionInProcess, to = this.#other(from)): Promise<boolean> {
    const hasRules = this.#chance.happens(0.5);
    if (hasRules) await orRefused(from.applyRules(to.name));
    this.#loss = 0.05;
    const round = await orRefused(from.push(to.name));
    this.#loss = 0;
    this.#note(
      round ? "round" : "failed round",
      `${from.name} > ${to.name}${hasRules ? ", after the rules" : ""}`,
    );
    return round !== undefined && round.resumeAfter === undefined;
  }

  /** Runs a round, in which clients may write just after the link has listed its backlog. */
  async #replicate(active: RegionInProcess): Promise<void> {
    const [{ view }, to] = [active.group, this.#other(active)];
    const indexed = view.indexed.bind(view);
    if (this.#chance.happens(0.3)) {
      view.indexed = async (range) => {
        const page = await indexed(range);
        if (range.index !== "owed") return page;
        view.indexed = indexed;
        this.#note("two edits during a listing");
        for (const kind of ["creation", "reference"]) await this.#edit(active, kind);
        return page;
      };
    }
    const isCompleted = await this.#push(active, to);
    view.indexed = indexed;
    if (!isCompleted) return;
    const has = ({ name = "", token = "" }) => to.group.view.secret(name)?.versions.has(token);
    const earlier = this.#writes.slice(0, this.#writes.findLastIndex(has) + 1);
    for (const { name } of earlier.filter(({ isCreation }) => isCreation)) {
      const found = to.group.view.secret(name)?.name ?? "nothing";
      this.#check("a creation arrives no later than a later write", found, name);
    }
  }

  /** Repeats the call as the command does, while the links work. */
  async #move(
    title: string,
    region: RegionInProcess,
    send: () => Promise<Moved>,
    meanwhile?: () => Promise<void>,
  ): Promise<void> {
    this.#note(title, `in ${region.name}`);
    this.#fleet.clock.advance(1_000);
    for (let calls = 0; ; calls += 1) {
      const response = await send();
      if (response.complete === true) {
        this.#check("a move has no problems", response.problems?.join(" ") ?? "", "");
        break;
      }
      assert.ok(calls < 40, `the ${title} does not end: ${JSON.stringify(response)}`);
      await meanwhile?.();
      for (const from of this.#fleet.regions) await this.#push(from);
    }
    this.#writes = [];
  }

  async #switchOver(standby: RegionInProcess): Promise<void> {
    const origin = this.#origin;
    const edit = () => this.#edit(this.#chance.pick([origin, standby]));
    await this.#move(
      "switchover",
      origin,
      () => origin.call("SwitchOver", { to: standby.name }),
      edit,
    );
    await this.#work(standby, 4);
    await this.#move("failback", standby, () => standby.call("FailBack", {}), edit);
    await this.#fleet.settle();
    await this.#checkNoOrphans("a switchover orphans nothing");
  }

  async #failOver(standby: RegionInProcess): Promise<void> {
    const origin = this.#origin;
    await this.#watch(origin);
    this.#isSplit = true;
    await this.#move("failover", standby, () => standby.call("FailOver", { from: origin.name }));
    // The old primary does not know of the failover, and still accepts edits.
    if (this.#chance.happens(0.3)) await this.#edit(origin);
    const lostNames = names.filter((name) => stampOf(origin, name) !== stampOf(standby, name));
    // A secret whose creation and deletion were both lost must not delete a later namesake.
    const known = lostNames.filter((name) => this.#values[name] ?? standby.group.view.secret(name));
    const lost = Object.fromEntries(known.map((name) => [name, this.#values[name]]));
    [this.#values, this.#writes] = [await storedIn(standby), []];
    for (const name of known) {
      const kind = this.#values[name] ? "update" : "creation";
      this.#note(`lost ${lost[name] ? kind : "deletion"}`, name);
    }
    await this.#watch(standby);
    await this.#work(standby, 3);
    const changed = lostNames.filter((name) => this.#writes.some((each) => each.name === name));
    await this.#return(standby);
    await this.#adopt(lost, changed);
    await this.#fleet.settle();
    // A third region retains what the old primary sent it before it learned of the failover.
    for (const third of this.#fleet.regions.slice(1).filter((each) => each !== standby)) {
      this.#note(
        `third region discards: ${await outcomeOf(third.call("DiscardOrphan", { prefixes }))}`,
      );
    }
    await this.#checkNoOrphans("no orphan remains after the decision");
    await this.#watch(origin);
  }

  async #return(standby: RegionInProcess): Promise<void> {
    const before = await environmentsIn(standby);
    const check = async (active = standby) => {
      this.#check("a return changes no environment", await environmentsIn(active), before);
    };
    this.#isSplit = false;
    this.#note("return");
    for (let left = this.#chance.below(5); left > 0; left -= 1) {
      await this.#push(this.#chance.pick(this.#fleet.regions));
      await check();
    }
    if (this.#chance.happens(0.5)) {
      this.#note("links drain before the failback");
      await this.#fleet.settle();
      await check();
    }
    await this.#move("failback", standby, () => standby.call("FailBack", {}));
    await this.#fleet.settle();
    await check(this.#origin);
  }

  /** `changed` names the secrets in `lost` that clients have also changed since the failover. */
  async #adopt(lost: Values, changed: readonly string[]): Promise<void> {
    const origin = this.#origin;
    const differing = Object.entries(lost).filter(([name, value]) => value !== this.#values[name]);
    const orphans = await orphansIn(origin);
    if (differing.length === 0 && orphans === "") return;
    this.#trace.push(`orphans: ${orphans}`);
    const batch = { ...this.#batch(origin, Object.fromEntries(differing)), dryRun: true };
    const forced =
      differing.length > 0 ? await outcomeOf(origin.call("ChangeSecrets", batch)) : "ok";
    // Either outcome is right if both regions made the same change, or if both errors apply.
    const needsForce = forced === "ok" && differing.some(([name]) => changed.includes(name));
    const unforced = [
      ...(changed.length > 0 ? ["orphans_changed_since"] : []),
      ...(needsForce ? [] : [forced]),
    ];
    for (const flags of [{ dryRun: true }, {}, { forced: names }]) {
      const outcome = await outcomeOf(origin.call("AdoptOrphan", { prefixes, ...flags }));
      this.#note(`adoption ${JSON.stringify(flags)}: ${outcome}`);
      this.#check(
        "adoption is refused only with reason",
        outcome,
        ...(flags.dryRun ? ["ok"] : flags.forced ? [forced] : unforced),
      );
      if (outcome === "ok" && !flags.dryRun) {
        this.#values = { ...this.#values, ...lost };
        await this.#checkStored("adoption gives the lost state");
        return;
      }
      await this.#checkStored("a refusal or dry run changes no secret");
      this.#check("a refusal or dry run keeps the orphans", await orphansIn(origin), orphans);
    }
    this.#note(`discard: ${await outcomeOf(origin.call("DiscardOrphan", { prefixes }))}`);
  }
}

function stampOf({ group }: RegionInProcess, name: string): string {
  const secret = group.view.secret(name);
  return `${secret?.labels.get(currentLabel)} ${secret?.deletion === undefined}`;
}

async function environmentsIn(region: RegionInProcess): Promise<string> {
  const states = defined.map(async (folder) => `${folder} ${await resolvedIn(region, folder)}`);
  return (await Promise.all(states)).join("; ");
}

async function orphansIn(region: RegionInProcess): Promise<string> {
  const { orphans = [] } = await region.call("ListOrphans", {});
  return orphans.map(({ name }) => `${region.name}:${name}`).join(" ");
}

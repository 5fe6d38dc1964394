// The script of a seed: the clients' steps, a minute apart, with disasters between them.
import type { StateKind } from "../../../../src/contract/stored-state.ts";
import { Chance } from "../../../simulation/chance.ts";
import { createLeased } from "./lease-steps.ts";
import { withTwists, type Twist } from "./twists.ts";
import { firstSteps, stepMakers, type Step, type StepMaker } from "./workload.ts";

const minuteMs = 60_000;
const startMs = Date.UTC(2026, 0, 1);

/** How the primary region comes back. */
const recoveries = ["restart", "restore", "rebuild"] as const;

export interface Disaster {
  readonly recovery: (typeof recoveries)[number];
  /** What still crosses the link before the region fails: nothing, an offer, or one batch too. */
  readonly lastContact: "none" | "offer" | "batch";
  /** The operator repeats commands that have succeeded. */
  readonly repeats: boolean;
  /** The operator tries to fail back as soon as the regions are linked. */
  readonly isHasty: boolean;
  /** The operator of a new cluster repeats the set-up: `identities share`, and `follow`. */
  readonly sharesAgain: boolean;
  /** A rebuilt region is linked before the failover. */
  readonly isRebuiltFirst: boolean;
  readonly twist: Twist;
}

export type Phase =
  | "backup"
  | "lag"
  | "cut"
  | "failover"
  | "second failover"
  | "return"
  | "failback";

export type Entry = { readonly at: number } & (
  | {
      readonly kind: "step";
      readonly step: Step;
      /** Absent for the first steps, which must succeed. */
      readonly state: StateKind | undefined;
      /** `sdk`: addressed to the primary region, wherever it is sent. `cli`: to no region. */
      readonly via: "sdk" | "cli";
      /** Whether replication and webhooks fall behind: they catch up after a later step. */
      readonly lags: boolean;
    }
  /** Only as the first entry. Without it there are two. */
  | { readonly kind: "regions"; readonly regions: readonly string[] }
  | { readonly kind: "disaster"; readonly phase: Phase; readonly disaster: Disaster }
  /** Both runs record what clients observe, and ask undo about these times. */
  | {
      readonly kind: "observe";
      readonly role: "primary" | "stand-in";
      readonly times: readonly number[];
    }
);

/** An offer names only secrets, so nothing else may be in flight with it. */
const secretKinds: readonly StateKind[] = ["secrets", "batches", "deletions", "history"];

/** `withLeases` and `withTwists` add the steps of these kinds. */
const addedSeparately: readonly StateKind[] = [
  "leases",
  "followUps",
  "proposals",
  "syncs",
  "syncStates",
  "webhookStates",
];

export function scriptOf(seed: number): readonly Entry[] {
  return withTwists(plainScriptOf(seed), new Chance(seed + 1));
}

/** For two regions. */
export function plainScriptOf(seed: number): readonly Entry[] {
  return withLeases(new ScriptWriter(seed).entries, new Chance(seed));
}

/** Every seed has them, in every phase. They are drawn separately, and move no other entry. */
function withLeases(entries: readonly Entry[], chance: Chance): readonly Entry[] {
  return entries.flatMap((entry, number): Entry[] => {
    const after = { at: entry.at + minuteMs / 4, kind: "step", via: "cli", lags: true } as const;
    if (number === 0) return [entry, { ...after, step: createLeased(), state: undefined }];
    if (!chance.happens(0.25)) return [entry];
    const step = chance.pick(stepMakers.leases)({ chance, number, earlier: entry.at });
    return [entry, { ...after, step, state: "leases" }];
  });
}

class ScriptWriter {
  readonly entries: Entry[] = [];
  readonly #chance: Chance;
  /** A seed uses about two thirds of them. */
  readonly #kinds: readonly StateKind[];
  readonly #lag: number;
  #isOutage = false;
  #disastersLeft = 0;

  constructor(seed: number) {
    const chance = (this.#chance = new Chance(seed));
    this.#kinds = (Object.keys(stepMakers) as StateKind[]).filter(
      (kind) => kind === "secrets" || (!addedSeparately.includes(kind) && chance.happens(0.67)),
    );
    this.#lag = chance.strength(0.8);
    for (const make of firstSteps) this.#step(make);
    this.#disastersLeft = chance.happens(0.3) ? 2 : 1;
    while (this.#disastersLeft > 0) {
      this.#disaster({
        recovery: chance.pick(recoveries),
        lastContact: chance.pick(["none", "none", "offer", "batch"]),
        repeats: chance.happens(0.5),
        isHasty: chance.happens(0.4),
        sharesAgain: chance.happens(0.5),
        isRebuiltFirst: chance.happens(0.5),
        twist: "none",
      });
    }
    this.#steps(6);
    this.#observe();
  }

  #disaster(disaster: Disaster): void {
    const phase = (name: Phase): void => {
      this.entries.push({ at: this.#next(), kind: "disaster", phase: name, disaster });
      this.#isOutage = name === "failover" || name === "return";
    };
    this.#steps(8);
    if (disaster.recovery === "restore") phase("backup");
    this.#steps(10);
    phase("cut");
    this.#steps(5, disaster.lastContact === "none" ? this.#kinds : secretKinds);
    phase("failover");
    this.#steps(16);
    this.#observe();
    phase("return");
    if (disaster.recovery === "restart") this.#steps(4);
    phase("failback");
    this.#disastersLeft -= 1;
    this.#observe();
  }

  #steps(limit: number, among = this.#kinds): void {
    const kinds = this.#kinds.filter((kind) => among.includes(kind));
    const makers = kinds.flatMap((kind) => stepMakers[kind].map((make) => [make, kind] as const));
    for (let left = this.#chance.below(limit); left > 0; left -= 1) {
      this.#step(...this.#chance.pick(makers));
    }
  }

  #step(make: StepMaker, state?: StateKind): void {
    const chance = this.#chance;
    const step = make({ chance, number: this.entries.length + 1, earlier: this.#earlier() });
    if (step.isForOutage === true && !(this.#isOutage && this.#disastersLeft === 1)) return;
    const [via, lags] = [chance.pick(["sdk", "cli"] as const), chance.happens(this.#lag)];
    this.entries.push({ at: this.#next(), kind: "step", step, state, via, lags });
  }

  #observe(): void {
    const times = [this.#earlier(), this.#earlier()];
    const role = this.#isOutage ? "stand-in" : "primary";
    this.entries.push({ at: this.#next(), kind: "observe", role, times });
  }

  #next(): number {
    return startMs + (this.entries.length + 1) * minuteMs;
  }

  #earlier(): number {
    return this.#next() - (this.#chance.below(24) + 0.5) * minuteMs;
  }
}

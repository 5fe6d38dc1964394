// Rotations under whatever can go wrong, drawn from a seed: leaders that die at any point, two at a
// time, proposals that are lost or whose answer is, targets that take a value and do not say so.
// After each rotation the target has to take what the secret says.
import assert from "node:assert/strict";
import { refuseCall, RefusedError } from "../../../src/contract/errors/errors.ts";
import { inFourSteps } from "../../../src/features/rotation/functions/four-steps.ts";
import {
  RotationError,
  type RotationCall,
  type RotationFunction,
} from "../../../src/features/rotation/functions/rotation-function.ts";
import type { RotationRun } from "../../../src/core/secrets/rotation.ts";
import { serviceNode, token, type ServiceNode } from "../../core/services/service-node.ts";
import { Random } from "../../simulation/node-random.ts";
import { randomValueArn, RotatingNode, ScriptedTarget, watched } from "./scripted-rotation.ts";

/** How often each happens where it can. */
const likelihoods = {
  "looks by two leaders": 0.3,
  "leaders that died": 0.03,
  "functions that broke off": 0.03,
  "leaders that paused": 0.1,
  "proposals lost": 0.03,
  "proposals without an answer": 0.03,
  "values taken without an answer": 0.1,
  "values refused": 0.05,
  "targets silent for hours": 0.06,
  "audit trails that took nothing": 0.02,
  "certificates that expired": 0.05,
} as const;
export type Fault = keyof typeof likelihoods;

export interface Play {
  readonly rotations: number;
  readonly seed: number;
}

export interface PlayReport {
  readonly rotations: number;
  /** Of them, those that ended without success: each said why. */
  readonly failed: number;
  readonly faults: ReadonlyMap<Fault, number>;
}

/** Of one secret: it keeps 100 versions, and none younger than a day is pruned. */
const rotationsOfOne = 50;
/** After so many nothing new goes wrong: an hour is all that a rotation has. */
const faultyAttempts = 5;
const silenceMostMs = 3 * 60 * 60_000;
/** A target that may have the value is asked every few minutes. */
const maxChecks = 150;

/** Throws at the first rotation that leaves target and secret apart, and names the seed. */
export async function playRotations({ rotations, seed }: Play): Promise<PlayReport> {
  const faults = new Map<Fault, number>();
  let failed = 0;
  for (let done = 0; done < rotations; done += rotationsOfOne) {
    const count = Math.min(rotationsOfOne, rotations - done);
    failed += await playSecret({ rotations: count, seed: seed + done / rotationsOfOne }, faults);
  }
  return { rotations, failed, faults };
}

/** Gives how many rotations failed. */
async function playSecret({ rotations, seed }: Play, faults: Map<Fault, number>): Promise<number> {
  const secret = await PlayedSecret.open(seed, faults);
  let failed = 0;
  for (let turn = 1; turn <= rotations; turn += 1) {
    const outcome = await secret.rotate().catch((cause: unknown) => {
      const again = `--simulated ${rotationsOfOne} --seed ${seed}`;
      throw new Error(`rotation ${turn} of ${again} went wrong`, { cause });
    });
    if (outcome === "failed") failed += 1;
  }
  return failed;
}

class PlayedSecret {
  readonly #random: Random;
  readonly #faults: Map<Fault, number>;
  readonly #first: ServiceNode;
  readonly #dead = new Set<RotatingNode>();
  readonly #refusals = new Map<string, boolean>();
  #nodes: readonly RotatingNode[] = [];
  #nodesEver = 0;
  /** What the target takes. */
  #password = "first";
  #passwords = 0;
  #silentUntil = 0;
  /** Leaders that have confirmed, and not yet told the target. */
  #aboutToSet = 0;
  #isFaulty = false;

  private constructor(seed: number, faults: Map<Fault, number>, first: ServiceNode) {
    this.#random = Random.of(seed, "rotations");
    this.#faults = faults;
    this.#first = first;
  }

  static async open(seed: number, faults: Map<Fault, number>): Promise<PlayedSecret> {
    const first = await serviceNode({ seed: `${seed}` });
    const clientRequestToken = token(1);
    await first.call("CreateSecret", { name: "db", clientRequestToken, secretString: "first" });
    return new PlayedSecret(seed, faults, first);
  }

  /** One rotation to its end, and the check that nothing is apart then. */
  async rotate(): Promise<"succeeded" | "failed"> {
    const before = await this.#valueAt("AWSCURRENT");
    await this.#begin();
    for (let look = 1; this.#run().state === "running" || this.#aboutToSet > 0; look += 1) {
      assert.ok(look <= maxChecks, `the rotation is over: ${this.#run().problem ?? ""}`);
      this.#isFaulty = this.#run().attempt < faultyAttempts;
      await this.#look();
      const untilDueMs = this.#run().at - this.#first.clock.now();
      this.#first.clock.advance(Math.max(untilDueMs, 0) + this.#random.below(5_000));
    }
    this.#isFaulty = false;
    const { state, problem } = this.#run();
    assert.equal(await this.#valueAt("AWSCURRENT"), this.#password, "the target takes the value");
    if (state === "failed") {
      assert.match(problem ?? "", /does not suit|still has the old value|is silent/);
      assert.equal(this.#password, before);
      return "failed";
    }
    assert.equal(state, "succeeded", problem);
    assert.notEqual(this.#password, before);
    assert.equal(await this.#valueAt("AWSPREVIOUS"), before);
    const { versionIdsToStages = new Map<string, readonly string[]>() } = await this.#first.call(
      "DescribeSecret",
      { secretId: "db" },
    );
    assert.ok(![...versionIdsToStages.values()].flat().includes("AWSPENDING"));
    return "succeeded";
  }

  async #begin(): Promise<void> {
    const clientRequestToken = token(100 + (this.#passwords += 1));
    const request = { secretId: "db", clientRequestToken, rotationLambdaArn: randomValueArn };
    try {
      await this.#first.call("RotateSecret", request);
    } catch (error) {
      // One that failed is taken up again, which is told as a refusal.
      const isTakenUp =
        error instanceof RefusedError && error.refusal.code === "rotation_unfinished";
      if (!isTakenUp) throw error;
    }
  }

  /** One node leads, or two take themselves for the leader; what is due is done. */
  async #look(): Promise<void> {
    while (this.#nodes.length < 2) this.#nodes = [...this.#nodes, await this.#open()];
    const isDouble = this.#happens("looks by two leaders");
    const first = this.#random.below(this.#nodes.length);
    const leaders = this.#nodes.filter((_, place) => isDouble || place === first);
    for (const node of this.#nodes) {
      if (leaders.includes(node)) node.node.group.lead();
      else node.depose();
    }
    await Promise.all(leaders.map((node) => node.settle()));
    for (const { fatal, internal } of this.#nodes) assert.deepEqual([fatal, internal], [[], []]);
    this.#nodes = this.#nodes.filter((node) => !this.#dead.has(node));
  }

  async #open(): Promise<RotatingNode> {
    const seed = `${this.#random.next()}/${(this.#nodesEver += 1)}`;
    const own = await serviceNode({ peer: this.#first, seed });
    const propose = own.group.propose.bind(own.group);
    own.group.propose = async (command) => {
      if (this.#happens("proposals lost")) throw refuseCall("no_leader", {});
      const outcome = await propose(command);
      if (!this.#happens("proposals without an answer")) return outcome;
      throw refuseCall("outcome_unknown", { reason: "leadership_lost" });
    };
    const { trail } = own.parts;
    const recorded = trail.recorded.bind(trail);
    trail.recorded = async (...operation) => {
      if (this.#happens("audit trails that took nothing")) {
        throw refuseCall("audit_unavailable", {});
      }
      return await recorded(...operation);
    };
    const node: RotatingNode = new RotatingNode(own, new ScriptedTarget(), () => rotates);
    const rotates = this.#functionOn(node);
    return node;
  }

  #functionOn(node: RotatingNode): RotationFunction {
    const inner = inFourSteps("played", {
      next: async () => {
        await this.#pause();
        return `password-${(this.#passwords += 1)}`;
      },
      set: async (call, pending) => {
        this.#requireAnswer();
        if (this.#password === pending) return;
        await this.#logIn(call);
        await call.confirm?.();
        await this.#tell(pending);
      },
      test: async (_call, pending) => {
        this.#requireAnswer();
        if (this.#happens("certificates that expired")) {
          throw new RotationError("misconfigured", "The certificate of the target has expired.");
        }
        if (this.#password !== pending) throw new RotationError("transport", "It does not log in.");
      },
    });
    return watched(inner, () => this.#pass(node));
  }

  /** A user changes its own password: some value of the secret has to let it in. */
  async #logIn({ secrets, secretArn }: RotationCall): Promise<void> {
    for (const versionStage of ["AWSCURRENT", "AWSPREVIOUS"]) {
      const value = await secrets.getSecretValue(secretArn, { versionStage });
      if (value === this.#password) return;
    }
    throw new RotationError("misconfigured", "No value of the secret logs in.");
  }

  /**
   * A leader can be paused when it has confirmed. It wakes up before the next rotation: a step that
   * takes half a minute is cut off from its target.
   */
  async #tell(pending: string): Promise<void> {
    this.#aboutToSet += 1;
    await this.#pause();
    this.#aboutToSet -= 1;
    const falls = this.#happens("targets silent for hours");
    if (falls) this.#silentUntil = this.#first.clock.now() + this.#random.below(silenceMostMs);
    // It may have taken the value before.
    if (this.#random.happens(0.5)) this.#requireAnswer();
    if (this.#refuses(pending)) throw new RotationError("refused", "It does not suit the target.");
    this.#password = pending;
    if (this.#happens("values taken without an answer")) {
      throw new RotationError("transport", "The target did not answer.");
    }
  }

  #requireAnswer(): void {
    if (this.#first.clock.now() >= this.#silentUntil) return;
    throw new RotationError("transport", "The target is silent.");
  }

  /** Before and after each step. */
  async #pass(node: RotatingNode): Promise<void> {
    await this.#pause();
    if (this.#happens("leaders that died")) {
      this.#dead.add(node);
      node.depose();
    }
    // What a dead process was doing never goes on.
    if (this.#dead.has(node)) await new Promise(() => undefined);
    if (this.#happens("functions that broke off")) {
      throw new RotationError("transport", "The function broke off.");
    }
  }

  async #pause(): Promise<void> {
    if (!this.#happens("leaders that paused")) return;
    for (let turns = this.#random.below(100); turns > 0; turns -= 1) {
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /** The same answer whoever asks, and however often. */
  #refuses(pending: string): boolean {
    const known = this.#refusals.get(pending) ?? this.#happens("values refused");
    this.#refusals.set(pending, known);
    return known;
  }

  #happens(fault: Fault): boolean {
    if (!this.#isFaulty || !this.#random.happens(likelihoods[fault])) return false;
    this.#faults.set(fault, (this.#faults.get(fault) ?? 0) + 1);
    return true;
  }

  #run(): RotationRun {
    const run = this.#first.group.view.secret("db")?.rotation?.run;
    assert.ok(run !== undefined, "it was begun");
    return run;
  }

  async #valueAt(versionStage: string): Promise<string | undefined> {
    return (await this.#first.call("GetSecretValue", { secretId: "db", versionStage }))
      .secretString;
  }
}

// Nodes of one region that rotate a secret at a target in memory, step by step as a test has it.
import assert from "node:assert/strict";
import { nodeId } from "../../../src/base/ids.ts";
import { inFourSteps } from "../../../src/features/rotation/functions/four-steps.ts";
import type { RotationFunction } from "../../../src/features/rotation/functions/rotation-function.ts";
import { RotationScheduler } from "../../../src/features/rotation/rotation-scheduler.ts";
import type { RotationEvent, RotationHost } from "../../../src/features/rotation/run-rotation.ts";
import type { RotationRun, RotationStep } from "../../../src/core/secrets/rotation.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { BackgroundJob } from "../../../src/core/services/background-job.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import {
  assertRefused,
  serviceNode,
  token,
  type ServiceNode,
} from "../../core/services/service-node.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { rotationChecks } from "../../../src/features/rotation/health.ts";

export type Point = `${"before" | "after"} ${RotationStep}`;

export const points: readonly Point[] = (["create", "set", "test", "finish"] as const).flatMap(
  (step) => [`before ${step}`, `after ${step}`] as const,
);

export const randomValueArn = "arn:aws:lambda:us-east-1:000000000000:function:random-value";

/** The same function, which says at each point how far it is. */
export function watched(
  inner: RotationFunction,
  pass: (point: Point) => Promise<void>,
): RotationFunction {
  const watch =
    (step: RotationStep): RotationFunction["setSecret"] =>
    async (call) => {
      await pass(`before ${step}`);
      await inner[`${step}Secret`](call);
      await pass(`after ${step}`);
    };
  return {
    name: inner.name,
    createSecret: watch("create"),
    setSecret: watch("set"),
    testSecret: watch("test"),
    finishSecret: watch("finish"),
  };
}

/** Who can log in where the secret is for, and what happens when they are asked. */
export class ScriptedTarget {
  /** The newest last; a target that was told twice has it twice. */
  readonly passwords: string[] = ["first"];
  readonly passed: Point[] = [];
  /** Called at each point: may throw, wait, or change the world. */
  at: (point: Point) => Promise<void> | void = () => undefined;
  /** Returns what the function's own check finds. */
  check: NonNullable<RotationFunction["check"]> = async () => [];
  #count = 0;

  get password(): string | undefined {
    return this.passwords.at(-1);
  }

  /** The same function with a check. */
  get checked(): RotationFunction {
    return { ...this.rotates, check: (call) => this.check(call) };
  }

  readonly rotates: RotationFunction = watched(
    inFourSteps("scripted", {
      next: async () => `password-${(this.#count += 1)}`,
      set: async (call, pending) => {
        if (this.password === pending) {
          await call.confirm?.("again");
          return;
        }
        await call.confirm?.();
        this.passwords.push(pending);
      },
      test: async (_call, pending) => {
        if (!this.passwords.includes(pending)) throw new Error("the pending value does not log in");
      },
    }),
    (point) => this.#pass(point),
  );

  async #pass(point: Point): Promise<void> {
    this.passed.push(point);
    await this.at(point);
  }
}

export class RotatingNode {
  readonly timers = new SetTimers();
  readonly fatal: unknown[] = [];
  readonly events: RotationEvent[] = [];
  readonly internal: unknown[] = [];
  readonly upkeep: RotationScheduler;
  readonly node: ServiceNode;
  readonly #jobs: BackgroundJob[] = [];
  readonly #target: ScriptedTarget;
  #tokens = 100;

  constructor(
    node: ServiceNode,
    target: ScriptedTarget,
    functionAt: RotationHost["functionAt"] = () => target.checked,
  ) {
    this.node = node;
    this.#target = target;
    this.upkeep = new RotationScheduler({
      services: node.parts,
      caller: (options) => nodeCaller(node.parts, nodeId("n1"), options),
      functionAt,
      later: this.timers.later,
      jobs: this.#jobs,
      onEvent: (event) => this.events.push(event),
      onInternalError: (error) => this.internal.push(error),
      onJobError: (error) => this.fatal.push(error),
    });
  }

  /** Lets it do what is due now, and whatever follows from that at once. */
  async settle(): Promise<void> {
    this.upkeep.poll();
    for (let quiet = 0; quiet < 3;) {
      if (this.timers.waits.some((ms) => ms === 0)) {
        await this.timers.run(20);
        quiet = 0;
      } else {
        await new Promise((resolve) => setImmediate(resolve));
        quiet += 1 / 40;
      }
    }
  }

  /** The same where real sockets are waited for. */
  async settleWith(isDone: () => boolean): Promise<void> {
    for (let turn = 0; turn < 400 && !isDone(); turn += 1) {
      await this.settle();
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  /** The same after some time. */
  async after(ms: number): Promise<void> {
    this.node.clock.advance(ms);
    await this.timers.run(20);
    await this.settle();
  }

  /** Like `after`, and also waits for the search for objections, however many turns it takes. */
  async surveyAfter(ms: number): Promise<void> {
    const job = this.#jobs.find(({ status }) => status.name === "objections");
    assert.ok(job);
    const before = job.status;
    await this.after(ms);
    while (job.status === before) await new Promise((resolve) => setImmediate(resolve));
  }

  /** Asks for a rotation of `db`, unless told otherwise; gives its version. */
  async rotate(more: Partial<DraftOf<"RotateSecret">> = {}): Promise<string> {
    const clientRequestToken = token((this.#tokens += 1));
    const request = { secretId: "db", clientRequestToken, rotationLambdaArn: randomValueArn };
    const { versionId } = await this.node.call("RotateSecret", { ...request, ...more });
    assert.equal(versionId, clientRequestToken);
    return clientRequestToken;
  }

  /** Returns what `doctor` says of overdue and waiting rotations, as JSON. */
  async report(): Promise<string> {
    const checks = await rotationChecks(this.upkeep)({ deps: this.node.parts } as never);
    return JSON.stringify(checks.deadlines);
  }

  run(name = "db"): RotationRun | undefined {
    return this.node.group.view.secret(name)?.rotation?.run;
  }

  async valueAt(versionStage: string): Promise<string | undefined> {
    return (await this.node.call("GetSecretValue", { secretId: "db", versionStage })).secretString;
  }

  /** Secret and target agree, and nothing is left over. */
  async assertInStep(): Promise<void> {
    assert.equal(await this.valueAt("AWSCURRENT"), this.#target.password);
    await assertRefused(this.valueAt("AWSPENDING"), "label_not_found");
    assert.deepEqual(this.fatal, []);
  }

  /** It neither leads nor hears of anything any more. */
  depose(): void {
    this.node.group.follow();
    this.upkeep.poll();
  }
}

/** A secret `db` whose value is `first`. */
export async function rotatingNode(target: ScriptedTarget): Promise<RotatingNode> {
  const node = await serviceNode();
  const clientRequestToken = token(1);
  await node.call("CreateSecret", { name: "db", clientRequestToken, secretString: "first" });
  return new RotatingNode(node, target);
}

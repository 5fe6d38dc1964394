// Executes the runs. Subjects alternate round by round within a run, so that background load on the
// machine affects them all alike.
import { setTimeout as pause } from "node:timers/promises";
import type { BenchRegion } from "./bench-region.ts";
import { forgetLoopDelays, worstLoopDelay } from "./loop-delay.ts";
import type { LoadResult, Measured, Workers } from "./load.ts";
import type { LoadOrder } from "./orders.ts";
import { processorTime, usageBetween, type Usage } from "./processor-time.ts";
import type { Run } from "./runs.ts";
import type { Subject, SubjectNode } from "./subject.ts";

/** One subject in one round. */
export interface Round {
  readonly measured: Measured;
  /** Undefined without /proc. */
  readonly usage: RoundUsage | undefined;
  /** The worst node's p99.9 event-loop delay, in ms. Measured for Holdfast only. */
  readonly loopDelayMs?: number | undefined;
}

export interface RoundUsage {
  /** CPU cores used by each node, the leader first. */
  readonly nodes: readonly number[];
  readonly clients: number;
  /** CPU cores used by unrelated processes. */
  readonly others: number;
}

export interface RunResult {
  readonly run: Run;
  /** By subject. Rounds with the same index ran back to back. */
  readonly rounds: Readonly<Record<string, readonly Round[]>>;
}

export interface Pace {
  readonly rounds: number;
  readonly warmUpMs: number;
  readonly measuredMs: number;
}

/** Calls of each kind that come before the first round. */
export interface WarmUp {
  readonly reads: number;
  readonly writes: number;
  readonly nodes: Run["nodes"];
}

type Workload = Pick<LoadOrder, "operation" | "concurrency"> & Partial<LoadOrder>;

const healthyTimeoutMs = 30_000;
const workerCount = 2;

export class Contest {
  readonly #region: BenchRegion;
  readonly #subjects: readonly Subject[];
  readonly #workers: Workers;
  readonly #secrets: number;

  constructor(
    region: BenchRegion,
    others: readonly Subject[],
    { workers, secrets }: { readonly workers: Workers; readonly secrets: number },
  ) {
    this.#region = region;
    this.#subjects = [region, ...others];
    this.#workers = workers;
    this.#secrets = secrets;
  }

  /** Creates the secrets in empty subjects. Throws unless all of them were created. */
  async fill(subjects: readonly Subject[] = this.#subjects): Promise<void> {
    for (const subject of subjects) await this.#fillOne(subject);
  }

  async #fillOne(subject: Subject): Promise<void> {
    const endpoints = [(await subject.leader()).endpoint];
    const firstOf = (worker: number): number => Math.floor((worker * this.#secrets) / workerCount);
    const orders = Array.from({ length: workerCount }, (_, worker) => {
      const first = firstOf(worker);
      const count = firstOf(worker + 1) - first;
      return this.#order(subject.face, {
        operation: "create",
        endpoints,
        concurrency: 32,
        secrets: { first, count },
        callsMost: count,
      });
    });
    const filled = await this.#workers.run(orders);
    if (filled.measured.count === this.#secrets) return;
    throw new Error(`Not all secrets could be made: ${JSON.stringify(filled.measured.errors)}`);
  }

  /** Sends each node the given number of calls: the JIT needs several thousand to optimize. */
  async warmUp(
    { reads, writes, nodes }: WarmUp,
    subjects: readonly Subject[] = this.#subjects,
  ): Promise<void> {
    for (const subject of subjects) {
      // Vault's standbys only forward, and Go needs no warm-up beyond its caches.
      const isVault = subject.face === "vault";
      const warmed = nodes === "leader" || isVault ? [await subject.leader()] : subject.nodes();
      const endpoints = endpointsOf(warmed);
      await this.#warm(subject.face, { operation: "put", endpoints }, isVault ? 200 : writes);
      // After the writes: the day's first read of a version is a write too (LastAccessedDate).
      await this.#warm(subject.face, { operation: "get", endpoints }, reads);
      if (subject !== this.#region) continue;
      await this.#warm(
        "aws",
        { operation: "get", endpoints: this.#signedEndpoints(warmed) },
        reads,
      );
    }
  }

  /** `perSecond`: the rate of calls, for a run that has one. */
  async measure(run: Run, pace: Pace, perSecond?: number): Promise<RunResult> {
    const subjects = this.#subjectsOf(run);
    const rounds = new Map<string, Round[]>(subjects.map(({ name }) => [name, []]));
    for (let round = 0; round < pace.rounds; round += 1) {
      // Reverse the order every other round, so that no subject always follows the same one.
      const inTurn = round % 2 === 0 ? subjects : subjects.toReversed();
      for (const subject of inTurn) {
        rounds.get(subject.name)?.push(await this.#play(subject, { run, pace, perSecond }));
      }
    }
    return { run, rounds: Object.fromEntries(rounds) };
  }

  #subjectsOf({ isSigned, hasBothEchoes }: Run): readonly Subject[] {
    return this.#subjects.filter(({ face, name }) => {
      if (face === "grpc") return true;
      if (isSigned === true || face === "vault") return isSigned === true && face === "vault";
      return face !== "echo" || name === "echo" || hasBothEchoes === true;
    });
  }

  async #play(
    subject: Subject,
    { run, pace, perSecond }: { run: Run; pace: Pace; perSecond: number | undefined },
  ): Promise<Round> {
    const leader = await subject.leader();
    const nodes = run.nodes === "all nodes" ? subject.nodes() : [leader];
    // With `writesEach`, a single worker must count all writes to know when to change secrets.
    const count = run.concurrency === 1 || run.writesEach !== undefined ? 1 : workerCount;
    const isSigned = run.isSigned === true && subject === this.#region;
    const order = this.#order(isSigned ? "aws" : subject.face, {
      isFresh: run.isFresh,
      operation: run.operation,
      writesEach: run.writesEach,
      endpoints: isSigned ? this.#signedEndpoints(nodes) : endpointsOf(nodes),
      concurrency: run.concurrency / count,
      perSecond: perSecond === undefined ? undefined : perSecond / count,
      warmUpMs: pace.warmUpMs,
      measuredMs: pace.measuredMs,
    });
    const working = this.#workers.run(Array.from({ length: count }, () => order));
    await pause(pace.warmUpMs);
    return this.#withUsage(subject, leader, working);
  }

  async #warm(
    face: LoadOrder["face"],
    order: Pick<LoadOrder, "operation" | "endpoints">,
    callsEach: number,
  ): Promise<void> {
    const calls = callsEach * order.endpoints.length;
    const shared = { ...order, concurrency: 32, callsMost: calls / workerCount };
    const orders = Array.from({ length: workerCount }, () => this.#order(face, shared));
    const { measured } = await this.#workers.run(orders);
    if (measured.count < calls) {
      throw new Error(`Calls failed before the first run: ${JSON.stringify(measured.errors)}`);
    }
  }

  #signedEndpoints(nodes: readonly SubjectNode[]): readonly string[] {
    const wanted = new Set(nodes.map(({ id }) => id));
    return this.#region.members().flatMap(({ id, https }) => (wanted.has(id) ? [https] : []));
  }

  #order(face: LoadOrder["face"], load: Workload): LoadOrder {
    return {
      face,
      access: this.#region.access,
      endpoints: [],
      timeoutMs: healthyTimeoutMs,
      warmUpMs: 0,
      measuredMs: Infinity,
      secrets: { first: 0, count: this.#secrets },
      ...load,
    };
  }

  async #withUsage(
    subject: Subject,
    leader: SubjectNode,
    working: Promise<LoadResult>,
  ): Promise<Round> {
    const followers = subject.nodes().filter(({ id }) => id !== leader.id);
    const nodePids = [leader, ...followers].map(({ pid }) => pid);
    const pids = [...nodePids, ...this.#workers.pids];
    const members = subject === this.#region ? this.#region.members() : [];
    // Busy nodes respond slowly to the metrics request; their CPU time during it counts.
    const before = processorTime(pids);
    await forgetLoopDelays(members, this.#region.access);
    const { measured } = await working;
    const usage = usageBetween(before, processorTime(pids));
    const loopDelayMs = await worstLoopDelay(members, this.#region.access);
    return { measured, usage: usage && byRole(usage, nodePids.length), loopDelayMs };
  }
}

function endpointsOf(nodes: readonly SubjectNode[]): readonly string[] {
  return nodes.map(({ endpoint }) => endpoint);
}

function byRole({ ofProcesses, others }: Usage, nodeCount: number): RoundUsage {
  return {
    nodes: ofProcesses.slice(0, nodeCount),
    clients: ofProcesses.slice(nodeCount).reduce((sum, share) => sum + share, 0),
    others,
  };
}

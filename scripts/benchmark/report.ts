// The benchmark's printed report, and the type of its JSON output.
import Table from "cli-table3";
import type { GrpcServer } from "../../src/core/transport/grpc/server.ts";
import type { Conditions } from "./conditions.ts";
import type { RunResult } from "./contest.ts";
import type { Failure } from "./failover.ts";
import { goals, type Goal, type GoalName, type Reached } from "./goals.ts";
import { valueBytes } from "./orders.ts";
import { median, rateRatio, standingOf } from "./ratios.ts";
import { reachedIn } from "./reached.ts";
import { growthOf, type Soak } from "./soak.ts";

type BySubject<Value> = Readonly<Record<string, Value>>;

export interface BenchmarkResult {
  readonly conditions: Conditions;
  /** The gRPC server of the nodes and of the echo baseline. */
  readonly frontEnd: GrpcServer;
  readonly secrets: number;
  readonly rounds: number;
  readonly runs: readonly RunResult[];
  /** The longest time without an acknowledged write after each failure of a leader, in ms. */
  readonly silences: Partial<Readonly<Record<Failure, BySubject<readonly number[]>>>>;
  /** Each node's memory at the end, the leader first, in MiB and excluding mapped files. */
  readonly memory: BySubject<readonly number[]>;
  /** The same before the first request, and after the runs beside Vault. */
  readonly idleMemory: BySubject<readonly number[]>;
  readonly loadedMemory: BySubject<readonly number[]>;
  /** Of the process that `holdfast server` keeps beside a node. Measured only beside Vault. */
  readonly supervisorMemory?: number | undefined;
  readonly environments?: Reached;
}

/** A call to a healthy region that takes longer than this causes a warning. */
const timeoutMs = 1_000;

export function describeResult(result: BenchmarkResult): string {
  const { conditions, frontEnd, secrets, rounds, runs, silences } = result;
  const reached = reachedIn(result);
  return [
    `Three nodes on one machine, TLS on, every write synced; values of ${valueBytes} bytes in ${secrets} secrets.\n` +
      `Medians of ${rounds} rounds, in which all took turns. etcd: three nodes, plaintext, its defaults.\n` +
      "vault: three nodes, TLS, KV version 2, a token with a policy, a file audit device.\n" +
      `echo: one process that sends back what it gets, over the same gRPC server (${frontEnd}) and TLS.`,
    describeConditions(conditions),
    "The clients share the processors with the nodes.",
    tableOf(runs),
    describeGoals(reached),
    describeUnmeasured(reached),
    ...Object.entries(silences).map(([failure, gaps]) => describeSilences(failure, gaps)),
    describeMemory(result),
    ...warningsFor(runs),
  ].join("\n\n");
}

function describeMemory({
  idleMemory,
  loadedMemory,
  memory,
  supervisorMemory,
}: BenchmarkResult): string {
  const head = ["memory in MiB, the leader first", "idle", "after the AWS runs", "at the end"];
  const table = plainTable(head, 1);
  for (const name of Object.keys(memory)) {
    const moments = [idleMemory, loadedMemory, memory];
    table.push([name, ...moments.map((each) => each[name]?.map(Math.round).join(", "))]);
  }
  if (supervisorMemory !== undefined) {
    table.push(["a supervisor", Math.round(supervisorMemory), "", ""]);
  }
  return table.toString();
}

export function describeConditions(conditions: Conditions): string {
  return [
    `${conditions.processors}, ${conditions.memoryGiB} GiB; ${conditions.kernel}; ${conditions.disk};`,
    `Node.js ${conditions.node}; commit ${conditions.commit}; ${conditions.date};`,
    `load average before the first run ${conditions.loadAverage.toFixed(1)}.`,
  ].join("\n");
}

export function plainTable(head: readonly string[], texts: number): InstanceType<typeof Table> {
  return new Table({
    head: [...head],
    style: { head: [], border: [], compact: true },
    colAligns: head.map((_, column) => (column < texts ? "left" : "right")),
  });
}

function formatted(figure: number | undefined, digits = 0): string {
  return figure === undefined ? "-" : figure.toFixed(digits);
}

function tableOf(runs: readonly RunResult[]): string {
  const head = [
    "run",
    "",
    "per s",
    ": vault",
    ": etcd",
    ": echo",
    "p50 ms",
    "p99 ms",
    "max ms",
    "errors",
  ];
  const table = plainTable([...head, "CPU us", "nodes", "clients", "others", "late ms"], 2);
  for (const result of runs) {
    for (const [place, [name, own]] of Object.entries(result.rounds).entries()) {
      const standing = standingOf(own);
      const ratios = ["vault", "etcd", "echo"].map((other) =>
        name === "holdfast" ? formatted(rateRatio(result, other), 2) : "",
      );
      table.push([
        place === 0 ? result.run.name : "",
        ...[name, Math.round(standing.rate), ...ratios],
        ...[standing.p50, standing.p99, standing.max].map((ms) => formatted(ms, ms < 10 ? 2 : 1)),
        ...[standing.failed, formatted(standing.nodeUs)],
        standing.nodes.map((share) => share.toFixed(2)).join(" "),
        ...[
          formatted(standing.clients, 2),
          formatted(standing.others, 2),
          formatted(standing.loopDelayMs),
        ],
      ]);
    }
  }
  return [
    table.toString(),
    "CPU us: processor time of all nodes for one call. nodes: processors that each of them used, the",
    "leader first. others: of programs that have nothing to do with this. late: the event loop of a",
    "node, p99.9.",
  ].join("\n");
}

/** A table of the goals that were measured. */
export function describeGoals(reached: Reached): string {
  const table = plainTable(["ratio", "measured", "target"], 1);
  for (const [name, { what, better, target }] of Object.entries<Goal>(goals)) {
    const figure = reached[name as GoalName];
    if (figure === undefined) continue;
    table.push([what, figure.toFixed(2), `${better === "more" ? ">=" : "<="} ${target}`]);
  }
  return table.toString();
}

function describeUnmeasured(reached: Reached): string {
  const unmeasured = Object.entries<Goal>(goals)
    .filter(([name]) => reached[name as GoalName] === undefined)
    .map(([, { what, flag }]) => (flag === undefined ? what : `${what} (${flag})`));
  const lines = unmeasured.map((what) => `\n  ${what}`);
  return `Not measured in this run:${lines.join("")}`;
}

function describeSilences(failure: string, gaps: BySubject<readonly number[]>): string {
  const lines = Object.entries(gaps).map(
    ([name, own]) =>
      `  ${name}: median ${formatted(median(own))} ms, most ${formatted(Math.max(...own))} ms ` +
      `(${own.map(Math.round).join(", ")})`,
  );
  return [`leader ${failure}: longest gap between acknowledged writes`, ...lines].join("\n");
}

export function describeSoak(soak: Soak): string {
  const nodes = growthOf(soak).map(
    ({ early, late, isGrowing }) =>
      `  ${formatted(early)} MiB early, ${formatted(late)} MiB late${isGrowing ? " !!! IT GROWS !!!" : ""}`,
  );
  const { minutes, calls, failed } = soak;
  return [
    `${calls} calls in ${minutes} minutes, ${failed} failed; memory of each node:`,
    ...nodes,
  ].join("\n");
}

/** Prominent warnings about slow or failed calls, which are easy to miss in a table. */
function warningsFor(runs: readonly RunResult[]): readonly string[] {
  return runs.flatMap(({ run, rounds }) => {
    const measured = (rounds["holdfast"] ?? []).map((round) => round.measured);
    const longest = Math.max(...measured.map(({ max }) => max));
    // Paced runs are exempt: at a rate that the region cannot sustain, latency grows unbounded.
    const slow =
      longest > timeoutMs && run.isPaced !== true
        ? [`!!! ${run.name}: A CALL TOOK ${Math.round(longest)} ms WHILE ALL WAS WELL !!!`]
        : [];
    const failed = measured.flatMap(({ errors }) =>
      Object.entries(errors).map(
        ([what, count]) => `!!! ${run.name}: ${count} CALLS FAILED: ${what} !!!`,
      ),
    );
    return [...slow, ...failed];
  });
}

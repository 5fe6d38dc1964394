// What a full run says to the goals.
import type { GrpcServer } from "../../src/transport/grpc/server.ts";
import type { RunResult } from "./contest.ts";
import { certifiedEtcd } from "./etcd-region.ts";
import type { Reached } from "./goals.ts";
import { costRatio, latencyRatio, median, rateRatio, slowestRatio, standingOf } from "./ratios.ts";
import type { BenchmarkResult } from "./report.ts";
import { certifiedRun, runName, type Run } from "./runs.ts";

/** The floor is an echo over the server that the nodes have; the other has its name with it. */
export function echoName(server: GrpcServer, ofNodes: GrpcServer): string {
  return server === ofNodes ? "echo" : `echo, ${server}`;
}

type Measured = Pick<BenchmarkResult, "frontEnd" | "runs" | "silences" | "catchUps">;

export function reachedIn({ frontEnd, runs, silences, catchUps }: Measured): Reached {
  const find = (name: string): RunResult | undefined => runs.find(({ run }) => run.name === name);
  const against = (
    place: Pick<Run, "operation" | "nodes" | "concurrency">,
    ratio: (result: RunResult, other: string) => number | undefined,
    other = "etcd",
  ): number | undefined => {
    const result = find(runName(place));
    return result && ratio(result, other);
  };
  const paced = (operation: Run["operation"]): number | undefined => {
    const result = runs.find(({ run }) => run.isPaced === true && run.operation === operation);
    return result && slowestRatio(result, "etcd");
  };
  const certified = find(certifiedRun.name);
  const reads = { operation: "get", nodes: "leader", concurrency: 64 } as const;
  const writes = { ...reads, operation: "put" } as const;
  const [grpcJs, lean] = [echoName("grpc-js", frontEnd), echoName("lean", frontEnd)];
  const silence = (way: keyof typeof silences, figure = median): number | undefined => {
    const { holdfast, etcd } = silences[way] ?? {};
    return holdfast && etcd && figure(holdfast) / figure(etcd);
  };
  const caughtUp = (name: string): number | undefined => catchUps?.followers[name]?.tookMs;
  const [rate, signedRate] = [find(runName(reads)), runs.find(({ run }) => run.isSigned)].map(
    (result) => result && ownStanding(result).rate,
  );
  return {
    readsOnLeader: against(reads, rateRatio),
    readsOnAll: against({ ...reads, nodes: "all nodes" }, rateRatio),
    certifiedReads: certified && rateRatio(certified, certifiedEtcd),
    readCost: against(reads, costRatio, grpcJs),
    echoCost: against(reads, (result, other) => costRatio(result, other, lean), grpcJs),
    writes: against(writes, rateRatio),
    slowWrites: against(writes, slowestRatio),
    writeLatency: against({ ...writes, concurrency: 1 }, latencyRatio),
    readLatency: against({ ...reads, concurrency: 1 }, latencyRatio),
    pacedReads: paced("get"),
    pacedWrites: paced("put"),
    killed: silence("killed"),
    killedWorst: silence("killed", (gaps) => Math.max(...gaps)),
    paused: silence("paused"),
    stopped: silences.stopped?.["holdfast"] && median(silences.stopped["holdfast"]),
    catchUp: quotient(caughtUp("holdfast"), caughtUp("etcd")),
    signedReads: quotient(signedRate, rate),
    readRate: most(runs.filter(({ run }) => run.operation === "get").map(ownStanding), "rate"),
    loopDelay: most(runs.map(ownStanding), "loopDelayMs"),
  };
}

function ownStanding({ rounds }: RunResult): ReturnType<typeof standingOf> {
  return standingOf(rounds["holdfast"] ?? []);
}

function quotient(one: number | undefined, other: number | undefined): number | undefined {
  return one === undefined || other === undefined ? undefined : one / other;
}

function most(
  standings: readonly ReturnType<typeof standingOf>[],
  figure: "rate" | "loopDelayMs",
): number | undefined {
  const known = standings.flatMap((standing) => standing[figure] ?? []);
  return known.length === 0 ? undefined : Math.max(...known);
}

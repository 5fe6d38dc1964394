// What the rounds of a run come to: medians, and how holdfast stands to the others in the same
// round, which says more than any figure alone.
import type { Round, RunResult } from "./contest.ts";
import { quantile } from "./load.ts";
import type { Run } from "./runs.ts";

export interface Standing {
  /** Calls a second. */
  readonly rate: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
  readonly failed: number;
  /** Processor time of all nodes for one call, in microseconds; nothing where there is no /proc. */
  readonly nodeUs: number | undefined;
  /** Processors that each node used, the leader first. */
  readonly nodes: readonly number[];
  readonly clients: number | undefined;
  /** Processors that programs used which have nothing to do with it. */
  readonly others: number | undefined;
  readonly loopDelayMs: number | undefined;
}

/** The median of each figure over the rounds; the worst of `max`, and all that failed. */
export function standingOf(rounds: readonly Round[]): Standing {
  const measured = rounds.map((round) => round.measured);
  const usages = rounds.flatMap(({ usage }) => usage ?? []);
  const [first] = usages;
  return {
    rate: median(measured.map(({ rate }) => rate)),
    p50: median(measured.map(({ p50 }) => p50)),
    p99: median(measured.map(({ p99 }) => p99)),
    max: Math.max(...measured.map(({ max }) => max)),
    failed: measured
      .flatMap(({ errors }) => Object.values(errors))
      .reduce((sum, count) => sum + count, 0),
    nodeUs: medianOf(rounds.map(callCost)),
    nodes: (first?.nodes ?? []).map((_, at) => median(usages.map(({ nodes }) => nodes[at] ?? 0))),
    clients: medianOf(usages.map(({ clients }) => clients)),
    others: medianOf(usages.map((usage) => usage.others)),
    loopDelayMs: medianOf(rounds.map(({ loopDelayMs }) => loopDelayMs)),
  };
}

function callCost({ measured: { rate }, usage }: Round): number | undefined {
  if (usage === undefined || rate === 0) return undefined;
  return (usage.nodes.reduce((sum, share) => sum + share, 0) / rate) * 1_000_000;
}

type Figure = (round: Round) => number | undefined;

/**
 * How many times the figure of the other subject it is: the median of the rounds. Nothing where
 * either was not measured.
 */
function ratio(
  { rounds }: RunResult,
  ours: string,
  other: string,
  figure: Figure,
): number | undefined {
  const theirs = rounds[other];
  const ratios = (rounds[ours] ?? []).map((round, place) => {
    const opposite = theirs?.[place];
    const [one, divisor] = [figure(round), opposite && figure(opposite)];
    return one === undefined || divisor === undefined || divisor === 0 ? undefined : one / divisor;
  });
  return medianOf(ratios);
}

export function rateRatio(result: RunResult, other: string): number | undefined {
  return ratio(result, "holdfast", other, ({ measured }) => measured.rate);
}

/** Of a call's usual latency: less is better. */
export function latencyRatio(result: RunResult, other: string): number | undefined {
  return ratio(result, "holdfast", other, ({ measured }) => measured.p50);
}

/** How many calls there are for the processor time in which the other answers one. */
export function costRatio(result: RunResult, other: string, ours = "holdfast"): number | undefined {
  return ratio(result, other, ours, callCost);
}

/** Half of the best rate of etcd in the runs so far: for calls of this kind, to any node. */
export function halfOfBest(
  results: readonly RunResult[],
  operation: Run["operation"],
): number | undefined {
  const rates = results
    .filter(({ run }) => run.operation === operation)
    .flatMap(({ rounds }) => (rounds["etcd"] === undefined ? [] : standingOf(rounds["etcd"]).rate));
  return rates.length === 0 ? undefined : Math.max(...rates) / 2;
}

/** Runs whose share of the floor has fallen by more than this since a file was written. */
const tolerated = 0.15;

/**
 * What is left of the floor: by processor time, which other programs hardly change, where both
 * results have it, and else by rate.
 */
function floorShares(results: readonly [RunResult, RunResult]): readonly (number | undefined)[] {
  const costs = results.map((result) => costRatio(result, "echo"));
  return costs.includes(undefined) ? results.map((result) => rateRatio(result, "echo")) : costs;
}

/** A sentence for each run that is slower than it was, as the floor of its own run sees it. */
export function fallenBehind(
  before: readonly RunResult[],
  now: readonly RunResult[],
): readonly string[] {
  return now.flatMap((result) => {
    // Of one call at a time, most of the processor time is for what nodes do without any.
    if (result.run.concurrency === 1) return [];
    const then = before.find(({ run }) => run.name === result.run.name);
    const [was, is] = then === undefined ? [] : floorShares([then, result]);
    if (was === undefined || is === undefined || is >= was * (1 - tolerated)) return [];
    return [
      `${result.run.name}: ${is.toPrecision(2)} of the floor, and ${was.toPrecision(2)} before`,
    ];
  });
}

export function median(figures: readonly number[]): number {
  const sorted = figures.toSorted((one, other) => one - other);
  return quantile(sorted, 0.5);
}

/** Of those that there are. */
function medianOf(figures: readonly (number | undefined)[]): number | undefined {
  const known = figures.filter((figure) => figure !== undefined);
  return known.length === 0 ? undefined : median(known);
}

// The flags of `npm run bench`; benchmark.ts says what each of them does.
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import {
  defaultGrpcServer,
  grpcServers,
  type GrpcServer,
} from "../../src/transport/grpc/server.ts";
import { costLoads, type Comparison, type CostLoad } from "./against.ts";
import { resolveCommit } from "./commit-build.ts";
import type { BenchmarkResult } from "./report.ts";

/** Flags that replace the standard runs with another measurement. Each takes a count. */
const others = [
  "large",
  "new-keys",
  "fill",
  "catch-up",
  "listing",
  "leases",
  "questions",
  "scan",
  "console",
  "team",

  "failover",
  "soak",
  "first-reads",
  "rush",
] as const;

export interface Flags {
  readonly length: "quick" | "vault" | "full";
  readonly frontEnd: GrpcServer;
  readonly json: string | undefined;
  readonly chart: string | undefined;
  /** The earlier result to compare with. */
  readonly before: BenchmarkResult | undefined;
  readonly against: Comparison | undefined;
  readonly instead: { readonly what: (typeof others)[number]; readonly count: number } | undefined;
}

/** Throws an error with a message for the user if the flags are invalid. */
export function parseFlags(words: readonly string[]): Flags {
  const { values } = parseArgs({
    args: [...words],
    options: {
      quick: { type: "boolean" },
      vault: { type: "boolean" },
      "front-end": { type: "string", default: defaultGrpcServer },
      json: { type: "string" },
      chart: { type: "string" },
      compare: { type: "string" },
      against: { type: "string" },
      only: { type: "string", default: "" },
      minutes: { type: "string", default: "5" },
      fill: { type: "string" },
      "new-keys": { type: "string" },
      large: { type: "string" },
      "catch-up": { type: "string" },
      leases: { type: "string" },
      listing: { type: "string" },
      questions: { type: "string" },
      scan: { type: "string" },
      console: { type: "string" },
      team: { type: "string" },
      failover: { type: "string" },
      soak: { type: "string" },
      "first-reads": { type: "string" },
      rush: { type: "string" },
    },
    strict: true,
  });
  const what = others.find((name) => values[name] !== undefined);
  return {
    length: (["quick", "vault"] as const).find((name) => values[name] === true) ?? "full",
    frontEnd: frontEndOf(values["front-end"]),
    json: values.json,
    chart: values.chart,
    before: earlierResult(values.compare),
    against:
      values.against === undefined
        ? undefined
        : {
            commit: resolveCommit(values.against),
            loads: loadsOf(values.only),
            minutes: countOf(values.minutes),
          },
    instead: what && { what, count: countOf(values[what] ?? "") },
  };
}

function frontEndOf(word: string): GrpcServer {
  const known = grpcServers.find((each) => each === word);
  if (known !== undefined) return known;
  throw new Error(`${word} is no front-end: there are ${grpcServers.join(" and ")}.`);
}

function loadsOf(pattern: string): readonly CostLoad[] {
  const loads = costLoads.filter(({ name }) => new RegExp(pattern).test(name));
  if (loads.length > 0) return loads;
  const names = costLoads.map(({ name }) => name).join(", ");
  throw new Error(`No load matches ${pattern}. The loads are ${names}.`);
}

function earlierResult(file: string | undefined): BenchmarkResult | undefined {
  return file === undefined
    ? undefined
    : (JSON.parse(readFileSync(file, "utf8")) as BenchmarkResult);
}

function countOf(word: string): number {
  const count = Number(word);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new Error(`${word} is no count.`);
}

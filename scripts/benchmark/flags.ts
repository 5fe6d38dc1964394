// The flags of `npm run bench`.
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import {
  defaultGrpcServer,
  grpcServers,
  type GrpcServer,
} from "../../src/core/transport/grpc/server.ts";
import { costLoads, type Comparison } from "./against.ts";
import { resolveCommit } from "./commit-build.ts";
import { environmentLoads } from "./environment-loads.ts";
import type { PairedLoad } from "./in-turns.ts";
import { keyLoads } from "./key-loads.ts";
import { largeCommands } from "./large-commands.ts";
import type { BenchmarkResult } from "./report.ts";

export const usage = `Usage: npm run bench -- [options]

Starts a region of three nodes, measures it, and prints a table and its conditions.
Where Vault and etcd are installed, three nodes of each take turns with ours.

  --quick         about a minute, instead of the full run; our rates are lower, as nodes warm up less
  --vault         only the runs against Vault, in about ten minutes
    --only REGEX  only the loads of environments and keys that match, such as env-cpu or keys
  --front-end F   serves gRPC with F: grpc-js, or lean
  --json FILE     also writes the results as JSON
  --chart FILE    draws them as an SVG chart
  --compare FILE  fails if a ratio to the echo baseline is 15 % below that in a --json file
  --against C     the cost of a call in the working tree and in commit C instead, with:
    --only REGEX  only the loads whose names match, such as read or aws-role-read;
                  large-set, large-who-can and large-apply run only if this selects them
    --minutes N   how long to measure, 5 by default
  --commands N    N rounds of secret get and run instead: their CPU time, beside vault kv get
  --company N     N applications instead, and ten times as many: each command and each screen
  --installer N   N installations instead: the time to a working command, and the sizes
  --history N     N rounds of history and list --at instead: their CPU time, beside list --show-values
  --environments N  the server's CPU time for environments instead, alone and among N secrets
  --soak N        N minutes of reads and writes instead, ten at least: fails when memory grows
  --large N       one node with N secrets instead: its restart, its memory, its backup
  --leases N      N database logins instead: issued and revoked beside Vault, reads, a backlog
  --questions N   one node with N audit records instead: secret readers, and access offboard
  --copies N      one node with N secrets instead: the search for copies of a credential
  --rotations N   one node with N secrets instead: the hourly search for objections to rotations
  --scan N        one node with N secrets instead: holdfast scan of 1 GB, beside grep
  --team N        one node with N secrets instead: a limited user's list, and many grants
  --shares N      one node with many grants instead: the cost of a read with N shares, and with none
  --syncs N       one node with N syncs instead: their delay, their idle cost, and a shared change
  --sites N       three sites instead, beside Vault: latency, and N silent losses of the leader's
  --failover N    the leader killed N times instead: how long writes are unavailable`;

/** Flags that replace the standard runs with another measurement. Each takes a count. */
const others = [
  "commands",
  "company",
  "installer",
  "history",
  "environments",
  "large",
  "leases",
  "questions",
  "copies",
  "rotations",
  "scan",
  "team",
  "shares",
  "syncs",
  "sites",
  "failover",
  "soak",
] as const;

export interface Flags {
  readonly length: "quick" | "vault" | "full";
  readonly frontEnd: GrpcServer;
  readonly json: string | undefined;
  readonly chart: string | undefined;
  /** The earlier result to compare with. */
  readonly before: BenchmarkResult | undefined;
  readonly against: Comparison | undefined;
  /** The loads that `--vault --only` selects. */
  readonly only: readonly PairedLoad[] | undefined;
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
      commands: { type: "string" },
      company: { type: "string" },
      installer: { type: "string" },
      history: { type: "string" },
      environments: { type: "string" },
      large: { type: "string" },
      leases: { type: "string" },
      questions: { type: "string" },
      copies: { type: "string" },
      rotations: { type: "string" },
      scan: { type: "string" },
      team: { type: "string" },
      shares: { type: "string" },
      syncs: { type: "string" },
      sites: { type: "string" },
      failover: { type: "string" },
      soak: { type: "string" },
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
            ...selectCompared(values.only),
            minutes: countOf(values.minutes),
          },
    only:
      values.vault === true && values.only !== ""
        ? loadsOf([...environmentLoads, ...keyLoads], values.only)
        : undefined,
    instead: what && { what, count: countOf(values[what] ?? "") },
  };
}

function frontEndOf(word: string): GrpcServer {
  const known = grpcServers.find((each) => each === word);
  if (known !== undefined) return known;
  throw new Error(`${word} is no front-end: there are ${grpcServers.join(" and ")}.`);
}

/** The large commands take minutes, so only a pattern selects them. */
function selectCompared(pattern: string): Pick<Comparison, "loads" | "commands"> {
  const selected = pattern === "" ? costLoads : loadsOf([...costLoads, ...largeCommands], pattern);
  return {
    loads: selected.filter((each) => "face" in each),
    commands: selected.filter((each) => "args" in each),
  };
}

function loadsOf<Load extends { readonly name: string }>(
  all: readonly Load[],
  pattern: string,
): readonly Load[] {
  const loads = all.filter(({ name }) => new RegExp(pattern).test(name));
  if (loads.length > 0) return loads;
  const names = all.map(({ name }) => name).join(", ");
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

// The program of `npm run fuzz`.
import { Command, Option } from "commander";
import { grpcServers, type GrpcServer } from "../../src/core/transport/grpc/server.ts";
import { wholeNumber } from "../support/number-options.ts";
import { fuzzedFleet } from "./fuzzed-fleet.ts";
import { describeFailure, describeSummary } from "./run-fuzz.ts";
import { inputsFor, targets } from "./targets.ts";
import type { Target } from "./target.ts";
import { runWatched } from "./watched-fuzz.ts";
import { fuzzWires } from "./wire-fuzz.ts";

const wires = "wire";
const known = [...targets.map(({ name }) => name), wires];

process.exitCode = await main();

async function main(): Promise<number> {
  const { target, ...order } = new Command("npm run fuzz --")
    // Exit code 1 means a finding.
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
    .description("Gives a node malformed inputs, and a hundredth as many malformed connections.")
    .option("--inputs <count>", "how many inputs to generate", wholeNumber, 100_000)
    .option("--seed <seed>", "the seed", wholeNumber, Date.now() % 1_000_000)
    .option("--from <number>", "the first input of the seed to use", wholeNumber, 0)
    .addOption(
      new Option("--target <name>", "what to fuzz").choices([...known, "all"]).default("all"),
    )
    .parse()
    .opts<Order & { target: string }>();
  console.log(`Seed ${order.seed}`);
  const begun = performance.now();
  const failures = await (target === "all" ? runAll(order) : runOne(target, order));
  console.log(`${((performance.now() - begun) / 1000).toFixed(1)} s, ${failures} failed`);
  return failures === 0 ? 0 : 1;
}

/** Resolves with how many targets failed. */
async function runAll(order: Order): Promise<number> {
  let failures = 0;
  for (const target of targets) {
    failures += await runTarget(target, { ...order, inputs: inputsFor(target, order.inputs) });
  }
  return failures + (await runWires({ ...order, inputs: Math.ceil(order.inputs / 100) }));
}

async function runOne(wanted: string, order: Order): Promise<number> {
  const target = targets.find(({ name }) => name === wanted);
  return target === undefined ? runWires(order) : runTarget(target, order);
}

interface Order {
  readonly seed: number;
  readonly inputs: number;
  readonly from: number;
}

async function runTarget(target: Target, order: Order): Promise<0 | 1> {
  const summary = await runWatched({ target, ...order });
  console.log(describeSummary(summary));
  if (summary.failure === undefined) return 0;
  console.error(describeFailure(target.name, summary.failure));
  console.error(summary.failure.cause);
  return 1;
}

async function runWires(order: Order): Promise<0 | 1> {
  for (const server of grpcServers) if ((await runWiresOf(server, order)) === 1) return 1;
  return 0;
}

async function runWiresOf(server: GrpcServer, order: Order): Promise<0 | 1> {
  console.log(`With the gRPC server ${server}:`);
  await using fleet = await fuzzedFleet(server);
  const before = await fleet.pid();
  try {
    const { inputs, seconds, answers } = await fuzzWires(fleet.node, order);
    const shown = [...answers].map(([kind, count]) => `${kind} ${count}`).join(", ");
    console.log(`${wires}: ${inputs} connections in ${seconds.toFixed(1)} s: ${shown}`);
  } catch (error) {
    console.error(error);
    return 1;
  }
  const troubles = fleet.troubles();
  console.error(troubles.join("\n"));
  return troubles.length === 0 && (await fleet.pid()) === before ? 0 : 1;
}

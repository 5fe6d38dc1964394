// The program of `npm run campaign -- model`.
import { Command, Option } from "commander";
import { wholeNumber } from "../support/number-options.ts";
import { compare, type Comparison } from "./compare.ts";
import { nodeInProcess } from "./node-in-process.ts";
import { simulatedNodes } from "./simulated-nodes.ts";
import { threeNodes } from "./three-nodes.ts";

const values = new Command("npm run campaign -- model")
  .description("Compares random sequences of calls with the reference model.")
  .option("--sequences <count>", "how many sequences to run", wholeNumber, 100)
  .option("--seed <seed>", "the seed of the first", wholeNumber, 1)
  .option("--calls <count>", "the calls in each", wholeNumber, 1_000)
  .addOption(
    new Option("--nodes <nodes>", "the region to run them on")
      .choices(["1", "3", "simulated"])
      .default("1"),
  )
  .option("--at-once <count>", "how many run concurrently; real nodes mostly wait", wholeNumber, 1)
  .parse()
  .opts<Record<"sequences" | "seed" | "calls" | "atOnce", number> & { nodes: string }>();

const { calls } = values;
const isRegion = values.nodes !== "1";
const comparison: Omit<Comparison, "open"> = {
  choices: isRegion ? { time: "real", kills: true } : { time: "set", kills: false },
  calls,
  again: (seed) =>
    `npm run campaign -- model --nodes ${values.nodes} --calls ${calls} --sequences 1 --seed ${seed}`,
  shrinks: values.nodes !== "3",
};

function opener(seed: number): Comparison["open"] {
  if (values.nodes === "simulated") return simulatedNodes(seed);
  return isRegion ? threeNodes : nodeInProcess;
}

const total = { answered: 0, refused: 0, unknown: 0 };
const begun = performance.now();
const seeds = Array.from({ length: values.sequences }, (_, at) => values.seed + at);

async function playOn(): Promise<void> {
  for (let seed = seeds.shift(); seed !== undefined; seed = seeds.shift()) {
    const played = await compare(seed, { ...comparison, open: opener(seed) });
    total.answered += played.answered;
    total.refused += played.refused;
    total.unknown += played.unknown;
  }
}

try {
  await Promise.all(Array.from({ length: values.atOnce }, playOn));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
const seconds = ((performance.now() - begun) / 1000).toFixed(1);
console.log(
  `${values.sequences} sequences of ${calls} calls on ${values.nodes} from seed ${values.seed}: ` +
    `${total.answered} answers like the model's, ${total.refused} of them refusals, ` +
    `${total.unknown} asked again for an outcome nobody knew; ${seconds} s`,
);
process.exit(0);

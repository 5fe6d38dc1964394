// The program of `npm run campaign -- policies`.
import { Command } from "commander";
import { wholeNumber } from "../../../support/number-options.ts";
import { compareDecisions } from "./compare-decisions.ts";

const order = new Command("npm run campaign -- policies")
  .description(
    "Compares the policy engine with a naive evaluator, on random policies and requests.",
  )
  .option("--cases <count>", "how many decisions to compare", wholeNumber, 100_000)
  .option("--seed <seed>", "the seed", wholeNumber, 1)
  .parse()
  .opts<{ cases: number; seed: number }>();

const begun = performance.now();
try {
  const allowed = await compareDecisions(order);
  const seconds = ((performance.now() - begun) / 1000).toFixed(1);
  console.log(
    `${order.cases} cases from seed ${order.seed}: all decided alike, ${allowed} of them allowed; ${seconds} s`,
  );
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

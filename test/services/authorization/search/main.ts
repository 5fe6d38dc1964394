// `npm run test:authorization -- --cases 200000 [--seed S] [--only NAME]`: the searches of
// search.test.ts with more cases, which they share.
import { parseArgs } from "node:util";
import { compareDenials } from "./compare-denials.ts";
import { comparePredictions } from "./compare-predictions.ts";
import type { Order } from "./random-region.ts";
import { seekEscalation } from "./seek-escalation.ts";

const { values } = parseArgs({
  options: {
    cases: { type: "string", default: "200000" },
    seed: { type: "string", default: "1" },
    only: { type: "string" },
  },
  strict: true,
});

const searches = Object.entries({
  predictions: comparePredictions,
  denials: async (order: Order) => ({ operationsDenied: (await compareDenials(order)).size }),
  escalation: seekEscalation,
}).filter(([name]) => name === (values.only ?? name));
if (searches.length === 0) throw new Error("--only takes predictions, denials or escalation.");

const cases = Math.ceil(Number(values.cases) / searches.length);
for (const [name, search] of searches) {
  const started = performance.now();
  try {
    const counts = await search({ cases, seed: Number(values.seed) });
    const seconds = ((performance.now() - started) / 1000).toFixed(1);
    console.log(`${name}: ${cases} cases passed in ${seconds} s: ${JSON.stringify(counts)}`);
  } catch (error) {
    console.error(`${name}: ${error instanceof Error ? error.message : String(error)}`);
    process.exitCode = 1;
  }
}

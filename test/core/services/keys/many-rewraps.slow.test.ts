// `SEED=n` runs one seed alone, and `SEEDS=n` so many.
import { seeds } from "../../../features/environments/oracle/generator.ts";
import { describeSearchesDuringRewrap } from "./searches-during-rewrap.ts";

for (const seed of seeds(12)) describeSearchesDuringRewrap(seed);

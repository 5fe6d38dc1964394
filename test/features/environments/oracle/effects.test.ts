import { describe, it } from "mocha";
import { openShop } from "../shop.ts";
import { seeds } from "./generator.ts";
import { Plans } from "./plans.ts";

describe("the effect of a random batch", () => {
  for (const seed of seeds(2)) {
    it(`is what the readers then get, with SEED=${seed}`, async () => {
      await new Plans(await openShop(), seed).run(8);
    });
  }
});

// SEEDS sets the number of seeds, and `--grep 'seed 7$'` repeats one.
import { describe, it } from "mocha";
import { sharedPostgres } from "../../support/postgres-server.ts";
import { playScript } from "./play.ts";

describe("a script of random commands, with a rotated PostgreSQL login", () => {
  for (let seed = 1; seed <= Number(process.env["SEEDS"] ?? 4); seed++) {
    it(`does no harm that it did not ask for, with seed ${seed}`, async function () {
      await playScript(seed, 50, await sharedPostgres(this));
    });
  }
});

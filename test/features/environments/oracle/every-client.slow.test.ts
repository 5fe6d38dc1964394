import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { clients, type Client } from "./clients.ts";
import { seeds } from "./generator.ts";
import { Reading } from "./model.ts";
import { Regions, write } from "./regions.ts";
import { Scenario } from "./scenario.ts";

/** Each round has a variable of its own, and moves an override and the definition's `uses`. */
function roundOf(round: number): Map<string, string> {
  const used = `batches/vendor/KEY${round % 2}`;
  return new Map([
    [used, `key${round}`],
    ["batches/base/HOST", `base${round}`],
    ["batches/base/URL", `${round} {{holdfast:./HOST}} {{holdfast:./ONLY_${round}}}`],
    [`batches/top/ONLY_${round}`, `{{holdfast:${used}}}`],
    [`batches/top/${round % 2 === 0 ? "HOST" : "OTHER"}`, `top${round}`],
    ["batches/top/.environment", JSON.stringify({ include: ["batches/base/"], uses: [used] })],
  ]);
}

describe("every client of an environment", () => {
  let regions: Regions;

  before(async () => {
    regions = await Regions.start();
  });

  after(() => regions.close());

  for (const seed of seeds(1)) {
    it(`agrees with the model in a primary and a standby, with SEED=${seed}`, () =>
      new Scenario(regions, seed).run());
  }

  it("sees all of a batch or none of it", async () => {
    const [caller] = regions.administrators;
    await write(caller.grpc, roundOf(0));
    let isWriting = true;
    const change = async (): Promise<void> => {
      for (let round = 1; round <= 10; round++) {
        const deletions = [...roundOf(round - 1).keys()].map((name) => [name, undefined] as const);
        await write(
          caller.grpc,
          new Map<string, string | undefined>([...deletions, ...roundOf(round)]),
        );
      }
    };
    const read = async (client: Client): Promise<void> => {
      const { variables, message } = await client.read(caller, "batches/top/", "URL");
      assert.ok(variables, `${client.name}: ${message}`);
      const store = roundOf(Number.parseInt(variables["URL"] ?? "", 10));
      const model = new Reading(store, "batches/top/", caller.rights, client.readsOne && "URL");
      assert.deepEqual(variables, model.variables);
      if (isWriting) await read(client);
    };

    const atomic = clients.filter(({ isGradual }) => !isGradual);
    await Promise.all([change().finally(() => (isWriting = false)), ...atomic.map(read)]);
  });
});

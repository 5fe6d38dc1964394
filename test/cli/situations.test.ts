import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { runHoldfast } from "./run-holdfast.ts";

const help = async (line: string) => (await runHoldfast([...line.split(" "), "--help"], {})).stdout;

describe("the help for operators", () => {
  for (const [group, first] of [
    ["region", /\nWhen a region is down:\n +status .*\n(.*\n)*? +failover /],
    ["cluster", /\nWhen a node is down:\n +members /],
  ] as const) {
    it(`of ${group} begins with the bad day, and has a situation for each command`, async () => {
      const text = await help(group);

      assert.match(text.slice(0, text.indexOf("\nWhen ", text.indexOf("\nWhen ") + 1)), first);
      assert.doesNotMatch(text, /^Commands:/m);
    });
  }

  it("says that region compare changes something, and that region status does not", async () => {
    const text = await help("region");

    assert.match(text, /compare .* \[changes\] /);
    assert.match(text, /status +\[reads\] /);
  });

  it("says the same of the commands of an inner group", async () => {
    assert.match(await help("region orphans"), /list .* \[reads\] [^]*adopt .* \[changes\] /);
  });
});

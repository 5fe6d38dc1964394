import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../dev-node.ts";
import { checkRename } from "./rename-oracle.ts";
import { Workspace } from "./workspace.ts";

describe("a rename at a larger scale", () => {
  it("keeps every other value in many random applications, or changes nothing", async () => {
    await using node = await startDevNode();
    const seeds = Number(process.env["SEEDS"] ?? 100);
    let accepted = 0;
    for (let seed = 1; seed <= seeds; seed++) accepted += Number(await checkRename(node, seed));
    assert.ok(accepted > seeds / 4 && accepted < seeds, `${accepted} were accepted`);
  });

  it("changes nothing if the references do not fit into one batch", async () => {
    await using node = await startDevNode();
    const space = new Workspace(node);
    const links = Array.from(
      { length: 499 },
      (_, at) => [`dev/URL_${at}`, "{{holdfast:./OLD}}"] as const,
    );
    await space.store({ "dev/OLD": "x", ...Object.fromEntries(links) });

    const { output } = await space.here("rename OLD NEW -e APP/dev/ --yes");

    assert.match(output, /Nothing was changed: the rename does not fit into one batch/);
  });
});

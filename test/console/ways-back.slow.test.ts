// The console goes back from a random step exactly as the command does.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { DevNode } from "../cli/dev-node.ts";
import { playWaysBack, undo, type Past } from "../cli/environment/ways-back.ts";
import { button } from "./actions.ts";
import { describeConsole } from "./browser.ts";
import { dialogOf, navigate, shown } from "./steps.ts";

describeConsole("the console's ways back from a random step", (harness) => {
  it("give the result of the command", async () => {
    const { fleet, client, region } = harness;
    const node = { folder: fleet.home, environment: fleet.environment(region), client };
    const page = await harness.open();
    const dialog = dialogOf(page);

    const through = (open: (past: Past) => Promise<void>) => async (past: Past) => {
      await navigate(page, `/secrets?folder=${past.space.app}/dev/&tab=activity`);
      await open(past);
      await button(dialog, "Preview").click();
      await shown(dialog, /^Back to /);
      if (await button(dialog, "Change 0 secrets").isVisible()) {
        return { exitCode: 1, isHazard: false, output: await dialog.innerText() };
      }
      const save = dialog.getByRole("button", { name: /^Change \d/, disabled: false });
      const hazard = dialog.getByLabel("Go on anyway");
      await save.or(hazard).first().waitFor();
      const isHazard = await hazard.isVisible();
      if (isHazard) await hazard.check();
      await save.click();
      await dialog.waitFor({ state: "detached" });
      return { exitCode: 0, isHazard, output: "" };
    };
    const ways = {
      undo,
      Undo: through(() => button(page, "Undo").first().click()),
      "Restore to a time": through(async ({ at }) => {
        await button(page, "Restore to a time").click();
        await dialog.getByLabel("Time").fill(at);
        await dialog.getByLabel("Delete the secrets that did not exist before").check();
      }),
    };

    const kinds = new Set<string>();
    for (let seed = 1; seed <= Number(process.env["SEEDS"] ?? 10); seed += 1) {
      kinds.add(await playWaysBack(node as DevNode, seed, ways));
    }

    assert.ok(kinds.isSupersetOf(new Set(["change", "addition or removal"])));
  });
});

import assert from "node:assert/strict";
import { it } from "mocha";
import { button, confirm, link } from "./actions.ts";
import { checkAccessibility, describeConsole } from "./browser.ts";

describeConsole(
  "comparing regions",
  (harness) => {
    it("shows which secrets have a replica, and a replica as read-only", async () => {
      for (const name of ["spread/both", "spread/here"]) {
        await harness.client.createSecret({ name, secretString: "x" });
      }
      const page = await harness.open("/secret/spread/both?tab=replicas");
      await button(page, "Add a replica").click();
      await page.getByRole("combobox").fill("eu-west-1");
      await page.keyboard.press("Tab");
      await confirm(page, "Replicate");
      await page.getByText("In sync").waitFor();

      await page.goto(await harness.url("/compare?by=regions&prefix=spread/"));
      await page.getByRole("row", { name: /spread\/both Primary.*In sync/ }).waitFor();
      await page.getByRole("row", { name: /spread\/here Primary.*No replica/ }).waitFor();
      await checkAccessibility(page);

      const replica = await harness.open("/secret/spread/both", { region: "eu-west-1" });
      await button(replica, "Reveal").waitFor();
      assert.equal(await button(replica, "Reveal and edit").count(), 0);
      await link(replica, "spread").click();
      await replica.getByText("Replica: change it in us-east-1").waitFor();
      assert.equal(await replica.getByLabel("New variable").count(), 0);
    });
  },
  { shape: { regions: ["us-east-1", "eu-west-1"], nodesPerRegion: 1 } },
);

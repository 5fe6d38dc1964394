import assert from "node:assert/strict";
import { it } from "mocha";
import { button, confirm, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, trafficOf } from "./browser.ts";

describeConsole("comparing prefixes", (harness) => {
  it("shows missing and differing keys, and saves staged edits as one batch", async () => {
    const secrets = {
      "cmp/dev/db": '{"host":"dev-host","port":5432,"user":"app"}',
      "cmp/prod/db": '{"host":"prod-host","user":"app"}',
      "cmp/dev/flag": "on",
    };
    for (const [name, secretString] of Object.entries(secrets)) {
      await harness.client.createSecret({ name, secretString });
    }
    const page = await harness.open("/compare?folder=cmp/");
    const row = (name: RegExp) => page.getByRole("row", { name });
    await row(/^flag.*Missing$/).waitFor();
    await button(page, "Read and compare values").click();
    await row(/^host.*Differs$/).waitFor();
    await row(/^port.*Missing$/).waitFor();
    await row(/^user.*Same$/).waitFor();
    assert.equal(await page.getByText("prod-host").count(), 0);
    await button(page, "Reveal values").click();
    await page.getByText("prod-host").waitFor();

    for (const cell of ["cmp/prod/db port", "cmp/prod/flag"]) {
      await button(page, `Edit ${cell}`).click();
      await confirm(page, "Copy from cmp/dev");
    }
    await row(/^port.*added.*Same$/).waitFor();
    await checkAccessibility(page);
    const secretString = '{"host":"new-host","user":"app"}';
    await harness.client.putSecretValue({ secretId: "cmp/prod/db", secretString });
    await button(page, "Review 2 changes").click();
    await button(page, "Save all").click();
    await page.getByText("Changed by someone else").waitFor();
    await assert.rejects(storedValue(harness, "cmp/prod/flag"), { code: "secret_not_found" });

    await button(page, "Continue from the latest versions").click();
    await confirm(page, "Save all");
    const merged = '{"host":"new-host","user":"app","port":5432}';
    assert.equal(await storedValue(harness, "cmp/prod/db"), merged);
    assert.equal(await storedValue(harness, "cmp/prod/flag"), "on");
    const batches = (await trafficOf(page)).filter(({ url }) => url.endsWith("ChangeSecrets"));
    assert.equal(batches.length, 2);
  });
});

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
    });
  },
  { shape: { regions: ["us-east-1", "eu-west-1"], nodesPerRegion: 1 } },
);

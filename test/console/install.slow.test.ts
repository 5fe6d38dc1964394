import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "mocha";
import { installLines } from "../../src/contract/install-line.ts";
import { startServingNode } from "../features/installer/serving-node.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";

describeConsole("the installer's line in the console", (harness) => {
  it("is on the sign-in page and in the user's menu, with the private CA", async () => {
    await using node = await startServingNode();
    const lines = installLines(node.origin, readFileSync(node.caFile, "utf8")).join("\n");
    const page = await harness.open("/", { token: null, origins: [node.origin] });

    await page.goto(`${node.origin}/console/`);

    assert.equal(await page.locator("pre").innerText(), lines);
    await checkAccessibility(page);
    await screenshot(page, "install-sign-in");

    await page
      .getByLabel("Token", { exact: true })
      .fill(String(node.environment["HOLDFAST_TOKEN"]));
    await page.getByRole("button", { name: "Sign in", exact: true }).click();
    await page
      .getByRole("button", { name: /^Signed in as/ })
      .first()
      .click();
    await page.getByRole("menuitem", { name: "Install the command line" }).click();

    assert.equal(await page.getByRole("dialog").locator("pre").innerText(), lines);
    await checkAccessibility(page);
    await screenshot(page, "install-dialog");
    await page.close();
  });

  it("asks for the file of a private CA that the node does not know", async () => {
    const page = await harness.open("/", { token: null });

    assert.match(await page.locator("pre").innerText(), /^curl -fsSL --cacert ca\.pem https:/);
  });
});

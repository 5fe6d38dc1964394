import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { it } from "mocha";
import { button, link } from "./actions.ts";
import { checkAccessibility, describeConsole, trafficOf } from "./browser.ts";

describeConsole("the console's frame", (harness) => {
  it("reaches secrets, screens and actions from the keyboard, and goes back", async () => {
    await harness.client.createSecret({ name: "palette/zebra-key" });
    const page = await harness.open("/secrets/deleted");
    const choose = async (typed: string): Promise<void> => {
      await page.keyboard.press("Control+k");
      await page.locator("[role=combobox]:focus").waitFor();
      await page.keyboard.type(typed);
      await page.keyboard.press("Enter");
      await page.getByRole("dialog").waitFor({ state: "detached" });
    };
    await page.getByRole("heading", { name: "Deleted secrets" }).waitFor();

    await choose("zebr");
    await page.getByRole("heading", { name: "palette/zebra-key" }).waitFor();
    await choose("light and dark");
    await page.locator("body.awsui-dark-mode").waitFor();
    await page.keyboard.press("Control+k");
    await page.locator("[role=combobox]:focus").waitFor();
    await page.keyboard.type("e");
    await page.keyboard.press("ArrowDown");
    await page.locator("#command-1[aria-selected=true]").waitFor();
    await checkAccessibility(page);
    await page.keyboard.press("Escape");

    await page.goBack();
    await page.getByRole("heading", { name: "Deleted secrets" }).waitFor();
    const loads = (await trafficOf(page)).filter(({ url }) => url.endsWith("/api/session"));
    assert.equal(loads.length, 1, "the page was loaded once");
  });

  it("lets no late permission move a link or undo a navigation", async () => {
    const page = await harness.open("/secrets", { token: await harness.createUser("hasty") });
    const gate = new EventEmitter();
    const [permissions, code] = [once(gate, "permissions"), once(gate, "code")];
    await page.route("**/CheckPermissions", (route) => permissions.then(() => route.continue()));
    await page.goto(await harness.url("/"));
    await page.locator("main").getByText("Loading").waitFor();
    assert.equal(await link(page, "Secrets").count(), 0);

    await page.route("**/assets/*.js", (route) => code.then(() => route.continue()));
    await page.evaluate(`history.pushState({ ...history.state }, "", "/console/keys");
      dispatchEvent(new PopStateEvent("popstate"));`);
    gate.emit("permissions");
    await link(page, "Secrets").waitFor();
    gate.emit("code");
    await page.getByRole("heading", { level: 1, name: "Keys" }).waitFor();
  });

  it("shows a restricted user only what they may do", async () => {
    await harness.client.createSecret({ name: "narrow/open", secretString: "for-the-reader" });
    await harness.client.createSecret({ name: "narrow/closed", secretString: "x" });
    const Action = ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"];
    const Resource = "arn:aws:secretsmanager:*:*:secret:narrow/open-*";
    const token = await harness.createUser("narrow", [{ Effect: "Allow", Action, Resource }]);
    const page = await harness.open("/secrets", { token });

    await page.getByLabel("Name of a secret").fill("narrow/open");
    assert.equal(await link(page, "Create secret").count(), 0);
    await page.keyboard.press("Enter");
    await button(page, "Reveal").click();
    await page.getByText("for-the-reader").waitFor();
    const offered = await page.locator("main").getByRole("button").allInnerTexts();
    assert.deepEqual(
      offered.filter((text) => /edit|delete|set/i.test(text)),
      [],
    );
    const tabs = await page.getByRole("tab").allInnerTexts();
    assert.deepEqual(tabs, ["Value", "More"]);
    await page.getByRole("tab", { name: "More" }).click();
    await page.getByRole("tab", { name: "Code" }).waitFor();
    assert.deepEqual(await page.getByRole("tab").allInnerTexts(), [...tabs, "Details", "Code"]);

    await page.goto(await harness.url("/secret/narrow/closed"));
    await page.getByText("You may not see this secret").waitFor();
  });
});

describeConsole(
  "the console's size",
  (harness) => {
    const firstPages = {
      list: ["/secrets", "size/"],
      grid: ["/secrets?folder=size/", "Open size/a"],
    };
    for (const [kind, [path = "", name = ""]] of Object.entries(firstPages)) {
      it(`loads at most 600 KB before the first ${kind}`, async () => {
        const versions = [{ secretString: "x" }];
        await harness.client.changeSecrets({
          changes: [{ name: "size/a", action: "put", versions }],
        });
        const page = await harness.open(path);
        await link(page, name).waitFor();

        const sizes = await page.evaluate<number[]>(
          `performance.getEntries().flatMap(({ encodedBodySize }) => encodedBodySize ?? [])`,
        );
        const bytes = sizes.reduce((sum, size) => sum + size);
        assert.ok(bytes > 100_000 && bytes <= 600_000, `${bytes} bytes`);
      });
    }
  },
  // A cluster of its own, because the listings count too.
  { shape: { regions: ["eu-west-1"], nodesPerRegion: 1 } },
);

// The daily tasks and their clicks, by people who sign in by single sign-on with the least grant.
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { button, confirm, link, storedValue } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { clicksOf, importFile, promote, review, rowOf, save, typeInto } from "./grid-steps.ts";
import { clientSecret, startIdentityProvider, type IdentityProvider } from "./identity-provider.ts";
import { signOn } from "./sign-on.ts";
import { dialogOf, shown, submitDialog } from "./steps.ts";

/** A group, although it is named like an address. */
const platform = "platform@example.com";
const accounts = { dana: ["developers"], lee: ["leads"], quinn: ["qa"], ada: [platform] };
const five = ["A_KEY", "B_KEY", "C_KEY", "D_KEY", "E_KEY"];

describeConsole(
  "a team's daily work",
  function (harness) {
    this.bail(true);
    let provider: IdentityProvider;
    const as = (person: string, path?: string) => signOn(harness, provider, person, path);
    const stored = (folder: string) =>
      Promise.all(five.map((name) => storedValue(harness, folder + name)));

    before(async () => {
      provider = await startIdentityProvider([await harness.url("/api/sso/callback")], accounts);
    });
    after(() => provider[Symbol.asyncDispose]());

    it("begins with an application, in an empty region", async () => {
      const page = await harness.open("/");
      await shown(page, "Create your first application");
      await screenshot(page, "first-application");
      await submitDialog(page, ["Create application"], { Name: "shop" });
      await importFile(page, "LIVE_KEY=only-in-production\n");
      await page.getByRole("radio", { name: "shop/prod/" }).check();
      await button(dialogOf(page), "Review").click();
      await save(page, 1);

      assert.equal(await storedValue(harness, "shop/prod/LIVE_KEY"), "only-in-production");
      await button(page, "Edit shop/staging/LIVE_KEY").waitFor();
    });

    it("sets up single sign-on in one form, whose test names a mistake", async () => {
      const page = await harness.open("/team", { origins: [provider.issuer] });
      await shown(page, await harness.url("/api/sso/callback"));
      const test = () => button(page, "Test sign-in with company").click();
      await submitDialog(page, ["Set up single sign-on"], {
        Issuer: provider.issuer,
        "Client ID": "holdfast",
        "Client secret": "mistyped",
        "Further scopes": "groups",
        "CA certificates": provider.ca,
      });
      await test();
      await link(page, "ada").click();
      await shown(page, /invalid_client|challenge/);

      await button(page, "Edit company").click();
      await dialogOf(page).getByLabel("Client secret").fill(clientSecret);
      await confirm(page, "Save");
      await test();

      await shown(page, "The test of company signed in ada@example.com");
      await shown(page, `Groups: ${platform}.`);
      await page.getByRole("button", { name: /^Signed in as .*user\/admin/ }).waitFor();
      await harness.client.createPrincipal({ principal: "role/team-administrator" });
      const add = async (name: string, who: string) => {
        await button(page, "Add administrator").click();
        await dialogOf(page).getByLabel("Group or address").fill(who);
        await page.getByRole("radio", { name }).check();
        await button(dialogOf(page), "Add administrator").click();
      };
      await add("Group", platform);
      await shown(page, "exists for another purpose");
      await harness.client.deletePrincipal({ principal: "role/team-administrator" });
      await confirm(page, "Add administrator");
      await add("Person", "sam@example.com");
      await page.getByRole("row", { name: "sam@example.com Person" }).waitFor();
      await page.getByRole("row", { name: `${platform} Group` }).waitFor();
      await checkAccessibility(page);
      await screenshot(page, "team");
    });

    it("lets that administrator grant, add a rule and create a CI token", async () => {
      const page = await as("ada", "/team");
      const grants = [
        ["developers", "Write", "shop/dev/"],
        ["developers", "Write", "shop/staging/"],
      ];
      await submitDialog(page, ["Add lead"], { Lead: "leads", Application: "shop" });
      await shown(page, "now owns shop/.");
      for (const [group = "", level = "", folder = ""] of grants) {
        await button(page, "Grant access").click();
        await page.getByRole("radio", { name: level }).check();
        await dialogOf(page).getByLabel("To").first().fill(group);
        await dialogOf(page).getByLabel("Folder or secret").fill(folder);
        await page.keyboard.press("Tab");
        await confirm(page, "Grant access");
      }
      const rule = {
        "Folder or secret": "shop/prod/",
        Approvers: "leads",
        Requesters: "developers",
      };
      await submitDialog(page, ["Add rule"], rule);
      await shown(page, "Saved the rule.");
      await submitDialog(page, ["Create CI token"], { Folder: "shop/prod/" });
      const token = await page.getByText(/^hft_/).innerText();

      const { rules } = await harness.client.listApprovalRules({});
      assert.deepEqual(rules[0]?.requesters, ["company:group/developers"]);
      const ci = harness.clientFor({ token });
      const secretId = "shop/prod/LIVE_KEY";
      assert.equal((await ci.getSecretValue({ secretId })).secretString, "only-in-production");
      await assert.rejects(ci.deleteSecret({ secretId }), { code: "access_denied" });

      await page.reload();
      await page.getByRole("tab", { name: "People" }).click();
      await shown(page.getByRole("row", { name: /ada@example.com/ }), /^Administrator/);
    });

    it("imports an environment in 3 clicks", async () => {
      const page = await as("dana");
      await link(page, "dev").click();
      await shown(page, "No variables yet");
      const file = `\ufeff${five.map((name) => `${name}=first\r\n`).join("")}PORT=3000\r\nSPARE=\r\n`;

      const clicks = await clicksOf(page, async () => {
        await importFile(page, file);
        await save(page, 7);
      });

      // One more is in the browser's own dialog.
      assert.equal(clicks + 1, 3);
      assert.deepEqual(await stored("shop/dev/"), Array(5).fill("first"));
      await shown(rowOf(page, "PORT"), "3000");
      await button(page, "Reveal shop/dev/SPARE").click();
      await shown(rowOf(page, "SPARE"), "Empty");
    });

    it("changes five values in 7 clicks, without reading one", async () => {
      const page = await as("dana", "/secrets?folder=shop/dev/");

      const clicks = await clicksOf(page, async () => {
        for (const name of five) await typeInto(page, `shop/dev/${name}`, "second");
        await review(page);
        await save(page, 5);
      });

      assert.equal(clicks, 7);
      assert.deepEqual(await stored("shop/dev/"), Array(5).fill("second"));
      const responses = (await trafficOf(page)).map(({ responseBody }) => responseBody);
      assert.doesNotMatch(responses.join(), /"first"/);
    });

    it("changes five values with the keyboard alone", async () => {
      const page = await as("dana", "/secrets?folder=shop/dev/");
      await button(page, "Edit shop/dev/A_KEY").waitFor();
      const tabTo = async (selector: string) => {
        for (let left = 30; (await page.locator(`${selector}:focus`).count()) === 0; left -= 1) {
          assert.ok(left > 0, selector);
          await page.keyboard.press("Tab");
        }
      };

      const clicks = await clicksOf(page, async () => {
        await page.keyboard.press("/");
        await tabTo("textarea");
        await page.keyboard.type("third\n".repeat(4));
        await page.keyboard.type("third");
        await page.keyboard.press("Control+Enter");
        await button(page, "Save 5 changes").and(page.locator(":enabled")).waitFor();
        await tabTo("button[form]");
        await page.keyboard.press("Enter");
        await shown(page, "Saved 5 changes.");
      });

      assert.equal(clicks, 0);
      assert.deepEqual(await stored("shop/dev/"), Array(5).fill("third"));
    });

    it("promotes five values in 8 clicks, and undoes that", async () => {
      const page = await as("dana", "/secrets?folder=shop/");
      await shown(rowOf(page, "A_KEY"), "Missing");

      const clicks = await clicksOf(page, async () => {
        await promote(page, five, "From dev to staging");
        await save(page, 5);
      });

      assert.equal(clicks, 8);
      assert.deepEqual(await stored("shop/staging/"), Array(5).fill("third"));
      await screenshot(page, "developer");
      await button(page, "Undo").click();
      await button(dialogOf(page), "Preview").click();
      await confirm(page, "Change 5 secrets");
      await assert.rejects(storedValue(harness, "shop/staging/A_KEY"), /marked for deletion/);
    });

    it("gives a group access to an environment in 4 clicks", async () => {
      const page = await as("lee", "/secrets?folder=shop/staging/");

      const clicks = await clicksOf(page, async () => {
        await button(page, "Grant access").click();
        await dialogOf(page).getByLabel("To").first().click();
        await page.keyboard.type("qa");
        await page.getByRole("radio", { name: "Write" }).check();
        await confirm(page, "Grant access");
      });

      assert.equal(clicks, 4);
      const quinn = await as("quinn");
      await link(quinn, "staging").click();
      await quinn.getByLabel("New variable").fill("QA_KEY=by-quinn");
      await quinn.keyboard.press("Enter");
      await review(quinn);
      await save(quinn, 1);
      assert.equal(await storedValue(harness, "shop/staging/QA_KEY"), "by-quinn");
      assert.doesNotMatch(JSON.stringify(await trafficOf(quinn)), /shop\/(prod|dev)/);
    });

    it("shows a developer production as locked, and no regions", async () => {
      const page = await as("dana");
      await button(page, "Request access to shop/prod/").click();
      await dialogOf(page).getByLabel("Reason").fill("Checkout fails");
      await confirm(page, "Request access");
      await screenshot(page, "applications");

      assert.equal(await link(page, "Regions and cluster").count(), 0);
      assert.equal(await page.getByLabel("Primary region").count(), 0);
      assert.doesNotMatch(JSON.stringify(await trafficOf(page)), /LIVE_KEY/);
      const [{ id = "", prefix } = {}] = (await harness.client.listAccessRequests({})).requests;
      assert.equal(prefix, "shop/prod/");
      const lee = await as("lee", `/requests?id=${id}`);
      await lee.getByRole("button", { name: /^Approve the request of dana@example.com/ }).click();
      await confirm(lee, "Approve");
      await lee.getByRole("tab", { name: "People" }).click();
      await shown(lee.getByRole("row", { name: /dana@/ }), /read shop\/prod\/ until /);
      await page.goto(await harness.url("/secrets?folder=shop/"));
      await button(page, "Reveal shop/prod/LIVE_KEY").click();
      await shown(page, "only-in-production");
    });

    it("lets only an administrator test the sign-in", async () => {
      const page = await as("dana");
      await link(page, "dev").waitFor();
      const body = { provider: "company", path: "/console/", test: true };

      const response = await page.request.post(await harness.url("/api/sso/start"), {
        headers: { "x-holdfast-console": "user" },
        // oxlint-disable-next-line id-denylist -- Playwright's name
        data: body,
      });

      assert.match(await response.text(), /Only those who may set up single sign-on/);
    });
  },
  // A cluster of its own.
  { shape: { regions: ["eu-west-1"], nodesPerRegion: 1 } },
);

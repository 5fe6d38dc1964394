// The matrix of an application's access, and the pages that offer to share a source.
import assert from "node:assert/strict";
import { it } from "mocha";
import type { Locator, Page } from "playwright-core";
import { button, confirm } from "./actions.ts";
import { brokenWords, checkAccessibility, describeConsole, screenshot } from "./browser.ts";
import { review, save, typeInto } from "./grid-steps.ts";
import { dialogOf, navigate, shown, submitDialog } from "./steps.ts";

const stages = ["dev", "staging", "prod"];
const accessTab = (application: string) => `/secrets?folder=${application}/&tab=access`;

function levelOf(page: Page, holder: string, folder: string): Locator {
  return page.getByLabel(`Level of ${holder} on ${folder}`, { exact: true });
}

function cellOf(page: Page, holder: string, folder: string): Locator {
  return page.getByRole("cell").filter({ has: levelOf(page, holder, folder) });
}

async function addHolder(page: Page, holder: string, levels: Record<string, string>) {
  await button(page, "Add holder").click();
  await page.getByRole("combobox", { name: "New holder", exact: true }).last().fill(holder);
  await page.keyboard.press("Tab");
  for (const [folder, level] of Object.entries(levels)) {
    await levelOf(page, holder, folder).selectOption(level);
  }
}

async function saveMatrix(page: Page): Promise<void> {
  await page.getByRole("button", { name: /^Save \d/ }).click();
  await button(page, "Discard").waitFor({ state: "detached" });
}

async function manage(page: Page, folder: string, name: string): Promise<void> {
  await button(page, `Manage ${folder}`).click();
  await page.getByRole("menuitem", { name }).click();
}

describeConsole(
  "shares in the console",
  (harness) => {
    const create = (name: string) => harness.client.createSecret({ name, secretString: "x" });

    /** Each environment includes the folder of its stage in `base`. */
    async function createApplications(names: readonly string[], base: string): Promise<void> {
      for (const stage of stages) {
        await create(`${base}/${stage}/COMMON`);
        for (const name of names) {
          await create(`${name}/${stage}/OWN`);
          const versions = [{ secretString: JSON.stringify({ include: [`${base}/${stage}/`] }) }];
          const tags = [{ key: "holdfast:environment", value: "true" }];
          const change = {
            name: `${name}/${stage}/.environment`,
            action: "create",
            versions,
            tags,
          };
          await harness.client.changeSecrets({ changes: [change] });
        }
      }
    }

    async function userWith(name: string, level: string, prefix: string): Promise<string> {
      const token = await harness.createUser(name);
      await harness.client.putGrant({ holder: `user/${name}`, level, prefix });
      return token;
    }

    async function runs(token: string, secretId: string): Promise<boolean> {
      try {
        const { secretString = "" } = await harness
          .clientFor({ token })
          .getSecretValue({ secretId });
        return secretString.includes('"COMMON":"x"');
      } catch (error) {
        assert.match(String(error), /not authorized|may not/);
        return false;
      }
    }

    async function sharedWith(readersOf: string) {
      const { grants } = await harness.client.listGrants({ readersOf });
      return grants.map(({ prefix }) => prefix);
    }

    it("opens three services to developers, leads and CI with at most 12 forms", async () => {
      const services = ["cart", "ledger", "mailer"];
      await createApplications(services, "common");
      const tokens = new Map<string, string>();
      for (const name of ["coders", "chiefs"]) {
        const group = `group/${name}`;
        tokens.set(group, await harness.createUser(name));
        await harness.client.createGroup({ group });
        await harness.client.addToGroup({ group, principal: `user/${name}` });
      }
      const page = await harness.open("/team");
      // Every click or selection that leads to a change on the server counts as one form.
      await page.evaluate(`{
      const send = fetch;
      let input;
      window.forms = new Set();
      for (const type of ["pointerdown", "change"]) addEventListener(type, (event) => (input = event), true);
      window.fetch = (url, options) => {
        if (/call.(Put|Create|Delete|Change)/.test(url) && !options.body.includes('"dryRun":true')) forms.add(input);
        return send(url, options);
      };
    }`);
      /** Returns who runs which environment, after comparing each cell with a real read. */
      const runners = async (service: string, holders: readonly string[]): Promise<string[]> => {
        const found = [];
        for (const holder of holders) {
          for (const stage of stages) {
            const folder = `${service}/${stage}/`;
            // The row of a service token has no control, because its level is fixed.
            const row = page
              .getByRole("region", { name: "Access" })
              .getByRole("row", { name: holder });
            const cell = row.getByRole("cell").nth(stages.indexOf(stage) + 1);
            const level = await cell.locator("[data-level]").getAttribute("data-level");
            const isSaid = level !== "–" && !/Cannot run|Not checked/.test(await cell.innerText());
            assert.equal(
              await runs(tokens.get(holder) ?? "", folder),
              isSaid,
              `${holder} ${folder}`,
            );
            if (isSaid) found.push(`${holder} ${stage}`);
          }
        }
        return found;
      };

      for (const service of services) {
        const [ci, prod] = [`${service}-ci`, `${service}/prod/`];
        await navigate(page, "/team");
        await submitDialog(page, ["Create CI token"], {
          Name: `${service}-ci`,
          Folder: prod,
        });
        tokens.set(ci, await page.getByText(/^hft_/).innerText());
        await shown(dialogOf(page), "This access lacks common/prod/");
        await button(dialogOf(page), "Share").click();
        await page.getByText("This access lacks").waitFor({ state: "detached" });
        await confirm(page, "Done");

        await navigate(page, accessTab(service));
        await addHolder(page, "group/coders", {
          [`${service}/dev/`]: "write",
          [`${service}/staging/`]: "read",
        });
        await addHolder(page, "group/chiefs", { [`${service}/`]: "manage" });
        await saveMatrix(page);
        const holders = ["group/coders", "group/chiefs", ci];
        // After the first service, the groups already read the common folders through its shares.
        if (service === "cart") {
          assert.deepEqual(await runners(service, holders), ["group/chiefs prod", `${ci} prod`]);
          await submitDialog(page, ["Share all", "Share"]);
          await button(page, "Share all").waitFor({ state: "detached" });
        }
        assert.deepEqual(await runners(service, holders), [
          ...["group/coders dev", "group/coders staging"],
          ...stages.map((stage) => `group/chiefs ${stage}`),
          `${ci} prod`,
        ]);
      }
      assert.equal(await page.evaluate("forms.size"), 10);
    });

    it("explains the cells of 15 holders, and changes them in place", async () => {
      await createApplications(["depot"], "base");
      const names = "ada ben cleo dana emil femi gita hugo ines storefront nightly-reports".split(
        " ",
      );
      for (const [at, name] of names.entries()) {
        await userWith(`depot-${name}`, at % 2 ? "read" : "write", `depot/${stages[at % 2]}/`);
      }
      await userWith("depot-lead", "manage", "depot/");
      await userWith("depot-auditor", "list", "depot/");
      const ci = await userWith("depot-ci", "read", "depot/prod/");
      const onCall = await userWith("depot-on-call", "list", "depot/prod/");
      const [holder, prefix] = ["user/depot-on-call", "depot/prod/"];
      await harness.client.putGrant({ holder, prefix, level: "read", durationSeconds: 7_200 });
      for (const stage of ["dev", "staging"]) {
        await harness.client.putGrant({
          holder: `readers/depot/${stage}/`,
          level: "read",
          prefix: `base/${stage}/`,
        });
      }
      const page = await harness.open(accessTab("depot"));

      await shown(cellOf(page, "user/depot-lead", prefix), "from depot/");
      assert.match(
        await cellOf(page, holder, prefix).innerText(),
        /expires in.*also list.*Cannot run/s,
      );
      assert.doesNotMatch(await cellOf(page, "user/depot-auditor", prefix).innerText(), /Cannot/);
      assert.equal(await page.getByRole("rowheader", { name: "depot" }).count(), 15);
      await checkAccessibility(page);
      await screenshot(page, "matrix");
      await page.setViewportSize({ width: 390, height: 844 });
      assert.deepEqual(await brokenWords(page), []);

      await button(cellOf(page, holder, prefix), "Share").click();
      await confirm(page, "Share");
      assert.equal(await runs(onCall, prefix), true);
      await levelOf(page, holder, prefix).selectOption("revoke");
      await levelOf(page, "user/depot-ci", prefix).selectOption("list");
      await addHolder(page, "user/depot-new", { [prefix]: "read" });
      await button(page, "Save 3 changes").click();
      await shown(page, "The highlighted cells are not saved.");
      await button(page, "Save 2 changes").waitFor();
      assert.deepEqual([await runs(ci, prefix), await runs(onCall, prefix)], [false, true]);
      const added = await harness.createUser("depot-new");
      await saveMatrix(page);
      assert.deepEqual([await runs(added, prefix), await runs(onCall, prefix)], [true, false]);

      const own = await harness.open(accessTab("depot"), { token: added });
      await own.getByRole("row", { name: /depot-new.*read/ }).waitFor();
      assert.equal(await own.getByRole("combobox").or(button(own, "Add holder")).count(), 0);
    });

    it("says what a grant, a rule and a request lack, and then what they also open", async () => {
      await createApplications(["dock"], "pier");
      const token = await userWith("dock-lead", "manage", "dock/");
      const requester = await harness.createUser("dock-hand");
      await harness.createUser("dock-ci");
      const lead = await harness.open(accessTab("dock/prod"), { token });
      await submitDialog(lead, ["Grant access"], { To: "user/dock-ci" });
      await shown(lead, "holdfast access grant readers/dock/prod/ read pier/prod/");
      assert.equal(await lead.getByRole("checkbox").count(), 0);

      const page = await harness.open(accessTab("dock/prod"));
      await submitDialog(page, ["Add rule"], {
        Approvers: "user/dock-lead",
        Requesters: "user/dock-hand",
      });
      await shown(page, "This access lacks pier/prod/");
      const wanted = {
        prefix: "dock/prod/",
        level: "read",
        reason: "Outage",
        durationSeconds: 900,
      };
      await harness.clientFor({ token: requester }).requestAccess(wanted);
      await navigate(lead, "/requests");
      await shown(lead, "Lacks pier/prod/");

      await button(page.getByRole("row", { name: "dock-ci" }), "Share").click();
      await confirm(page, "Share");
      for (const name of ["Grants", "Approval rules"]) {
        await shown(page.getByRole("table", { name }), "Also opens pier/prod/");
      }
      await shown(lead, "Also opens pier/prod/");
      const denials = await harness.client.searchAudit({
        principal: "user/dock-lead",
        outcome: "denied",
      });
      assert.deepEqual(denials.records, []);
    });

    it("shares an added source only with consent, and ends that share with its source", async () => {
      await createApplications(["forge"], "ore");
      await create("coal/FUEL");
      const page = await harness.open("/secrets?folder=forge/");
      const box = (name: string) => dialogOf(page).getByRole("checkbox", { name });
      const edit = async (change: () => Promise<void>, offer: string, consent: "yes" | "no") => {
        await navigate(page, "/secrets?folder=forge/");
        await manage(page, "forge/prod/", "Includes and offline use");
        await change();
        await button(dialogOf(page), "Save").click();
        await (consent === "yes" ? box(offer).check() : box(offer).waitFor());
        await confirm(page, "Confirm");
        return sharedWith("forge/prod/");
      };
      const add = () => dialogOf(page).getByLabel("Another folder").fill("coal");

      assert.deepEqual(await edit(add, "Share coal/", "yes"), ["coal/"]);
      await navigate(page, "/secrets?folder=forge/");
      await manage(page, "forge/prod/", "Includes and offline use");
      await box("coal/").uncheck();
      await button(dialogOf(page), "Save").click();
      await shown(dialogOf(page), "the share of coal/ with the readers of forge/prod/ ends");
      await confirm(page, "Confirm");
      assert.deepEqual(await sharedWith("forge/prod/"), []);
      assert.deepEqual(await edit(add, "Share coal/", "no"), []);

      await harness.client.putGrant({
        holder: "readers/forge/dev/",
        level: "read",
        prefix: "ore/dev/",
      });
      await manage(page, "forge/dev/", "Delete environment");
      await dialogOf(page).getByLabel("To confirm").fill("dev");
      await button(dialogOf(page), "Delete environment").click();
      await shown(dialogOf(page), "ore/dev/ stays shared");
      await confirm(page, "Confirm");
      assert.deepEqual(await sharedWith("forge/dev/"), ["ore/dev/"]);
    });

    it("offers to share the secret that a new reference needs", async () => {
      await createApplications(["loom"], "wool");
      await create("dye/KEY");
      const token = await userWith("loom-ci", "read", "loom/prod/");
      await harness.client.putGrant({
        holder: "readers/loom/prod/",
        level: "read",
        prefix: "wool/prod/",
      });
      const page = await harness.open("/secrets?folder=loom/");

      await typeInto(page, "loom/prod/OWN", "{{holdfast:dye/KEY}}");
      await review(page);
      await page.getByRole("checkbox", { name: "Share dye/KEY" }).check();
      await screenshot(page, "share-offer");
      await save(page, 1);

      assert.equal(await runs(token, "loom/prod/"), true);
    });
  },
  // A cluster of its own.
  { shape: { regions: ["us-west-1"], nodesPerRegion: 1 } },
);

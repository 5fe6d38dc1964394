// After a failover has lost changes, an operator decides once for each environment.
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { storeAll } from "../support/defined-environment.ts";
import { until } from "../support/waiting.ts";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import { dialogOf, shown } from "./steps.ts";

const [primary, standby] = ["us-west-1", "eu-north-1"];
/** The browser settles the first application, and the command line the second. */
const apps = ["shop", "blog"];

describeConsole(
  "the orphans of environments",
  (harness) => {
    async function type(line: string, region = primary): Promise<string> {
      const environment = { ...harness.fleet.environment(region), HOLDFAST_OTHER_REGIONS: "" };
      const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), { environment });
      return `${exitCode} ${stdout}${stderr}`;
    }
    const stop = (region: string) => harness.fleet.stop({ kind: "region", region }, "at_once");
    async function start(region: string): Promise<void> {
      await harness.fleet.start({ kind: "region", region });
      await harness.fleet.waitReady({ part: { kind: "region", region } });
    }
    const exported = (folder: string) => type(`export - -e ${folder}`);

    async function assertSettled(app: string): Promise<void> {
      assert.match(await exported(`${app}/prod/`), /^0 MODE=lost-canary\nNEW=key\nURL=key\n/);
      assert.match(await exported(`${app}/dev/`), /^0 KEPT=1\n$/);
      assert.deepEqual((await harness.client.listOrphans({ prefix: app })).orphans, []);
    }

    before("replicate the environments", async () => {
      await harness.client.protectRegion({ to: standby, standby: true });
      assert.match(await type(`region identities share ${standby}`), /^0 /);
      assert.match(await type(`region identities follow ${primary} --yes`, standby), /^0 /);
      for (const app of apps) {
        await storeAll(harness.client, {
          [`${app}/base/.environment`]: {},
          [`${app}/base/OLD`]: "key",
          [`${app}/prod/.environment`]: { include: [`${app}/base/`] },
          [`${app}/prod/URL`]: `{{holdfast:${app}/base/OLD}}`,
          [`${app}/prod/MODE`]: "first",
          [`${app}/dev/.environment`]: {},
          [`${app}/dev/KEPT`]: "1",
        });
        await until("the standby has the batch", async () =>
          (await type(`get URL -e ${app}/prod/`, standby)).startsWith("0 key"),
        );
      }
    });

    before("lose a rename and a creation", async () => {
      await stop(standby);
      for (const app of apps) {
        await storeAll(harness.client, {
          [`${app}/base/OLD`]: undefined,
          [`${app}/base/NEW`]: "key",
          [`${app}/prod/URL`]: `{{holdfast:${app}/base/NEW}}`,
          [`${app}/prod/MODE`]: "lost-canary",
        });
        await storeAll(harness.client, { [`${app}/dev/EXTRA`]: "lost-canary" });
      }
      await stop(primary);
      await start(standby);
      assert.match(await type("region failover --yes", standby), /^0 /);
      for (const app of apps) {
        assert.match(await type(`set -e ${app}/prod/ MODE=later`, standby), /^0 /);
      }
      await start(primary);
      await until("each lost write is an orphan", async () => {
        const { orphans } = await harness.client.listOrphans({});
        return new Set(orphans.map(({ name }) => name)).size === 5 * apps.length;
      });
    });

    after(() => harness.fleet.stop());

    it("lists them by environment, and adopts none before the failback", async () => {
      assert.match(await type("region orphans list"), /^blog\/prod\/: 2 variables, by /m);
      assert.match(
        await type("region orphans adopt --prefix blog/prod/ --yes"),
        /^1 .*region failback/s,
      );
      const page = await harness.open("/regions?tab=orphans");
      await button(page, "Adopt the writes to shop/prod/").click();
      await shown(dialogOf(page), "region failback");
      assert.ok(await button(dialogOf(page), "Adopt").isDisabled());

      assert.match(await type("region failback --yes", standby), /^0 /);
    });

    it("settles them in the console", async () => {
      const page = await harness.open("/regions?tab=orphans");
      const dialog = dialogOf(page);
      await shown(page, "2 variables, by");
      await screenshot(page, "orphan-groups");
      await button(page, "Adopt the writes to shop/base/").click();
      await shown(dialog, "delete shop/base/OLD");
      await shown(dialog, "would no longer resolve");
      assert.ok(await button(dialog, "Adopt").isDisabled(), "a break");
      await screenshot(page, "orphans-break");
      await dialog.getByLabel("Include shop/prod/").check();
      await shown(dialog, "update shop/prod/MODE (it has changed since");
      assert.ok(await button(dialog, "Adopt").isDisabled(), "a later change");
      await dialog.getByLabel("Go on anyway").check();
      await checkAccessibility(page);
      await screenshot(page, "orphans-adopt");
      await button(dialog, "Adopt").click();
      await shown(page, "Adopted the writes to shop/base/, shop/prod/.");

      await button(page, "Discard the writes to shop/dev/").click();
      await shown(dialog, "shop/dev/EXTRA");
      await dialog.getByLabel("To confirm").fill("discard");
      await button(dialog, "Discard").click();
      await shown(page, "Discarded the writes to shop/dev/.");
      await assertSettled("shop");
      assert.ok(!JSON.stringify(await trafficOf(page)).includes("lost-canary"));
    });

    it("settles them on the command line", async () => {
      const one = "region orphans adopt --prefix blog/base/";
      const both = `${one} --prefix blog/prod/`;
      assert.match(
        await type(`${one} --force --yes`),
        /^1 .*changed blog\/prod\/.*no longer resolve/s,
      );
      assert.match(await type(`${both} --yes`), /^1 .*MODE has changed since.*add --force/s);
      assert.match(await type(`${both} --force`), /^2 .*delete blog\/base\/OLD/s);
      assert.match(await type(`${both} --force --dry-run`), /^0 .*would be adopted/s);
      assert.match(await exported("blog/prod/"), /^0 MODE=later\nOLD=key\nURL=key\n/);
      assert.match(await type(`${both} --force --yes`), /^0 .*adopted as one batch: 4/s);

      assert.match(
        await type("region orphans delete --prefix blog/dev/"),
        /^2 .*blog\/dev\/EXTRA/s,
      );
      assert.match(
        await type("region orphans delete --prefix blog/dev/ --yes"),
        /^0 .*deleted: 1/s,
      );
      await assertSettled("blog");
    });
  },
  { shape: { regions: [primary, standby], nodesPerRegion: 1 } },
);

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "mocha";
import { define, put } from "../features/environments/shop.ts";
import { until } from "../support/waiting.ts";
import { button } from "./actions.ts";
import { choose, dialogOf, shown, submitDialog } from "./steps.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";

const [primary, standby] = ["us-west-2", "eu-central-1"];
const backups = join(tmpdir(), `holdfast-console-backups-${randomUUID()}`);
const partOf = (region: string) => ({ kind: "region", region }) as const;

describeConsole(
  "the region screens",
  (harness) => {
    const secretId = "shop/api-key";

    async function start(region: string): Promise<void> {
      await harness.fleet.start(partOf(region));
      await harness.fleet.waitReady({ part: partOf(region) });
    }

    after(() => harness.fleet.stop());

    it("fails over and back through the wizard, and recovers the unreplicated write", async () => {
      harness.expectErrors(/net::ERR_/);
      const addReplicaRegions = [{ region: standby }];
      await harness.client.createSecret({
        name: secretId,
        secretString: "first",
        addReplicaRegions,
      });
      await harness.client.createSecret({ name: "shop/local-only", secretString: "x" });
      const west = await harness.open("/regions");
      await shown(west, /In sync: 1 of 2 secrets/);
      await shown(west, `Secrets with no replica in ${standby}: 1`);
      await checkAccessibility(west);

      await harness.fleet.stop(partOf(standby), "at_once");
      await harness.client.putSecretValue({ secretId, secretString: "never-replicated" });
      await shown(west, "Replication error");
      await west.getByRole("application", { name: "Replication lag" }).waitFor();
      await screenshot(west, "regions-broken");
      await west.close();
      await harness.fleet.stop(partOf(primary), "at_once");
      await start(standby);

      const page = await harness.open("/regions", { region: standby });
      await button(page, "Change primary region").click();
      await page.getByRole("menuitem", { name: "Fail over" }).click();
      await button(page, "Next").click();
      await shown(page, `Last contact with ${primary}`);
      await checkAccessibility(page);
      await screenshot(page, "failover-readiness");
      await button(page, "Next").click();
      await page.getByLabel("To confirm").fill(primary);
      await button(page, "Fail over").click();
      await shown(page, `Type ${standby} to confirm.`);
      const europe = harness.clientFor({ region: standby });
      assert.equal((await europe.describeSecret({ secretId })).primaryRegion, primary);
      await page.getByLabel("To confirm").fill(standby);
      await screenshot(page, "failover-plan");
      await button(page, "Fail over").click();
      await shown(page, `Moved 1 secret to ${standby}.`);
      assert.equal((await europe.describeSecret({ secretId })).primaryRegion, standby);
      await checkAccessibility(page);
      await screenshot(page, "failover-done");

      await start(primary);
      await page.getByRole("link", { name: "fail back" }).click();
      await button(page, "Next").click();
      await shown(page, `${primary} retains unreplicated writes`);
      await screenshot(page, "failback-readiness");

      const back = await harness.open("/");
      await back.getByRole("link", { name: `${primary} retains unreplicated writes` }).click();
      const row = back.getByRole("row", { name: /Value AWSCURRENT/ });
      await row.waitFor();
      assert.ok(!JSON.stringify(await trafficOf(back)).includes("never-replicated"));
      await checkAccessibility(back);
      await screenshot(back, "orphans");
      await row.getByRole("button", { name: "Reveal" }).click();
      await button(dialogOf(back), "Reveal").click();
      await shown(back, "never-replicated");
      await button(back, "Done").click();
      await submitDialog(back, [`Adopt the write to ${secretId}`, "Adopt"]);
      await row.waitFor({ state: "detached" });

      await button(page, "Next").click();
      await page.getByLabel("To confirm").fill(primary);
      await button(page, "Fail back").click();
      await shown(page, `Moved 1 secret to ${primary}.`);
      const client = harness.clientFor({});
      assert.equal((await client.describeSecret({ secretId })).primaryRegion, primary);
      assert.equal((await client.getSecretValue({ secretId })).secretString, "never-replicated");
    });

    it("switches one secret over, and adds a replication rule", async () => {
      const changes = [define("broken/"), put("broken/URL", "{{holdfast:./GONE}}")];
      await harness.clientFor({}).changeSecrets({ changes });
      const page = await harness.open("/regions/switchover");
      await choose(page, "Secrets", "Secrets in a folder");
      await page.getByLabel("Folder", { exact: true }).fill("shop/api*");
      await button(page, "Next").click();
      await shown(page, `Readiness of ${standby}`);
      await button(page, "Next").click();
      await page.getByLabel("To confirm").fill(standby);
      await button(page, "Switch over").click();
      await shown(page, `Moved 1 secret to ${standby}.`);
      await shown(page, /broken\/URL does not resolve/);

      await page.getByRole("link", { name: "Regions and cluster" }).first().click();
      await page.getByRole("tab", { name: "Replication rules" }).click();
      await shown(page, "Rejected");
      await submitDialog(page, ["Add rule"], { Folder: "shop/" });
      await shown(page.getByRole("table", { name: "Rules" }), "shop/");
      await checkAccessibility(page);
    });

    it("names the environments that the removal of a rule would stop", async () => {
      await harness.clientFor({}).protectRegion({ to: standby, prefix: "till/" });
      const page = await harness.open("/regions");
      // These regions share no identities, so a rule makes no replicas, and its real plan is empty.
      const json = { environments: [{ name: "till/prod/", isProtected: true }], hiddenCount: 1 };
      await page.route("**/call/PlanUnprotectRegion", (route) => route.fulfill({ json }));
      await page.getByRole("tab", { name: "Replication rules" }).click();
      await page.getByRole("row", { name: /till/ }).getByRole("button").click();
      await page.getByLabel("To confirm").fill(standby);
      await button(dialogOf(page), "Remove").click();
      const question = page.getByRole("dialog", { name: "This change can do harm" });
      await shown(question, "cannot serve all variables of till/prod/.");
      await shown(question, "further environments (1)");
      await checkAccessibility(page);
    });

    it("asks before it removes a voter that the quorum needs", async () => {
      harness.expectErrors(/400/);
      const page = await harness.open("/regions");
      // Each region has one node, so the second member and the server's objection are made up.
      const status = await harness.clientFor({}).status();
      const members = [...status.members, { ...status.members[0], nodeId: "second" }];
      await page.route("**/call/Status", (route) =>
        route.fulfill({ json: { ...status, members } }),
      );
      const objection = { code: "quorum_at_risk", message: "Only 1 voter would be left." };
      await page.route("**/call/RemoveMember", (route) =>
        (route.request().postDataJSON() as { force: boolean }).force
          ? route.fulfill({ json: {} })
          : route.fulfill({ status: 400, json: objection }),
      );
      await page.reload();
      await page.getByRole("tab", { name: "Nodes" }).click();
      await button(page, "Remove second").click();
      await page.getByLabel("To confirm").fill("second");
      await button(dialogOf(page), "Remove").click();
      const question = page.getByRole("dialog", { name: "This change can do harm" });
      await shown(question, objection.message);

      await button(question, "Go on anyway").click();

      await shown(page, "Removed second.");
    });

    /** The nodes advertise other addresses than the page's, as they do behind a balancer. */
    async function expectBalancerWarning(): Promise<void> {
      const page = await harness.open("/regions/switchover");
      const pair = { activeRegion: primary, otherRegions: [standby] };
      const status = await harness.clientFor({}).status();
      const members = status.members.map((each) => ({
        ...each,
        httpsAddress: each.httpsAddress?.replace(/[\w.]+:\d+$/, "127.0.0.99:7401"),
      }));
      const json = { ...status, members, standby: pair };
      await page.route("**/call/Status", (route) => route.fulfill({ json }));
      await page.reload();
      await button(page, "Next").click();
      await shown(page, `Readiness of ${standby}`);
      await button(page, "Next").click();
      await shown(page, /sign in at a node: https:..127.0.0.99:7401.console/);
      await page.close();
    }

    it("marks the active region, and warns while that may have been replaced", async () => {
      const [west, europe] = [harness.clientFor({}), harness.clientFor({ region: standby })];
      await europe.followIdentities({ region: primary });
      for (const region of [standby, primary]) await harness.fleet.stop(partOf(region), "at_once");
      await start(primary);
      const page = await harness.open("/regions");
      await page.getByRole("heading", { name: `${primary} Active` }).waitFor();
      const warning = page.getByText("has had no contact with its standby").first();
      await warning.waitFor();
      await checkAccessibility(page);
      await start(standby);
      await warning.waitFor({ state: "detached" });
      await expectBalancerWarning();

      await until("the switchover is complete", () =>
        west.switchOver({ to: standby }).then(
          ({ complete }) => complete === true,
          () => false,
        ),
      );

      await page.getByRole("heading", { name: `${standby} Active` }).waitFor();
      await page.getByRole("heading", { name: primary, exact: true }).waitFor();
    });
  },
  { shape: { regions: [primary, standby], nodesPerRegion: 1 } },
);

describeConsole(
  "the overview of three nodes",
  (harness) => {
    async function follower(): Promise<string> {
      const leader = await harness.fleet.waitLeader(harness.region);
      const nodes = await harness.fleet.nodes();
      return nodes.find(({ id }) => id !== leader.id)?.id ?? assert.fail("there is a follower");
    }

    after(async () => {
      await harness.fleet.stop();
      rmSync(backups, { recursive: true, force: true });
    });

    it("explains on a follower what the leader denied", async () => {
      const client = harness.clientFor({ token: await harness.createUser("intern") });
      const denial = await client.createSecret({ name: "a" }).then(() => "", String);
      const [, decisionId = ""] = /\(decision (\S+)\)/.exec(denial) ?? [];
      const nodeId =
        (await harness.fleet.nodes()).find(({ id }) => !decisionId.startsWith(id))?.id ?? "";

      const page = await harness.open(`/access/decisions/${encodeURIComponent(decisionId)}`, {
        nodeId,
      });
      await shown(page, /user\/intern may not call secretsmanager:CreateSecret/);
    });

    it("knows every node's certificates, and says what it cannot check once a node is down", async () => {
      const nodeId = await follower();
      const page = await harness.open("/", { nodeId });
      await shown(page, "None in use expires within 14 days.");
      await shown(page, "The last verified backup is");
      await shown(page, "All checks passed");
      await screenshot(page, "overview-well");
      await checkAccessibility(page);

      const lost = (await harness.fleet.nodes()).findLast(({ id }) => id !== nodeId)?.id ?? "";
      await harness.fleet.stop({ kind: "node", nodeId: lost }, "at_once");
      await shown(page, `Not checked on ${lost}`);
      await screenshot(page, "overview-node-down");
      await page.getByRole("link", { name: `${lost} does not respond.` }).click();
      await shown(page.getByRole("row", { name: lost }), "Unreachable");
      await shown(page.getByRole("row", { name: lost }), "Preferred leader");
      await checkAccessibility(page);
      await screenshot(page, "nodes");
    });
  },
  {
    shape: { regions: ["ap-south-1"], nodesPerRegion: 3 },
    settings: { backup: { to: backups, every: "1h" }, preferLeader: true },
  },
);

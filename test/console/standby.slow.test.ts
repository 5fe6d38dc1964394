// Secrets, rotation and regions with a standby that `region join` has made, in both regions.
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import type { Page } from "playwright-core";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { until } from "../support/waiting.ts";
import { button, confirm } from "./actions.ts";
import { checkAccessibility, describeConsole } from "./browser.ts";
import { navigate, shown, submitDialog } from "./steps.ts";

const [america, europe] = ["us-east-1", "eu-west-1"];
const secretId = "shop/SESSION";

describeConsole("the console with a standby", function (harness) {
  this.bail(true);
  const nodes = new Map<string, DevNode>();
  let token: string;

  const nodeOf = (region: string) => nodes.get(region) ?? assert.fail(`${region} runs`);
  const open = (region: string, path: string) =>
    harness.open(path, { node: nodeOf(region), token });

  async function type(region: string, line: string): Promise<string> {
    const environment = { ...nodeOf(region).environment, ...(token && { HOLDFAST_TOKEN: token }) };
    const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), { environment });
    assert.equal(exitCode, 0, stdout + stderr);
    return stdout;
  }

  async function assertNone(page: Page, ...names: string[]): Promise<void> {
    for (const name of names) {
      assert.equal(await button(page, name).or(page.getByRole("link", { name })).count(), 0, name);
    }
  }

  async function checkActive(region: string, standby?: string): Promise<void> {
    const page = await open(region, `/secret/${secretId}?tab=replicas`);
    if (standby !== undefined) {
      await shown(page.getByRole("row", { name: standby }), "In sync");
      await shown(page.getByRole("row", { name: standby }), "A replication rule keeps it");
      await assertNone(page, `Remove ${standby}`);
      await navigate(page, "/compare?by=regions");
      await shown(page.getByRole("row", { name: secretId }), "In sync");
    }
    await navigate(page, `/rotation/secret/${secretId}`);
    await submitDialog(page, ["Rotate now"]);
    await shown(page.getByRole("region", { name: /^Rotation \w/ }).first(), "Succeeded");
    await navigate(page, "/secrets/create?folder=shop/");
    await page.getByLabel("Name", { exact: true }).fill(`shop/made-${crypto.randomUUID()}`);
    await page.getByRole("radio", { name: /^Text/ }).check();
    await page.locator("textarea").first().fill("new");
    await button(page, "Create secret").click();
    await button(page, "Delete").click();
    await confirm(page, "Delete");
  }

  async function checkStandby(region: string, active: string): Promise<void> {
    const notice = `This is a replica. Change it in ${active}.`;
    const page = await open(region, `/secret/${secretId}`);
    await shown(page, notice);
    await button(page, "Reveal").click();
    await button(page, "Hide").waitFor();
    await checkAccessibility(page);
    await navigate(page, `/rotation/secret/${secretId}`);
    await shown(page, notice);
    await shown(page, "Latest run");
    await assertNone(page, "Rotate now", "Turn off", "Edit");
    await navigate(page, "/secrets");
    await shown(page, `This region is a standby. Make changes in ${active}.`);
    await shown(page, "shop");
    await assertNone(page, "Create secret", "Create application");
    await navigate(page, "/secrets/create");
    await shown(page, `Create secrets in ${active}`);
  }

  async function checkStory(region: string): Promise<void> {
    const page = await open(region, `/rotation/secret/${secretId}`);
    await shown(page, "Succeeded");
    assert.equal(await page.getByText("It has not run yet").count(), 0);
  }

  before(async () => {
    for (const region of [america, europe]) nodes.set(region, await startDevNode({ region }));
    await nodeOf(america).client.createSecret({ name: secretId, secretString: "first" });
    await type(america, `secret rotate ${secretId} --function random-value --every 30`);
    const invitation = await type(america, "region invite --standby");
    await type(europe, `region join ${invitation.trim()} --yes`);
    token = String(nodeOf(america).environment["HOLDFAST_TOKEN"]);
  });
  after(async () => {
    for (const node of nodes.values()) await node[Symbol.asyncDispose]();
  });

  it("shows the standby's replicas in the active region", () => checkActive(america, europe));

  it("says in the standby where to write", () => checkStandby(europe, america));

  it("swaps those roles with a switchover", async () => {
    await type(america, "region switchover --yes");

    await checkStory(europe);
    await checkActive(europe, america);
    await checkStandby(america, europe);
  });

  it("tells one story of a rotation that has moved there and back", async () => {
    await type(europe, "region switchover --yes");

    await checkStory(america);
  });

  it("makes the other region's outage the overview's headline", async () => {
    await nodeOf(america)[Symbol.asyncDispose]();
    nodes.delete(america);
    const page = await open(europe, "/");

    await shown(page.getByRole("status"), `Replication with ${america} has stopped`);
    assert.equal(await page.getByText("< 1 second").count(), 0);
  });

  it("works in the standby after a failover, and says where a failback leads", async () => {
    await until("the failover succeeds", () =>
      type(europe, `region failover --to ${europe} --yes`).then(Boolean, () => false),
    );

    await checkActive(europe);
    const page = await open(europe, "/regions/failback");
    await shown(page, "the region that had them before the last failover or switchover");
  });
});

// The audit and usage screens.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { storeAll } from "../support/defined-environment.ts";
import { checkAccessibility, describeConsole, screenshot } from "./browser.ts";

const markup = "<img src=x onerror=alert(1)>";

async function downloadCsv(page: Page): Promise<string> {
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Download CSV" }).click(),
  ]);
  return text(await download.createReadStream());
}

describeConsole("the audit and usage screens", (harness) => {
  let finance: string;

  before(async () => {
    const { client } = harness;
    const tags = [{ key: "=cost", value: "reports" }];
    await client.createSecret({ name: "reports/db", secretString: "x", tags });
    await client.createSecret({ name: "reports/idle", secretString: "x", tags });
    await client.getSecretValue({ secretId: "reports/db" });
    const statement = { Effect: "Allow", Action: "holdfast:GetUsage", Resource: "*" };
    finance = await harness.createUser("reports-finance", [statement]);
    const denied = harness.clientFor({ token: finance });
    await assert.rejects(denied.getSecretValue({ secretId: "reports/db" }));
    await assert.rejects(client.describeSecret({ secretId: `=reports/${markup}` }));
  });

  it("searches the audit log, with its filters in the URL", async () => {
    const page = await harness.open("/audit?secret=reports/&since=1h");
    const rows = page.getByRole("table", { name: "audit records" }).locator("tbody tr");
    await rows.getByText(markup).waitFor();
    assert.equal(await rows.count(), 5);
    await checkAccessibility(page);
    await screenshot(page, "audit");
    assert.match(await downloadCsv(page), /^Time,Operation,.*\n\S+,DescribeSecret,\S+,'=reports/);

    await page.getByRole("button", { name: /Outcome/ }).click();
    await page.getByRole("option", { name: "Denied" }).click();
    await rows.getByText(markup).waitFor({ state: "detached" });

    assert.match(page.url(), /outcome=denied/);
    assert.match(await rows.innerText(), /GetSecretValue\s+user\/reports-finance\s+reports\/db/);
    const link = await rows
      .getByRole("link", { name: "Why was this denied?" })
      .getAttribute("href");
    const decisionId = decodeURIComponent(link?.replace("/console/access/decisions/", "") ?? "");
    assert.ok((await harness.client.explainDecision({ decisionId })).reasons.length > 0);
    await rows.getByRole("button", { name: "GetSecretValue" }).click();
    await page.getByRole("dialog").getByText('"errorCode": "AccessDeniedException"').waitFor();
  });

  it("leads an owner from an environment to its reads, changes and denials", async () => {
    await storeAll(harness.client, {
      "others/MAIL_HOST": "127.0.0.1",
      "kiosk/prod/PORT": "3000",
      "kiosk/prod/.environment": { include: ["others/"] },
      "kiosk/prod/canary/.environment": { include: ["others/"] },
      "kiosk/dev/PORT": "3001",
    });
    await harness.client.getEnvironment({ name: "kiosk/prod/" });
    await harness.client.getEnvironment({ name: "kiosk/prod/canary/" });
    await harness.client.getSecretValue({ secretId: "kiosk/dev/PORT" });
    const denied = harness.clientFor({ token: await harness.createUser("kiosk-guest") });
    await assert.rejects(denied.getSecretValue({ secretId: "kiosk/prod/PORT" }));
    const token = await harness.createUser("kiosk-lead");
    await harness.client.putGrant({ holder: "user/kiosk-lead", level: "own", prefix: "kiosk/" });

    const page = await harness.open("/secrets?folder=kiosk/", { token });
    await page.getByRole("button", { name: "Manage kiosk/prod/" }).click();
    await page.getByRole("menuitem", { name: "Who read it" }).click();
    const rows = page.getByRole("table", { name: "audit records" }).locator("tbody tr");
    await rows.getByText("kiosk/prod/ (1 secret)").first().waitFor();
    await rows.getByText("kiosk/prod/canary/").waitFor();
    assert.doesNotMatch(await downloadCsv(page), /others|kiosk\/dev|denied/);
    await checkAccessibility(page);
    await screenshot(page, "audit-owner");

    await page.getByRole("button", { name: "Changes" }).click();
    await rows.getByRole("button", { name: "CreateSecret" }).first().waitFor();
    await page.getByRole("button", { name: "Denials" }).click();
    await rows.getByText("user/kiosk-guest").waitFor();
    assert.match(page.url(), /\?folder=kiosk[^&]*&outcome=denied$/);
  });

  it("shows usage by month and by tag, and the unused secrets", async () => {
    const page = await harness.open("/usage");
    await page.getByRole("application", { name: "Calls by month" }).waitFor();
    await screenshot(page, "usage");

    await page.getByRole("tab", { name: "By tag" }).click();
    await page.getByRole("searchbox", { name: "Find a tag" }).fill("cost");
    // The denied read is not counted under the tag.
    await page.getByRole("row", { name: "=cost=reports 3 2" }).waitFor();
    await page.waitForURL(/tab=tag&filter=cost/);
    assert.match(await downloadCsv(page), /\n\d{4}-\d\d,'=cost=reports,2,3\n/);
    await checkAccessibility(page);

    await page.goto(await harness.url("/usage?tab=unused&days=0"));
    await page.getByRole("table", { name: "unused secrets" }).getByText("Never").first().waitFor();
    assert.match(await downloadCsv(page), /\nreports\/idle,,\d{4}-\d\d-\d\d\n/);
  });

  it("offers neither tags nor names to a user who may not list secrets", async () => {
    const page = await harness.open("/usage?tab=principal&filter=reports", { token: finance });
    await page.getByRole("row", { name: "user/reports-finance 1 0" }).waitFor();
    await page.getByRole("tab", { name: "By tag" }).waitFor({ state: "detached" });

    assert.deepEqual(await page.getByRole("tab").allInnerTexts(), ["By month", "By principal"]);
  });
});

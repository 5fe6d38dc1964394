import assert from "node:assert/strict";
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { button } from "./actions.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";

const [password, key] = ["scanned-db-password", "scanned-api-key"];

async function scan(page: Page, text: string): Promise<void> {
  await page.getByLabel("Text", { exact: true }).fill(text);
  await page.getByLabel("Prefix").fill("scan/");
  await button(page, "Scan").click();
  await page.getByText(/Secrets read: \d+\./).waitFor();
}

describeConsole("scanning pasted text", (harness) => {
  before(async () => {
    await harness.client.createSecret({
      name: "scan/db",
      secretString: JSON.stringify({ password }),
    });
    await harness.client.createSecret({ name: "scan/key", secretString: key });
    await harness.client.putSecretValue({ secretId: "scan/key", secretString: "short" });
  });

  it("finds values in the browser, and neither sends nor keeps the text", async () => {
    const page = await harness.open("/scan");
    const logged: string[] = [];
    page.on("console", (message) => logged.push(message.text()));
    const basic = btoa(`app:${password}`);
    await scan(page, `key=${key}\nAuthorization: Basic ${basic}`);
    await page.getByRole("row", { name: "scan/key AWSPREVIOUS – 1" }).waitFor();
    await page.getByRole("row", { name: "scan/db AWSCURRENT password 2" }).waitFor();
    await checkAccessibility(page);
    await screenshot(page, "scan");

    const traces = JSON.stringify([
      (await trafficOf(page)).map(({ url, requestBody }) => [url, requestBody]),
      await page.evaluate(
        "JSON.stringify([location.href, history.state, localStorage, sessionStorage])",
      ),
      await page.content(),
      await page.getByLabel("Text", { exact: true }).inputValue(),
      logged,
    ]);
    for (const text of [password, key, basic]) assert.ok(!traces.includes(text), text);
  });

  it("says what a limited user's scan has not checked", async () => {
    const token = await harness.createUser("scanner", [
      { Effect: "Allow", Action: "secretsmanager:ListSecrets", Resource: "*" },
      {
        Effect: "Allow",
        Action: "secretsmanager:GetSecretValue",
        Resource: "arn:aws:secretsmanager:*:*:secret:scan/key*",
      },
    ]);
    const page = await harness.open("/scan", { token });
    await scan(page, password);
    await page.getByText("Verdict: incomplete").waitFor();
    await page.getByText("Not checked (you may not read the value): scan/db AWSCURRENT").waitFor();
  });
});

import assert from "node:assert/strict";
import { it } from "mocha";
import { checkAccessibility, describeConsole, trafficOf } from "./browser.ts";

describeConsole("signing in to the console", (harness) => {
  it("takes a token", async () => {
    const page = await harness.open("/secrets", { token: null });
    await page.getByLabel("Token").fill(await harness.createUser("sign-in-token"));
    await checkAccessibility(page);
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByLabel("Token").waitFor({ state: "detached" });

    assert.equal(await page.evaluate("document.cookie"), "");
    const sessions = (await trafficOf(page)).filter(({ url }) => url.endsWith("/session"));
    assert.match(sessions.at(-1)?.responseBody ?? "", /signed_in/);
  });

  it("calls operations and streams changes with the session", async () => {
    const page = await harness.open();
    const post = async (path: string, body: object) =>
      page.evaluate<string>(`fetch("/console/api/${path}", {
        method: "POST", headers: { "x-holdfast-console": "user" }, body: '${JSON.stringify(body)}',
      }).then((r) => r.body.getReader().read()).then((r) => new TextDecoder().decode(r.value))`);
    await harness.client.createSecret({ name: "sign-in/b", secretBinary: Uint8Array.of(1, 2) });

    assert.match(await post("call/GetSecretValue", { secretId: "sign-in/b" }), /"AQI="/);
    assert.match(await post("call/GetSecretValue", { secretId: "none" }), /secret_not_found/);
    assert.match(await post("watch", {}), /heartbeat/);
  });
});

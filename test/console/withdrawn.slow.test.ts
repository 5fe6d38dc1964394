// A page keeps nothing that the server has withdrawn.
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import type { Page } from "playwright-core";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { storeAll } from "../support/defined-environment.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { button } from "./actions.ts";
import { describeConsole, trafficOf } from "./browser.ts";
import { rowOf } from "./grid-steps.ts";
import { navigate, shown } from "./steps.ts";

const minuteMs = 60_000;

/** Returns the strings that the page's scripts can still reach. */
async function dumpHeap(page: Page): Promise<string> {
  const devtools = await page.context().newCDPSession(page);
  const chunks: string[] = [];
  devtools.on("HeapProfiler.addHeapSnapshotChunk", ({ chunk }) => chunks.push(chunk));
  await devtools.send("HeapProfiler.takeHeapSnapshot");
  return chunks.join("");
}

describeConsole("a page whose access ends", (harness) => {
  const clock = new MovableClock();
  let node: DevNode;

  async function openAs(name: string, durationSeconds?: number): Promise<Page> {
    const holder = `user/${name}`;
    await node.client.createPrincipal({ principal: holder });
    await node.client.putGrant({ holder, level: "read", prefix: "shop/dev/" });
    await node.client.putGrant({ holder, level: "list", prefix: "shop/" });
    await node.client.putGrant({ holder, level: "read", prefix: "shop/prod/", durationSeconds });
    const { token } = await node.client.createToken({ principal: holder });
    return harness.open("/secrets?folder=shop/", { node, token: String(token) });
  }

  async function countReads(page: Page, value: string): Promise<number> {
    return (await trafficOf(page)).filter((each) => each.responseBody.includes(value)).length;
  }

  before(async () => {
    node = await startDevNode({ clock });
    await storeAll(node.client, {
      "shop/dev/KEY": "canary-of-dev",
      "shop/prod/KEY": "canary-of-prod",
      "shop/dev/SAME": "canary-of-both",
      "shop/prod/SAME": "canary-of-both",
      "shop/dev/db": '{"password":"canary-one"}',
      "shop/prod/db": '{"password":"canary-two"}',
    });
    await node.holdfast("set -e shop/prod/ PORT=4711");
  });
  after(() => node[Symbol.asyncDispose]());

  it("keeps only the verdicts of a comparison, and reveals only what it may read then", async () => {
    const page = await openAs("compares");
    await button(page, "Read and compare values").click();
    const verdicts = { KEY: "Differs", SAME: "Same", db: "Differs", DB_PASSWORD: "Differs" };
    for (const [name, text] of Object.entries(verdicts)) await shown(rowOf(page, name), text);
    await button(page, "Reveal values").waitFor();
    assert.doesNotMatch(await dumpHeap(page), /canary-(?:of|one|two)/);

    await node.client.deleteGrant({ holder: "user/compares", prefix: "shop/prod/" });
    await button(page, "Reveal values").click();

    await shown(page, "canary-of-dev");
    assert.doesNotMatch(await page.content(), /canary-of-prod|canary-two/);
  });

  it("drops the verdict of a variable that has changed since", async () => {
    const page = await openAs("watches");
    await button(page, "Read and compare values").click();
    await shown(rowOf(page, "SAME"), /^Same$/);

    await storeAll(node.client, { "shop/prod/SAME": "canary-changed" });

    await rowOf(page, "SAME").getByText("Same", { exact: true }).waitFor({ state: "detached" });
    await shown(rowOf(page, "KEY"), "Differs");
  });

  it("reads a value again for each time that it shows or copies it", async () => {
    const page = await openAs("reveals");
    for (let count = 1; count <= 2; count += 1) {
      await button(page, "Reveal shop/prod/KEY").click();
      await shown(page, "canary-of-prod");
      await button(page, "Hide values").click();
      assert.equal(await countReads(page, "canary-of-prod"), count);
    }
    await button(page, "Edit shop/prod/KEY").click();
    await button(page, "Copy shop/prod/KEY").click();
    await shown(page, "Copied the value");
    assert.equal(await countReads(page, "canary-of-prod"), 3);
  });

  it("loses a column's values and settings when its grant expires", async () => {
    const page = await openAs("expires", 600);
    await button(page, "Reveal shop/prod/KEY").click();
    await shown(page, "canary-of-prod");
    await shown(page, "4711");

    clock.advance(11 * minuteMs);
    await storeAll(node.client, { "shop/dev/OTHER": "x" });

    await shown(page, "Names only");
    assert.doesNotMatch(await page.content(), /canary-of-prod|4711/);
  });

  it("ends after half an hour without input, although the page keeps polling", async () => {
    const page = await openAs("idles");
    await shown(page, "4711");
    const poll = () =>
      page.waitForResponse((it) => it.request().headers()["x-holdfast-console"] === "background");
    await poll();
    clock.advance(20 * minuteMs);
    assert.ok((await poll()).ok());

    clock.advance(20 * minuteMs);

    await shown(page, "Your session has ended");
    assert.doesNotMatch(await page.content(), /4711/);
  });

  it("ends after twelve hours, however active its user is", async () => {
    const page = await openAs("works");
    const url = await harness.url("/api/call/WhoAmI", { node });
    const headers = { "x-holdfast-console": "user" };
    let minutes = 0;
    // oxlint-disable-next-line id-denylist -- Playwright's name
    while ((await page.request.post(url, { headers, data: {} })).ok()) {
      if (minutes === 700) await navigate(page, "/secrets?folder=shop/");
      clock.advance(20 * minuteMs);
      minutes += 20;
    }

    assert.equal(minutes, 12 * 60);
    await shown(page, "Your session has ended");
  });
});

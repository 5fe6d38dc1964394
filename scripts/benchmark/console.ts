// What a user of the console waits for in a region with very many secrets, measured in Chromium:
// the first list and a large grid with an empty cache, a search from the last keystroke to its
// results, and a keystroke in the grid.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import type { Browser, Page } from "playwright-core";
import { autoMark, plainTag } from "../../src/contract/sensitive.ts";
import { chromiumPlaces, launchBrowser } from "../../test/console/browser.ts";
import { BenchRegion } from "./bench-region.ts";
import { fillStores } from "./fill-stores.ts";
import { appearance } from "./listing.ts";
import { quantile } from "./load.ts";

const rounds = 5;
const goalsMs = { list: 1500, search: 300, key: 100 };
const gridRatio = 1.5;
const stages = ["dev", "qa", "preview", "staging", "prod"];

/** A script that resolves to the page's clock once the first row of the table passes `test`. */
function whenFirstRow(test: string): string {
  return `new Promise((resolve, reject) => {
    const check = () => {
      const text = document.querySelector("tbody th")?.textContent;
      if (text !== undefined && (${test})) resolve(performance.now());
      else requestAnimationFrame(check);
    };
    check();
    setTimeout(reject, 60000, new Error("No results within a minute."));
  })`;
}

/** Half of the 200 variables of each environment are settings, which the grid reads. */
async function fillApplication(region: BenchRegion): Promise<void> {
  const client = region.client();
  for (const stage of stages) {
    const changes = Array.from({ length: 200 }, (_, at) => ({
      name: `grid/${stage}/VARIABLE_${String(at).padStart(3, "0")}`,
      action: "create",
      versions: [{ secretString: String(7_000 + at) }],
      tags: at % 2 === 0 ? [{ key: plainTag, value: autoMark }] : [],
    }));
    await client.changeSecrets({ changes });
  }
  client.close();
}

/** The longest time from a keystroke to the next frame, while typing into three cells. */
async function typing(page: Page): Promise<number> {
  await page
    .getByText("7198")
    .nth(stages.length - 1)
    .waitFor();
  await page.getByLabel("Edit grid/qa/VARIABLE_100").click();
  await page.evaluate(`window.longest = 0;
    addEventListener("keydown", ({ timeStamp }) => requestAnimationFrame(() => setTimeout(() => {
      longest = Math.max(longest, performance.now() - timeStamp);
    })), true)`);
  await page.keyboard.type("a-new-value\n".repeat(3), { delay: 120 });
  return page.evaluate<number>("longest");
}

async function load(
  browser: Browser,
  region: BenchRegion,
  path: string,
  test: string,
): Promise<[Page, number]> {
  const url = `${(await region.fleet.nodes())[0]?.https ?? ""}/console`;
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  const headers = { authorization: `Bearer ${region.access.token}`, "x-holdfast-console": "user" };
  await page.request.post(`${url}/api/sign-in`, { headers });
  await page.goto(url + path, { waitUntil: "commit" });
  return [page, await page.evaluate<number>(whenFirstRow(test))];
}

/** Includes the pause in typing that the console waits for. */
async function search(page: Page, words: string): Promise<number> {
  await page.evaluate(`addEventListener("input", (event) => (window.typedAt = event.timeStamp))`);
  const found = page.evaluate<number>(
    `${whenFirstRow(`text.includes("secret-")`)}.then((now) => now - typedAt)`,
  );
  await page.getByLabel("Search secrets").fill(words);
  const tookMs = await found;
  await page.getByLabel("Search secrets").fill("");
  await page.evaluate(whenFirstRow(`!text.includes("secret-")`));
  return tookMs;
}

/** Prints its figures. Returns the exit code: 1 if a median misses its goal. */
export async function measureConsole(count: number): Promise<number> {
  const chromium = chromiumPlaces().find((path) => existsSync(path));
  assert.ok(chromium !== undefined, "Install chromium, or set HOLDFAST_CHROMIUM to its path.");
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  await region.pauseFleet();
  await fillStores(region.configFiles(), { count, valueBytes: 64, appearance });
  await region.resumeFleet(600_000);
  await fillApplication(region);
  await using browser = await launchBrowser(chromium);
  const one = appearance(Math.floor(count / 2)).name;
  const searches = [one.slice(-7), one, "payments", "billing prod", "p"];
  const times = new Map<string, number[]>();
  const note = (name: string, ms: number) => times.set(name, [...(times.get(name) ?? []), ms]);
  for (let round = 0; round < rounds; round += 1) {
    const [page, listMs] = await load(browser, region, "/secrets", "true");
    note("first list", listMs);
    for (const words of searches) note(`search for "${words}"`, await search(page, words));
    await page.close();
    const hasSettings = `document.querySelector("tbody tr").textContent.match(/7000/g)?.length === 5`;
    const [grid, gridMs] = await load(browser, region, "/secrets?folder=grid/", hasSettings);
    note("grid", gridMs);
    note("keystroke", await typing(grid));
    await grid.close();
  }
  console.log(`The console with ${count} secrets, median and most of ${rounds} page loads:`);
  const listMs = quantile(times.get("first list")?.toSorted((a, b) => a - b) ?? [], 0.5);
  const goals: Readonly<Record<string, number>> = {
    "first list": goalsMs.list,
    grid: Math.round(gridRatio * listMs),
    keystroke: goalsMs.key,
  };
  const met = Array.from(times, ([name, each]) => {
    const sorted = each.toSorted((a, b) => a - b);
    const [median, limit] = [quantile(sorted, 0.5), quantile(sorted, 1)];
    const goal = goals[name] ?? goalsMs.search;
    console.log(`  ${name}: ${median.toFixed(0)} ms, ${limit.toFixed(0)} ms (goal ${goal} ms)`);
    return median <= goal;
  });
  return met.every(Boolean) ? 0 : 1;
}

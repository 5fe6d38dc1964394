// Loads the console's screens in a real browser. It caches nothing from an untrusted certificate.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { Page, Request } from "playwright-core";
import { chromiumPlaces, launchBrowser } from "../../test/console/browser.ts";
import type { BenchRegion } from "./bench-region.ts";

/** A screen has loaded once no call has been in flight for this long. */
const quietMs = 400;
const maxMs = 60_000;

export interface Screens extends AsyncDisposable {
  /** Returns the time from the navigation to the last response, in milliseconds. */
  readonly load: (path: string, token: string) => Promise<number>;
}

export async function openConsole(region: BenchRegion): Promise<Screens> {
  const program = chromiumPlaces().find((path) => existsSync(path));
  const browser = await launchBrowser(program ?? assert.fail("Install chromium-headless-shell."));
  const [node] = await region.fleet.nodes();
  const base = `${node?.https}/console`;
  const pages = new Map<string, Page>();
  const signIn = async (token: string): Promise<Page> => {
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    const headers = { authorization: `Bearer ${token}`, "x-holdfast-console": "user" };
    assert.ok((await context.request.post(`${base}/api/sign-in`, { headers })).ok());
    return context.newPage();
  };
  return {
    async load(path, token) {
      const page = pages.get(token) ?? (await signIn(token));
      pages.set(token, page);
      return timeLoad(page, `${base}${path}`);
    },
    [Symbol.asyncDispose]: () => browser.close(),
  };
}

async function timeLoad(page: Page, url: string): Promise<number> {
  const inFlight = new Set<Request>();
  const begun = performance.now();
  let last = begun;
  const onEnd = (request: Request): void => {
    if (inFlight.delete(request)) last = performance.now();
  };
  // The response to a watch never ends.
  page.on("request", (request) => request.url().endsWith("/watch") || inFlight.add(request));
  page.on("requestfinished", onEnd).on("requestfailed", onEnd);
  await page.goto(url);
  await page.getByRole("heading", { level: 1 }).waitFor();
  while (inFlight.size > 0 || performance.now() - last < quietMs) {
    assert.ok(performance.now() - begun < maxMs, `${url} does not finish loading.`);
    await pause(20);
  }
  page.removeAllListeners();
  await page.goto("about:blank");
  return last - begun;
}

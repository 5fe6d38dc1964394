// The console's test harness: Chromium against a real local cluster.
//
//   describeConsole("the secrets screen", (harness) => {
//     it("lists a secret", async () => {
//       await harness.client.createSecret({ name: "list/a", secretString: "x" });
//       const page = await harness.open("/secrets");
//       await page.getByText("list/a").waitFor();
//       await checkAccessibility(page);
//     });
//   });
//
// Suites without cluster options share their worker's cluster, so give your secrets and principals
// a prefix of their own.
// A test fails if a page logs an error, violates the CSP or sends a request to another origin.
// These files are compiled without the DOM's types: pass `page.evaluate` a string.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";
import { afterEach, before, describe, type Context, type Suite } from "mocha";
import type { Browser, BrowserContext, Page, Request } from "playwright-core";
import type { NodeSettings } from "../../cluster/local/ample-limits.ts";
import type { LocalFleet } from "../../cluster/local/local-fleet.ts";
import type { FleetShape } from "../../cluster/local/shape.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import type { DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { requireProgram } from "../support/private-server.ts";
import { hangMs } from "../support/waiting.ts";
import { ownFleet, sharedFleet } from "../support/fleets.ts";

export interface ClusterOptions {
  /** Default: us-east-1 with one node. */
  readonly shape?: FleetShape;
  /** Added to every node's configuration. */
  readonly settings?: NodeSettings;
}

export interface OpenOptions {
  /** Default: the region's administrator, who may read values. `null`: do not sign in. */
  readonly token?: string | null;
  /** Default: the first region. */
  readonly region?: string;
  /** Default: the region's first node. */
  readonly nodeId?: string;
  /** Other origins that the page may visit, such as an identity provider's. */
  readonly origins?: readonly string[];
  /** A node outside the harness's cluster. The default token is then its administrator's. */
  readonly node?: Pick<DevNode, "environment">;
  /** Default: UTC. */
  readonly timeZone?: string;
}

/** One request and its response, as far as it has arrived. */
export interface Traffic {
  readonly method: string;
  readonly url: string;
  readonly requestBody: string;
  readonly responseBody: string;
}

const singleNode: FleetShape = { regions: ["us-east-1"], nodesPerRegion: 1 };

/** A `describe` whose hooks and tests may use the harness. Pages are closed after each test. */
export function describeConsole(
  title: string,
  tests: (this: Suite, harness: Harness) => void,
  options: ClusterOptions = {},
): void {
  describe(title, function () {
    const harness = new Harness(options);
    before(function () {
      return harness.start(this);
    });
    afterEach(async function () {
      const problems = await harness.closePages();
      if (problems.length === 0 || this.currentTest?.state !== "passed") return;
      // Fails the test, and unlike a hook that throws, lets the rest of the suite run.
      (this.test as unknown as { error(error: Error): void }).error(new Error(problems.join("\n")));
    });
    tests.call(this, harness);
    this.afterAll(() => harness.stop());
  });
}

export class Harness {
  /** Every region of the cluster. */
  readonly regions: readonly string[];
  /** The first region. */
  readonly region: string;
  readonly #options: ClusterOptions;
  readonly #clients: HoldfastClient[] = [];
  readonly #contexts: BrowserContext[] = [];
  readonly #opened: AsyncDisposable[] = [];
  #running: { browser: Browser; fleet: LocalFleet; client: HoldfastClient } | undefined;
  #problems: string[] = [];
  #expected: RegExp[] = [];

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.regions = (options.shape ?? singleNode).regions;
    this.region = this.regions[0] ?? "";
  }

  get #started() {
    assert.ok(this.#running !== undefined, "use the harness in a test or a hook");
    return this.#running;
  }

  get fleet(): LocalFleet {
    return this.#started.fleet;
  }

  /** The first region's administrator, for seeding. */
  get client(): HoldfastClient {
    return this.#started.client;
  }

  /** A client that is closed with the suite. */
  clientFor(options: { readonly region?: string; readonly token?: string }): HoldfastClient {
    return this.#clientOf(this.fleet, options);
  }

  /** The administrator's token. */
  token(region = this.region): string {
    return this.fleet.environment(region)["HOLDFAST_TOKEN"] ?? "";
  }

  /** Creates a user with a policy of these statements, and returns its token. */
  async createUser(name: string, statements: readonly object[] = []): Promise<string> {
    const principal = `user/${name}`;
    await this.client.createPrincipal({ principal });
    if (statements.length > 0) {
      const document = JSON.stringify({ Version: "2012-10-17", Statement: statements });
      await this.client.putPolicy({ policyName: name, policyDocument: document });
      await this.client.attachPolicy({ holder: principal, policyName: name });
    }
    return (await this.client.createToken({ principal })).token ?? "";
  }

  /** Creates a user with grants such as `read shop/`, and returns its token. */
  async createGrantee(name: string, ...grants: string[]): Promise<string> {
    const token = await this.createUser(name);
    for (const [level, prefix] of grants.map((each) => each.split(" "))) {
      await this.client.putGrant({
        holder: `user/${name}`,
        level: String(level),
        prefix: String(prefix),
      });
    }
    return token;
  }

  /** Runs a command as the administrator, and returns what it has printed. */
  async holdfast(line: string, exitCode = 0): Promise<string> {
    const environment = this.fleet.environment(this.region);
    const run = await runHoldfast(line.split(" "), { environment });
    assert.equal(run.exitCode, exitCode, run.stdout + run.stderr);
    return run.stdout + run.stderr;
  }

  /** The URL of a path below /console. */
  async url(path = "/", options: OpenOptions = {}): Promise<string> {
    const { region = this.region, nodeId, node: other } = options;
    if (other) return `${other.environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"]}/console${path}`;
    const nodes = await this.fleet.nodes();
    const node = nodes.find((each) => (nodeId ? each.id === nodeId : each.region === region));
    assert.ok(node !== undefined, "the cluster has the node");
    return `${node.https}/console${path}`;
  }

  /** Opens a path below /console, signed in, in a browser profile of its own. */
  async open(path = "/", options: OpenOptions = {}): Promise<Page> {
    const context = await this.#started.browser.newContext({
      ignoreHTTPSErrors: true,
      viewport: { width: 1280, height: 800 },
      locale: "en-US",
      timezoneId: options.timeZone ?? "UTC",
      reducedMotion: "reduce",
      permissions: ["clipboard-read", "clipboard-write"],
    });
    this.#contexts.push(context);
    context.setDefaultTimeout(hangMs);
    const nodes = await this.fleet.nodes();
    const others = [new URL(await this.url("/", options)).origin, ...(options.origins ?? [])];
    this.#observe(context, [...nodes.map(({ https }) => https), ...others]);
    const { token = options.node?.environment["HOLDFAST_TOKEN"] ?? this.token(options.region) } =
      options;
    if (token !== null) {
      const signedIn = await context.request.post(await this.url("/api/sign-in", options), {
        headers: { authorization: `Bearer ${token}`, "x-holdfast-console": "user" },
      });
      assert.ok(signedIn.ok(), await signedIn.text());
    }
    const page = await context.newPage();
    await recordStreams(page);
    await page.goto(await this.url(path, options));
    return page;
  }

  /** Lets the current test's pages log errors that match, as when the test kills their node. */
  expectErrors(pattern: RegExp): void {
    this.#expected.push(pattern);
  }

  #observe(context: BrowserContext, origins: readonly string[]): void {
    const traffic: Request[] = [];
    trafficByContext.set(context, traffic);
    context.on("request", (request) => {
      const url = request.url();
      const isOwn = /^(?:data|blob):/.test(url) || origins.includes(new URL(url).origin);
      if (!isOwn) this.#problems.push(`A request to another origin: ${url}`);
      traffic.push(request);
    });
    context.on("requestfinished", (request) => {
      // Read now, because a navigation discards it. Static files hold no data.
      if (!request.url().includes("/console/api/")) return;
      const body = request.response().then((response) => response?.text());
      bodies.set(
        request,
        body.catch(() => undefined),
      );
    });
    // The console offers every control of a batch of checks that the server rejects.
    context.on("response", (response) => {
      if (!response.url().endsWith("/CheckPermissions") || response.status() !== 400) return;
      const checks = response.request().postData() ?? "";
      // Some tests put markup in place of a name into the page's address.
      if (!checks.includes("<")) this.#problems.push(`An invalid check of permissions: ${checks}`);
    });
    context.on("weberror", (error) => {
      this.#problems.push(`An uncaught error: ${error.error().stack ?? error.error().message}`);
    });
    // Chromium reports CSP violations as console errors too.
    context.on("console", (message) => {
      const { url } = message.location();
      // It also logs every error response, but those of the API are for the page to handle.
      const isApiError = url.includes("/console/api/") && message.text().includes("a status of");
      if (message.type() !== "error" || isApiError) return;
      this.#problems.push(`A console error: ${message.text()} (${url})`);
    });
  }

  #clientOf(fleet: LocalFleet, { region = this.region, token }: OpenOptions): HoldfastClient {
    const options = optionsFromEnvironment(fleet.environment(region));
    const client = new HoldfastClient({
      ...options,
      token: token ?? options.token,
      deadlineMs: hangMs,
    });
    this.#clients.push(client);
    return client;
  }

  async start(test: Context): Promise<void> {
    const browser = await launchBrowser(findChromium(test));
    this.#opened.push(browser);
    const { shape, settings } = this.#options;
    const isShared = shape === undefined && settings === undefined;
    const cluster = await (isShared
      ? sharedFleet(singleNode)
      : ownFleet(shape ?? singleNode, settings));
    this.#opened.push(cluster);
    const { fleet } = cluster;
    this.#running = { browser, fleet, client: this.#clientOf(fleet, {}) };
  }

  /** Returns what went wrong in them. */
  async closePages(): Promise<readonly string[]> {
    const isUnexpected = (problem: string) => !this.#expected.some((each) => each.test(problem));
    const problems = this.#problems.filter(isUnexpected);
    await Promise.all(this.#contexts.splice(0).map((context) => context.close()));
    this.#problems = [];
    this.#expected = [];
    return problems;
  }

  async stop(): Promise<void> {
    await this.closePages();
    for (const client of this.#clients.splice(0)) client.close();
    for (const each of this.#opened.splice(0)) await each[Symbol.asyncDispose]();
  }
}

/** The headless shell comes first: without the browser's own UI, it needs far less CPU time. */
export function chromiumPlaces(): readonly string[] {
  const chosen = process.env["HOLDFAST_CHROMIUM"];
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const onPath = ["chromium-headless-shell", "chromium", "chromium-browser"].flatMap((name) =>
    folders.map((folder) => join(folder, name)),
  );
  return chosen === undefined ? onPath : [chosen];
}

export function findChromium(test: Context): string {
  const install = "apt-get install chromium-headless-shell, or set HOLDFAST_CHROMIUM to its path";
  return requireProgram(test, { places: chromiumPlaces(), install });
}

export async function launchBrowser(executablePath: string): Promise<Browser> {
  const { chromium } = await import("playwright-core");
  // No other name resolves, so nothing can leave the machine.
  const loopbackOnly =
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1";
  // A page lives for seconds, so optimizing its code costs more than it saves.
  const engine = "--js-flags=--no-turbofan --no-maglev --single-threaded-gc";
  const args = ["--disable-gpu", "--no-proxy-server", "--ignore-certificate-errors"];
  return chromium.launch({ executablePath, args: [...args, loopbackOnly, engine] });
}

const trafficByContext = new WeakMap<BrowserContext, readonly Request[]>();
const bodies = new WeakMap<Request, Promise<string | undefined>>();

const streamsByPage = new WeakMap<Page, ReadonlyMap<string, string>>();

/** Playwright has no body for a response that has not ended, and that of Watch never does. */
async function recordStreams(page: Page): Promise<void> {
  const streams = new Map<string, string>();
  streamsByPage.set(page, streams);
  const append = (id: string, base64 = ""): void => {
    streams.set(id, (streams.get(id) ?? "") + Buffer.from(base64, "base64").toString());
  };
  const devtools = await page.context().newCDPSession(page);
  devtools.on("Network.responseReceived", ({ requestId, response }) => {
    if (!response.url.endsWith("/api/watch")) return;
    append(requestId);
    devtools.send("Network.streamResourceContent", { requestId }).then(
      ({ bufferedData }) => {
        append(requestId, bufferedData);
      },
      () => undefined,
    );
  });
  devtools.on("Network.dataReceived", (event) => {
    if (streams.has(event.requestId)) append(event.requestId, event.data);
  });
  await devtools.send("Network.enable");
}

/** Every request since the page was opened, with the API's responses. */
export function trafficOf(page: Page): Promise<readonly Traffic[]> {
  const streams = [...(streamsByPage.get(page)?.values() ?? [])];
  return Promise.all(
    (trafficByContext.get(page.context()) ?? []).map(async (request) => ({
      method: request.method(),
      url: request.url(),
      requestBody: request.postData() ?? "",
      responseBody:
        (request.url().endsWith("/api/watch") ? streams.shift() : await bodies.get(request)) ?? "",
    })),
  );
}

interface Violation {
  readonly id: string;
  readonly impact: string;
  readonly help: string;
  readonly nodes: readonly { readonly html: string }[];
}

/** Fails on a serious or critical finding of axe-core. */
export async function checkAccessibility(page: Page): Promise<void> {
  if ((await page.evaluate("typeof axe")) === "undefined") {
    const axe = createRequire(import.meta.url).resolve("axe-core/axe.min.js");
    await page.evaluate(`${readFileSync(axe, "utf8")}; undefined`);
  }
  const violations = await page.evaluate<readonly Violation[]>(
    `axe.run({ resultTypes: ["violations"], preload: false }).then((all) => all.violations)`,
  );
  const findings = violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, help, nodes }) => `${id}: ${help}: ${nodes[0]?.html.slice(0, 300) ?? ""}`);
  assert.deepEqual(findings, []);
}

/** The words that begin on one line and end on the next. */
export function brokenWords(page: Page): Promise<string[]> {
  return page.evaluate<string[]>(`(() => {
    const [broken, texts] = [new Set(), document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)];
    for (let node = texts.nextNode(); node !== null; node = texts.nextNode()) {
      if (!node.parentElement.checkVisibility() || node.parentElement.closest(".value")) continue;
      for (const { 0: word, index } of node.data.matchAll(/\\b[A-Za-z]{2,20}\\b/g)) {
        const range = new Range();
        range.setStart(node, index);
        range.setEnd(node, index + word.length);
        if (new Set(Array.from(range.getClientRects(), ({ top }) => top)).size > 1) broken.add(word);
      }
    }
    return [...broken];
  })()`);
}

/**
 * Writes `<name>-<width>-<light|dark>.png` at 390 and 1280 pixels into the folder that
 * HOLDFAST_SCREENSHOTS names. Does nothing without it.
 */
export async function screenshot(page: Page, name: string): Promise<void> {
  const folder = process.env["HOLDFAST_SCREENSHOTS"];
  if (folder === undefined) return;
  mkdirSync(folder, { recursive: true });
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    for (const size of [
      { width: 390, height: 800 },
      { width: 1280, height: 800 },
    ]) {
      await page.setViewportSize(size);
      // Layouts that measure their container settle two frames later.
      await page.evaluate(
        "new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))",
      );
      const path = join(folder, `${name}-${size.width}-${colorScheme}.png`);
      await page.screenshot({ path, fullPage: true, animations: "disabled" });
      const broken = await brokenWords(page);
      if (broken.length > 0) console.log(`${path} breaks ${broken.join(", ")}`);
    }
  }
}

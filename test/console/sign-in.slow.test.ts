import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "mocha";
import type { APIRequestContext, Page } from "playwright-core";
import { nodePlaces } from "../../cluster/local/places.ts";
import type { Profile } from "../../src/cli/core/profiles.ts";
import { Background, holdfast } from "../cli/background.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { checkAccessibility, describeConsole, screenshot, trafficOf } from "./browser.ts";
import {
  clientSecretFile,
  startIdentityProvider,
  type IdentityProvider,
} from "./identity-provider.ts";
import { until } from "../support/waiting.ts";

const sso = { provider: "company", label: "Example SSO", scopes: ["email", "groups"] };
const cluster = {
  shape: { regions: ["us-east-1"], nodesPerRegion: 3 },
  settings: { console: { sso: [{ ...sso, clientSecretFile, userInfo: true }] } },
};
const [first, second, third] = ["us-east-1-n1", "us-east-1-n2", "us-east-1-n3"] as const;
const listsSecrets = { Effect: "Allow", Action: "secretsmanager:ListSecrets", Resource: "*" };
const asRole = "arn:aws:sts::000000000000:assumed-role";

const signInForm = (page: Page) => page.getByLabel("Token", { exact: true });
const signedIn = (page: Page) => page.getByRole("button", { name: /^Signed in as/ }).first();
const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();

async function post(
  client: APIRequestContext,
  url: string,
  body: object,
  cookie?: string,
): Promise<unknown> {
  const headers = { "x-holdfast-console": "user", ...(cookie && { cookie }) };
  // oxlint-disable-next-line id-denylist -- Playwright's name
  return (await client.post(url, { headers, data: body })).json();
}

describeConsole(
  "signing in to the console",
  (harness) => {
    let provider: IdentityProvider;

    /** With the page's cookie: the ARN, or the error code. ListSecrets passes a read barrier. */
    async function whoIs(page: Page, nodeId: string = first, cookie?: string): Promise<string> {
      const call = async (operation: string) =>
        post(page.request, await harness.url(`/api/call/${operation}`, { nodeId }), {}, cookie);
      await call("ListSecrets");
      const { arn, code } = (await call("WhoAmI")) as { arn?: string; code?: string };
      return arn ?? code ?? "";
    }

    async function bind(role: string, group: string): Promise<void> {
      const principal = `role/${role}`;
      await harness.client.createPrincipal({ principal });
      const claims = [{ key: "groups", value: group }];
      await harness.client.bindIdentity({ provider: "provider/company", principal, claims });
    }

    before(async () => {
      provider = await startIdentityProvider([await harness.url("/api/sso/callback")], {
        developer: ["staff", "developers"],
        responder: ["developers", "on-call"],
        unverified: ["developers"],
        visitor: ["staff"],
      });
      await harness.client.putIdentityProvider({
        provider: "provider/company",
        issuer: provider.issuer,
        audience: "holdfast",
        authorities: provider.ca,
      });
      await bind("developer", "developers");
      await bind("operator", "on-call");
    });

    after(async () => {
      await provider[Symbol.asyncDispose]();
      await harness.fleet.stop(undefined, "at_once");
    });

    it("takes a token, keeps it from scripts, and signs out on every node", async () => {
      const token = await harness.createUser("with-token", [listsSecrets]);
      const page = await harness.open("/secrets?q=kept", { token: null });
      await signInForm(page).fill(token.replace("hft_", "hft_é"));
      await click(page, "Sign in");
      await page.getByText("This token is not valid").first().waitFor();
      await checkAccessibility(page);
      await screenshot(page, "sign-in");
      await signInForm(page).fill(` ${token} `);
      await click(page, "Sign in");
      await signedIn(page).waitFor();

      assert.match(page.url(), /\/console\/secrets\?q=kept$/);
      const [cookie = assert.fail(), ...others] = await page.context().cookies();
      assert.match(cookie.name, /^__Host-Http-holdfast-us-east-1-/);
      assert.deepEqual(
        [cookie.httpOnly, cookie.secure, cookie.sameSite, others],
        [true, true, "Strict", []],
      );
      const visible = "document.cookie + JSON.stringify([localStorage, sessionStorage])";
      assert.equal(await page.evaluate(visible), "[{},{}]");
      await until("Watch is recorded", async () =>
        JSON.stringify(await trafficOf(page)).includes("heartbeat"),
      );
      assert.ok(!JSON.stringify(await trafficOf(page)).includes(token));
      const copy = `${cookie.name}=${cookie.value}`;
      assert.match(await whoIs(page, third, copy), /user\/with-token$/);

      await signedIn(page).click();
      await page.getByRole("menuitem", { name: "Sign out" }).click();
      await page.getByText("You are signed out.").waitFor();
      assert.deepEqual(await page.context().cookies(), []);
      for (const nodeId of [first, second, third]) {
        assert.equal(await whoIs(page, nodeId, copy), "unrecognized_client");
      }
    });

    it("takes the link of `holdfast console` once, and ends with its credential", async () => {
      const token = await harness.createUser("with-link", [listsSecrets]);
      const environment = {
        ...harness.fleet.environment(harness.region),
        HOLDFAST_TOKEN: token,
        XDG_CONFIG_HOME: harness.fleet.home,
        BROWSER: "true",
      };
      const { stdout, stderr } = await runHoldfast(["console"], { environment });
      const [, link = assert.fail(stderr)] =
        /^Opened the console[^]*(#link=\S+)/.exec(stdout) ?? [];
      const opener = join(harness.fleet.home, "holdfast/open-console.html");
      assert.equal(statSync(opener).mode & 0o777, 0o600);
      assert.ok(readFileSync(opener, "utf8").includes(link));

      const page = await harness.open(`/${link}`, { token: null, nodeId: second });
      await signedIn(page).waitFor();
      assert.ok(!page.url().includes("link="));
      assert.match(await whoIs(page, third), /user\/with-link$/);

      await harness.client.updatePrincipal({ principal: "user/with-link", disabled: true });
      await page.getByText("Your session has ended").waitFor();
      await harness.client.updatePrincipal({ principal: "user/with-link", disabled: false });
      await page.goto(await harness.url(`/${link}`, { nodeId: third }));
      await page.getByText("This link has expired or was already used").waitFor();
    });

    it("signs on through an OIDC provider, into the role that a person chooses", async () => {
      const page = await harness.open("/secrets?q=deep", {
        token: null,
        origins: [provider.issuer],
      });
      await click(page, "Continue with Example SSO");
      await page.getByRole("link", { name: "responder" }).click();
      await page.getByText("Your account has several roles").waitFor();
      await screenshot(page, "sign-in-roles");
      await click(page, "Continue as role/operator");
      await signedIn(page).waitFor();

      assert.match(page.url(), /\/console\/secrets\?q=deep$/);
      assert.equal(await whoIs(page, second), `${asRole}/operator/responder@example.com`);
      const request = provider.requests.at(-1) ?? assert.fail();
      assert.equal(request.get("code_challenge_method"), "S256");
      assert.ok(request.has("state") && request.has("nonce"));
      const { records } = await harness.client.searchAudit({ action: "ConsoleLogin" });
      assert.match(
        records[0]?.json ?? "",
        /"method":"sso","provider":"company","subject":"responder"/,
      );
    });

    it("gives no session for a sign-on that is cancelled, unbound, altered or another's", async () => {
      const { request: requests } = await import("playwright-core");
      /** Follows the redirects without rendering a page. Returns the node's last response. */
      async function signOn(account: string, fields = {}, alter = (callback: string) => callback) {
        await using browser = await requests.newContext({ ignoreHTTPSErrors: true });
        const follow = async (url: string) =>
          (await browser.get(url, { maxRedirects: 0 })).headers();
        const next = async (url: string) =>
          new URL((await follow(url))["location"] ?? "", url).href;
        const started = await post(browser, await harness.url("/api/sso/start"), {
          provider: "company",
          ...fields,
        });
        const interaction = await next((started as { url: string }).url);
        const callback = await next(await next(`${interaction}?${account}`));
        const { location = "", "set-cookie": cookies = "" } = await follow(alter(callback));
        const notice = /notice=(\w+)/.exec(location)?.[1];
        return { callback, outcome: cookies.includes("SameSite=Strict") ? location : notice };
      }
      const { callback, outcome } = await signOn("developer", { path: "//example.com/" });
      const stolen = new URL(callback).searchParams.get("code") ?? "";

      assert.equal(outcome, "/console/");
      for (const [wanted, ...attempt] of [
        ["sso_denied", "cancel"],
        ["sso_unbound", "visitor"],
        ["sso_unbound", "developer", { principal: "role/operator" }],
        ["sso_expired", "developer", {}, () => callback],
        [
          "sso_provider",
          "visitor",
          {},
          (own: string) => own.replace(/code=[^&]+/, `code=${stolen}`),
        ],
      ] as [string, ...Parameters<typeof signOn>][]) {
        assert.equal((await signOn(...attempt)).outcome, wanted);
      }
    });

    it("signs the command line on, until it logs out", async () => {
      const { HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE } = harness.fleet.environment(harness.region);
      const { home } = harness.fleet;
      const local = { XDG_CONFIG_HOME: join(home, "sso"), BROWSER: "true" };
      const words = [...holdfast, "login", "--sso", await harness.url()];
      await using login = new Background(
        words,
        { ...local, HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE },
        home,
      );
      await login.prints(/#cli=\S+\n/);
      const [fragment = "", port = ""] = /#cli=(\d+)\S+/.exec(login.stderr) ?? [];
      const loopback = `http://127.0.0.1:${port}`;
      assert.equal((await fetch(`${loopback}/?code=forged`)).status, 400);

      const page = await harness.open(`/${fragment}`, {
        token: null,
        origins: [provider.issuer, loopback],
      });
      await page.getByText("Continue only if you have just run").waitFor();
      await screenshot(page, "sign-in-command-line");
      await click(page, "Continue with Example SSO");
      await page.getByRole("link", { name: "unverified" }).click();
      await page.getByText("The command line is signed in").waitFor();

      assert.equal(await login.ending, 0, login.stderr);
      assert.ok(login.stdout.includes(`as ${asRole}/developer/unverified.`), login.stdout);
      const file = readFileSync(join(home, "sso/holdfast/profiles.json"), "utf8");
      const { token = "" } = (JSON.parse(file) as { profiles: { default: Profile } }).profiles
        .default;
      const client = harness.clientFor({ token });
      await assert.rejects(client.listSecrets(), { code: "access_denied" });
      await runHoldfast(["logout"], { environment: local });
      await assert.rejects(client.listSecrets(), { code: "unrecognized_client" });
    });

    it("says that the region has no leader, and that the node is sealed", async () => {
      const inside = await harness.open("/secrets/create");
      await inside.getByText("Ready for rotation").waitFor();
      for (const nodeId of [second, third]) {
        await harness.fleet.stop({ kind: "node", nodeId }, "at_once");
      }
      const survivor = harness.clientFor({});
      await until("the node notices", async () => (await survivor.status()).leader === undefined);
      const page = await harness.open("/", { token: null });
      await page.getByText("The region has no leader").waitFor();
      await inside.getByRole("alert").getByText("has no leader").first().waitFor();

      const { config } = nodePlaces(harness.fleet.home, harness.region, first);
      const sealed = await runHoldfast(["seal", "--config", config], {});
      assert.equal(sealed.exitCode, 0, sealed.stderr);
      await page.getByText("This node is sealed").waitFor();
      await inside.getByRole("alert").getByText("is sealed").first().waitFor();
      await screenshot(page, "sign-in-sealed");
    });
  },
  cluster,
);

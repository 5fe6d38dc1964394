// For each grant level and each way of signing in, a control is shown exactly when its call
// succeeds. A hidden control cannot be pressed, so each call is made with the page's own cookie.
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import type { Page } from "playwright-core";
import { rankOf } from "../../src/core/access/grant-policy.ts";
import { Background, holdfast } from "../cli/background.ts";
import { allowAll, iam } from "../core/services/authorization/search/random-policies.ts";
import { trusting } from "../core/services/authorization/search/region.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { button, confirm } from "./actions.ts";
import { describeConsole } from "./browser.ts";
import { fillFolder, locate, screensOf, type Call } from "./controls.ts";
import { clientSecret, startIdentityProvider, type IdentityProvider } from "./identity-provider.ts";
import { completeLogin, signOn } from "./sign-on.ts";
import { navigate, shown, watchCalls } from "./steps.ts";
import { grantLevels } from "../../src/contract/action-sets.ts";

const [region, otherRegion] = ["eu-south-1", "eu-south-2"];
const company = "provider/company";

/** Sets up an identity of this name, gives its holder the grant, and signs in. */
type SignIn = (name: string, grant: (holder: string) => Promise<unknown>) => Promise<Page>;

describeConsole(
  "the console's controls",
  (harness) => {
    let provider: IdentityProvider;
    const groupsByAccount: Record<string, string[]> = {};

    before(async () => {
      const { client } = harness;
      provider = await startIdentityProvider(
        [await harness.url("/api/sso/callback")],
        groupsByAccount,
      );
      const { issuer, ca: authorities } = provider;
      await client.putIdentityProvider({
        provider: company,
        issuer,
        authorities,
        audience: "holdfast",
      });
      await client.setSingleSignOn({ provider: company, clientSecret, scopes: ["groups"] });
      await client.createGroup({ group: "group/others" });
    });

    after(async () => {
      await provider[Symbol.asyncDispose]();
      await harness.fleet.stop(undefined, "at_once");
    });

    async function paste(token = ""): Promise<Page> {
      const page = await harness.open("/secrets", { token: null });
      await page.getByLabel("Token", { exact: true }).fill(token);
      await button(page, "Sign in").click();
      return page;
    }

    /** Those of docs/guides/console-sign-in.md. */
    const ways: Readonly<Record<string, SignIn>> = {
      "a token": async (name, grant) => {
        const token = await harness.createUser(name);
        await grant(`user/${name}`);
        return paste(token);
      },
      "a role session": async (name, grant) => {
        const user = harness.clientFor({ token: await harness.createUser(name) });
        const role = `role/${name}`;
        await harness.client.createPrincipal({
          principal: role,
          trustPolicy: trusting(iam(`user/${name}`)),
        });
        await grant(role);
        return paste((await user.assumeRole({ role, sessionName: name })).token);
      },
      "a workload's JWT": async (name, grant) => {
        const principal = `role/${name}`;
        await harness.client.createPrincipal({ principal });
        const claims = [{ key: "sub", value: name }];
        await harness.client.bindIdentity({ provider: company, principal, claims });
        await grant(principal);
        return paste(await provider.workloadToken(name));
      },
      "single sign-on": async (name, grant) => {
        await grant(`company:group/${name}`);
        return signOn(harness, provider, name);
      },
      "the link of `holdfast console` after `login --sso`": async (name, grant) => {
        await grant(`company:person/${name}@example.com`);
        await using home = await temporaryFolder();
        const { HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE } = harness.fleet.environment(region);
        const variables = { HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE, BROWSER: "true" };
        const run = (...args: string[]) =>
          new Background([...holdfast, ...args], variables, home.path);
        await using login = run("login", "--sso", await harness.url());
        await completeLogin(harness, provider, name, login);
        await using printing = run("console", "--print-url");
        assert.equal(await printing.ending, 0, printing.stderr);
        return await harness.open(`/${new URL(printing.stdout.trim()).hash}`, { token: null });
      },
    };

    /** Fails on an error other than a denial. */
    async function succeeds(page: Page, [, operation, request]: Call): Promise<boolean> {
      const url = new URL(`/console/api/call/${operation}`, page.url()).href;
      const headers = { "x-holdfast-console": "user" };
      // oxlint-disable-next-line id-denylist -- Playwright's name
      const response = await page.request.post(url, { headers, data: request });
      if (!response.ok()) assert.match(await response.text(), /"code":"access_denied"/);
      return response.ok();
    }

    const inPairs = sideBySide(2);
    for (const [at, [way, signIn]] of Object.entries(ways).entries()) {
      for (const level of grantLevels) {
        inPairs(`match what a ${level} grant allows, with ${way}`, async () => {
          const name = `${level}-${at}`;
          const prefix = `${name}/`;
          groupsByAccount[name] = [name];
          await fillFolder(harness.client, prefix);
          const page = await signIn(name, (holder) =>
            harness.client.putGrant({ holder, level, prefix }),
          );
          await shown(page, prefix);
          const screens = screensOf(prefix, otherRegion);

          const calls = new Set(
            screens.flatMap(({ controls }) => controls.map(([, , call]) => call)),
          );
          const succeeded: Call[] = [];
          for (const call of calls) if (await succeeds(page, call)) succeeded.push(call);
          const isGranted = ([needs]: Call) => needs !== "policy" && rankOf(needs) <= rankOf(level);
          assert.deepEqual(succeeded, [...calls].filter(isGranted));

          const settle = watchCalls(page);
          for (const { path, text, controls } of screens) {
            await navigate(page, path);
            await shown(page, text);
            const allowed = controls.filter(([, , call]) => succeeded.includes(call));
            for (const control of allowed) await locate(page, control).waitFor();
            if (allowed.length < controls.length) await settle();
            for (const control of controls.filter((each) => !allowed.includes(each))) {
              assert.equal(
                await locate(page, control).count(),
                0,
                `${path} shows ${String(control[1])}`,
              );
            }
          }
        });
      }
    }

    it("let an administrator within a boundary end a stand-in, but not begin one", async () => {
      const token = await harness.createUser("bounded", [allowAll]);
      await harness.client.updatePrincipal({
        principal: "user/bounded",
        permissionsBoundary: "bounded",
      });
      await harness.clientFor({ region: otherRegion }).followIdentities({ region });
      await harness.client.shareIdentities({ region: otherRegion });
      const accepting = { region: otherRegion, enabled: true };
      await harness.client.setStandIn(accepting);
      const page = await harness.open("/regions?tab=protection", { token });
      const settle = watchCalls(page);

      await button(page, `Reject requests for ${otherRegion}`).click();
      await confirm(page, "Reject");

      await shown(page, /^Rejected$/);
      await settle();
      assert.equal(await button(page, `Accept requests for ${otherRegion}`).count(), 0);
      await assert.rejects(harness.clientFor({ token }).setStandIn(accepting), {
        code: "beyond_boundary",
      });
    });
  },
  // A cluster of its own.
  { shape: { regions: [region, otherRegion], nodesPerRegion: 1 } },
);

// `npm run screenshots`: every screen with realistic data, at 1280 and 1920 pixels, light and dark.
// The pictures go to dist/screenshots, or to the folder that HOLDFAST_SCREENSHOTS names. Choose
// some with `npm run screenshots -- --grep NAME`.
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { describeConsole, screenshot, type Harness } from "./browser.ts";
import { seedOperations } from "./sample-operations.ts";
import { seedSecrets } from "./sample-secrets.ts";

interface Shot {
  readonly path: string;
  /** A text that appears once the screen has loaded. */
  readonly text: string;
  /** Runs after that, and waits for its own result. */
  readonly prepare?: (page: Page, harness: Harness) => Promise<unknown>;
}

// prettier-ignore
const shots: Readonly<Record<string, Shot>> = {
  // The frame
  "not-found": { path: "/nowhere", text: "no page at this address" },

  // Operations
  overview: { path: "/", text: "not ready to take over" },
  rotations: { path: "/rotation", text: "Failed" },
  "rotation-runs": { path: "/rotation/secret/shop/prod/session-key", text: "Succeeded" },
  "rotation-wizard": { path: "/rotation/configure/shop/prod/session-key", text: "random-value", prepare: (page) => page.getByRole("button", { name: "Next" }).click().then(() => page.getByText(/in 1\d hours/).waitFor()) },
  regions: { path: "/regions", text: "to take over", prepare: (page) => page.getByRole("application").waitFor() },
  failover: { path: "/regions/failover", text: "Unavailable region", prepare: (page) => page.getByRole("button", { name: "Next" }).click().then(() => page.getByText("Last contact with").waitFor()) },
  principals: { path: "/access", text: "user/storefront" },
  principal: { path: "/access/principal?name=user/storefront", text: "Preview deployments" },
  policy: { path: "/access/policy?name=read-shop-prod", text: "no mistakes" },
  keys: { path: "/keys", text: "alias/payments" },
  key: { path: "/keys/alias/payments", text: "no mistakes" },

  // Records
};

process.env["HOLDFAST_SCREENSHOTS"] ??= "dist/screenshots";

describeConsole(
  "screenshots",
  (harness) => {
    before(() => seedSecrets(harness));
    before(() => seedOperations(harness));

    for (const [name, { path, text, prepare }] of Object.entries(shots)) {
      it(name, async () => {
        const page = await harness.open(path);
        await page.getByText(text).first().waitFor();
        await prepare?.(page, harness);
        await screenshot(page, name);
      });
    }
  },
  { shape: { regions: ["us-east-1", "eu-west-1"], nodesPerRegion: 1 } },
);

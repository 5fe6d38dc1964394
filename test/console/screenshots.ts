// `npm run screenshots`: every screen with realistic data, at 1280 and 1920 pixels, light and dark.
// The pictures go to dist/screenshots, or to the folder that HOLDFAST_SCREENSHOTS names. Choose
// some with `npm run screenshots -- --grep NAME`.
import { before, it } from "mocha";
import type { Page } from "playwright-core";
import { describeConsole, screenshot, type Harness } from "./browser.ts";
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

  // Records
};

process.env["HOLDFAST_SCREENSHOTS"] ??= "dist/screenshots";

describeConsole(
  "screenshots",
  (harness) => {
    before(() => seedSecrets(harness));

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

import type { Context } from "mocha";

/** Skips aloud a test that costs too much for every `npm test`. See docs/testing.md. */
export function requireLongRun(test: Context): void {
  if (process.env["TEST_CONTAINERS"] === "all") return;
  console.warn("      not run: set TEST_CONTAINERS=all");
  test.skip();
}

// The static checks of `npm run lint`.
import { execFile } from "node:child_process";

/** The longest come first, so that no core idles at the end. */
const staticChecks = {
  lint: ["node_modules/oxlint/bin/oxlint"],
  types: ["node_modules/typescript-native/bin/tsc"],
  unused: ["node_modules/knip/bin/knip.js", "--no-progress"],
  "console types": ["node_modules/typescript-native/bin/tsc", "-p", "src/console"],
  format: ["node_modules/oxfmt/bin/oxfmt", "--check"],
  protos: ["scripts/check-protos.mjs"],
};

/** @param {number} jobs How many checks may run concurrently. */
export async function runStaticChecks(jobs) {
  const waiting = Object.entries(staticChecks).values();
  /** @type {import("./check.mjs").Result[]} */
  const results = [];
  const work = async () => {
    for (const [name, program] of waiting) results.push(await runCheck(name, program));
  };
  await Promise.all(Array.from({ length: jobs }, work));
  return results;
}

/**
 * @param {string} name
 * @param {string[]} program
 * @returns {Promise<import("./check.mjs").Result>}
 */
function runCheck(name, program) {
  return new Promise((resolve) => {
    execFile(process.execPath, program, { maxBuffer: 1 << 26 }, (error, stdout, stderr) => {
      console.log(`${error === null ? "✓" : "✗"} ${name}`);
      const failed = [`${stdout}${stderr}` || (error?.message ?? "")];
      resolve(error === null ? { name, passes: 1 } : { name, failures: 1, failed });
    });
  });
}

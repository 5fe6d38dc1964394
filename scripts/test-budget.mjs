// The budget of `npm test`. It compares recorded times and reads no clock, so a slow or busy
// machine gets the same verdict.

const budgetSeconds = 120;
const cores = 2;

/** The record in test/times.json of what precedes the tests in a fresh clone. */
export const preparation = "installation and build";

/**
 * @param {Record<"all" | "first", string[]>} tiers
 * @param {Record<string, number>} times Seconds by file.
 * @returns {import("./check.mjs").Result}
 */
export function checkBudget({ all, first }, times) {
  const ofFiles = first.reduce((sum, path) => sum + (times[path] ?? 0), 0);
  const seconds = Math.ceil((times[preparation] ?? 0) + ofFiles / cores);
  const unrecorded = all.filter((path) => times[path] === undefined);
  const failed = [];
  if (times[preparation] === undefined) {
    failed.push("The set-up has no recorded time. In a fresh clone, run: npm test -- --record");
  }
  if (unrecorded.length > 0) {
    const command = `npm run test:file -- --record ${unrecorded.join(" ")}`;
    failed.push(`Every test file needs a recorded time in test/times.json. Run: ${command}`);
  }
  if (seconds > budgetSeconds) {
    failed.push(
      `The first tier is ${seconds - budgetSeconds} s over its budget. Make a file cheaper and ` +
        'record it again, or add it to "everyLanding" in test/suites.json. The longest files are:',
      ...first.slice(0, 5).map((path) => `  ${times[path]} s  ${path}`),
    );
  }
  const name = `budget: ${seconds} of ${budgetSeconds} s recorded for ${cores} cores`;
  return failed.length === 0 ? { name, passes: 1 } : { name: "budget", failures: 1, failed };
}

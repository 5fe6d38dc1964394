// The check `environments`, for `doctor` and after a move. It decrypts values and depends on the
// caller, so the leader's background checks do not include it.
import type {
  EnvironmentFolder,
  ListEnvironmentsRequest,
  ListEnvironmentsResponse,
} from "../../generated/public-contract.ts";
import { quotedCommand } from "../commands/remedy.ts";
import { errorOf, notChecked, warningOf, type Finding, type Problem } from "./finding.ts";

/** No page is requested after this time. Listed in docs/reference/health.md. */
const maxDurationMs = 10_000;

/** Never rejects. Returns no finding if the caller may describe no environment. */
export async function checkEnvironments(
  list: (request: ListEnvironmentsRequest) => Promise<ListEnvironmentsResponse>,
  untilMs = performance.now() + maxDurationMs,
): Promise<Finding[]> {
  const listed: EnvironmentFolder[] = [];
  const gaps: Problem[] = [];
  try {
    let nextToken: string | undefined;
    do {
      const page = await list({ check: true, nextToken });
      listed.push(...page.environments);
      ({ nextToken } = page);
    } while (nextToken !== undefined && performance.now() < untilMs);
    if (nextToken !== undefined) {
      const last = listed.at(-1)?.prefix ?? "";
      gaps.push(warningOf(`Time ran out, so the environments after ${last} were not checked.`));
    }
  } catch (error) {
    const { code, message } = error as Error & { code?: string };
    if (listed.length > 0 || code !== "access_denied") gaps.push(notChecked(message));
  }
  return [...resultsOf(listed), ...gaps].map((each) => ({ check: "environments", ...each }));
}

function resultsOf(listed: readonly EnvironmentFolder[]): Problem[] {
  const results = listed.flatMap(({ prefix = "", check }) => {
    if (!check?.problems.length) return [];
    const more = check.omittedProblems ? `; and ${check.omittedProblems} more` : "";
    const [problemOf, where] = check.isServerOnly
      ? [warningOf, "through the APIs"]
      : [errorOf, "in this region"];
    return problemOf(
      `${prefix} cannot be read ${where}: ${check.problems.join("; ")}${more}.`,
      `For the cause, run ${quotedCommand("secret get", prefix)} as one of its readers.`,
    );
  });
  const passed = listed.filter(({ check }) => check?.problems.length === 0);
  if (passed.length > 0) {
    const limit = passed.some(({ check }) => check?.hasUnreadable)
      ? " References were not followed into values that you may not read."
      : "";
    const message = `Environments that you may describe, and that resolve in this region: ${passed.length}.${limit}`;
    results.push({ status: "ok", message });
  }
  return results;
}

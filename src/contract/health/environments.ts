// The check `environments`, for `doctor` and after a move. It decrypts values and depends on the
// caller, so the leader's background checks do not include it.
import type {
  EnvironmentFolder,
  ListEnvironmentsRequest,
  ListEnvironmentsResponse,
} from "../../generated/public-contract.ts";
import { shareHolder, sharedFolderOf } from "../../base/share-holders.ts";
import { quotedCommand } from "../commands/remedy.ts";
import {
  errorOf,
  notChecked,
  notCheckedYet,
  warningOf,
  type Finding,
  type Problem,
} from "./finding.ts";

type List = (request: ListEnvironmentsRequest) => Promise<ListEnvironmentsResponse>;

/** No page is requested after this time. Listed in docs/reference/health.md. */
const maxDurationMs = 10_000;

/** Never rejects. Returns no finding if the caller may describe no environment. */
export async function checkEnvironments(
  list: List,
  untilMs = performance.now() + maxDurationMs,
): Promise<Finding[]> {
  const { listed, gaps } = await listAll(list, { check: true }, untilMs);
  return [...resultsOf(listed), ...gaps].map((each) => ({ check: "environments", ...each }));
}

/**
 * Finds undeclared references in the folders that have no definition. It only warns, because such a
 * secret may be read as a part of a larger folder. Never rejects.
 */
export async function checkUndefinedFolders(
  list: List,
  untilMs = performance.now() + maxDurationMs,
): Promise<Finding[]> {
  const { listed, gaps } = await listAll(list, { withoutDefinition: true }, untilMs);
  // A server of 0.9.0 ignores the field, and lists its environments without a check.
  if (listed.some(({ check }) => check === undefined)) {
    gaps.push(notCheckedYet("a server of 0.9.0 cannot list undeclared references"));
  }
  // A definition must resolve from the start, so one command declares all of a folder's references.
  const targetsOf = (prefix: string): string[] => {
    const own = listed.filter((each) => each.prefix === prefix);
    const all = own.flatMap(({ check }) => check?.undeclared ?? []);
    return [...new Set(all.flatMap(({ target }) => target ?? []))];
  };
  const problems = listed.flatMap(({ prefix = "", check }) =>
    (check?.undeclared ?? []).map(({ secret, target }) =>
      warningOf(
        `${secret} refers to ${target}, which no definition allows.`,
        /^\/?$/.test(prefix)
          ? "Store the value in an environment, which can declare that."
          : adviseDeclaring(quotedCommand("env create", prefix, { use: targetsOf(prefix) })),
      ),
    ),
  );
  return [...problems, ...gaps].map((each) => ({ check: "environments", ...each }));
}

async function listAll(
  list: List,
  request: ListEnvironmentsRequest,
  untilMs: number,
): Promise<{ readonly listed: EnvironmentFolder[]; readonly gaps: Problem[] }> {
  const listed: EnvironmentFolder[] = [];
  const gaps: Problem[] = [];
  try {
    let nextToken: string | undefined;
    do {
      const page = await list({ ...request, nextToken });
      listed.push(...page.environments);
      ({ nextToken } = page);
    } while (nextToken !== undefined && performance.now() < untilMs);
    if (nextToken !== undefined) {
      const rest = request.check
        ? `the environments after ${listed.at(-1)?.prefix ?? ""}`
        : "some folders without a definition";
      gaps.push(warningOf(`Time ran out, so ${rest} were not checked.`));
    }
  } catch (error) {
    const { code, message } = error as Error & { code?: string };
    if (listed.length > 0 || code !== "access_denied") gaps.push(notChecked(message));
  }
  return { listed, gaps };
}

/** The value's author chose the secret, and may not be allowed to read it. */
function adviseDeclaring(command: string): string {
  return `If everyone who may change that value may also have that secret, run ${command}. Otherwise remove the reference.`;
}

function describeLockedOut({ prefix = "", isProtected, check }: EnvironmentFolder): Problem[] {
  const holder = shareHolder(sharedFolderOf(prefix));
  return (check?.lockedOut ?? []).map(({ name, unshared }) => {
    const token = name === undefined ? "A service token" : `The service token ${name}`;
    const shares = unshared.map((source) => quotedCommand("access grant", holder, "read", source));
    return (isProtected ? errorOf : warningOf)(
      `${token} cannot read ${prefix}.`,
      shares.length > 0
        ? `Share the sources that it needs with ${shares.join(" and ")}.`
        : `Its grant was revoked, or a policy denies it a secret or a key. If nothing needs it, revoke it.`,
    );
  });
}

function resultsOf(listed: readonly EnvironmentFolder[]): Problem[] {
  const results = listed.flatMap(({ prefix = "", check }) => {
    if (!check?.problems.length) return [];
    const more = check.omittedProblems ? `; and ${check.omittedProblems} more` : "";
    const [problemOf, where] = check.isServerOnly
      ? [warningOf, "through the APIs"]
      : [errorOf, "in this region"];
    const undeclared = check.undeclared.map(({ secret, target }) =>
      errorOf(
        `${secret} refers to ${target}, which ${prefix} has not declared.`,
        adviseDeclaring(quotedCommand("env update", prefix, { use: target })),
      ),
    );
    const unreadable = problemOf(
      `${prefix} cannot be read ${where}: ${check.problems.join("; ")}${more}.`,
      `For the cause, run ${quotedCommand("secret get", prefix)} as one of its readers.`,
    );
    return [unreadable, ...undeclared];
  });
  results.push(...listed.flatMap(describeLockedOut));
  const passed = listed.filter(
    ({ check }) => check?.problems.length === 0 && check.lockedOut.length === 0,
  );
  if (passed.length > 0) {
    const limit = passed.some(({ check }) => check?.hasUnreadable)
      ? " References were not followed into values that you may not read."
      : "";
    const message = `Environments that you may describe, and that resolve in this region: ${passed.length}.${limit}`;
    results.push({ status: "ok", message });
  }
  return results;
}

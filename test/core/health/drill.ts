// A drill causes the problem that one health check looks for, reads the finding, does what the
// finding says, and sees it go.
import assert from "node:assert/strict";
import { it, type Context } from "mocha";
import { findingsText } from "../../../src/cli/commands/region-rules.ts";
import type { CheckGroup, CheckOf } from "../../../src/contract/health/checks.ts";
import type { ResponseOf } from "../../../src/contract/operations.ts";
import type { HealthFinding, ReadinessFinding } from "../../../src/generated/public-contract.ts";
import type { Run } from "../../cli/run-holdfast.ts";
import { from } from "../../features/replication/protected-fleet.ts";
import { eventually } from "../../support/waiting.ts";

export type CheckId = { [Group in CheckGroup]: `${Group}/${CheckOf<Group>}` }[CheckGroup];

/** Where drills run. */
export interface Site {
  /** What is printed for the check's errors and warnings. Empty if it has none. */
  problems(check: CheckId): Promise<string>;
  holdfast(region: string, words: readonly string[]): Promise<Run>;
  /** The evidence that a test can set here directly, without breaking what it stands for. */
  imitatedEvidence?(): readonly unknown[];
}

/**
 * Runs the printed command that begins with `start`, in the region that the finding names for it.
 * `values` replace its placeholders, and `more` is what a script adds, such as `--yes`.
 */
export type Follow = (
  start: string,
  values?: Readonly<Record<string, string>>,
  ...more: readonly string[]
) => Promise<void>;

export interface Drill<Where extends Site> {
  readonly check: CheckId;
  readonly when: string;
  /** Brings the site into a state in which the check finds nothing. */
  readonly prepare?: (site: Where, test: Context) => unknown;
  readonly cause: (site: Where, test: Context) => unknown;
  /** Includes the steps that `remedy` takes without `follow`. */
  readonly prints: RegExp;
  readonly remedy: (site: Where, follow: Follow) => unknown;
}

/**
 * The checks with a drill that sets the evidence, instead of breaking the real thing. Such a drill
 * would pass for a check that looks at the wrong evidence, so each also needs one on real nodes.
 */
export const imitatedChecks: readonly CheckId[] = [
  "status/quorum",
  "status/clocks",
  "status/disk",
  "status/certificates",
  "status/versions",
  "status/backups",
  "leader/audit",
  "leader/audit-shipping",
  "leader/keys",
  "readiness/target_failing",
  "readiness/provider_not_allowed",
  "readiness/sso_redirect_differs",
  "readiness/console_url_differs",
];

export function itRuns<Where extends Site>(
  drills: readonly Drill<Where>[],
  siteOf: () => Where,
): void {
  for (const { check, when, prepare, cause, prints, remedy } of drills) {
    it(`${check} reports ${when}, and its remedy works`, async function () {
      const site = siteOf();
      let printed = "";
      const until = (expected: RegExp): Promise<void> =>
        eventually(
          async () => expected.test((printed = await site.problems(check))),
          () => `expected ${String(expected)}, and found "${printed}"`,
        );

      await prepare?.(site, this);
      await until(/^$/);
      const before = site.imitatedEvidence?.();
      await cause(site, this);
      if (!imitatedChecks.includes(check)) {
        assert.deepEqual(site.imitatedEvidence?.(), before, "add the check to imitatedChecks");
      }
      await until(prints);
      await remedy(site, follower(site, printed));
      await until(/^$/);
    });
  }
}

function follower(site: Site, printed: string): Follow {
  return async (start, values = {}, ...more) => {
    const found = new RegExp(`holdfast (${start}[^"\\n]*)`).exec(printed);
    assert.ok(found?.[1] !== undefined, `"holdfast ${start}" is not in: ${printed}`);
    const named = [...printed.slice(0, found.index).matchAll(/\bin (\w+-\w+-\d)[,:]/gi)].at(-1);
    const words = found[1]
      .split(" ")
      .map((word) =>
        word.replaceAll("'", "").replace(/\b[A-Z]{2,}(?=\*?$)/, (name) => values[name] ?? name),
      );
    const { exitCode, stdout, stderr } = await site.holdfast(named?.[1] ?? from, [
      ...words,
      ...more,
    ]);
    // These two remedies are checks too, which exit with 1 for what they have found.
    const hasFindings = /^(?:cluster exposed|region compare)/.test(start) && stdout !== "";
    if (!hasFindings) assert.equal(exitCode, 0, stdout + stderr);
  };
}

export function nameOf(check: CheckId): string {
  return check.slice(check.indexOf("/") + 1);
}

export function problemsIn(findings: ResponseOf<"CheckHealth">["findings"], id: CheckId): string {
  return (findings ?? [])
    .filter(({ check, status = "" }) => check === nameOf(id) && /error|warning/.test(status))
    .map(({ status = "", message = "", remedy = "" }) => `${status}: ${message} ${remedy}`)
    .join("\n");
}

/** From `doctor` or `status` with `--output json`. */
export async function findingsOf(run: Promise<Run>): Promise<HealthFinding[]> {
  type Printed = Record<"Check" | "Status" | "Message", string> & { Remedy?: string };
  const { Findings } = JSON.parse((await run).stdout) as { Findings: Printed[] };
  return Findings.map(
    ({ Check: check, Status: status, Message: message, Remedy: remedy = "" }) => ({
      check,
      status,
      message,
      remedy,
    }),
  );
}

export function readinessProblemsIn(
  { findings = [], warnings = [] }: ResponseOf<"CheckReadiness">,
  id: CheckId,
): string {
  const found = [...findings, ...warnings].filter(({ kind }) => kind === nameOf(id));
  return findingsText(found as ReadinessFinding[]);
}

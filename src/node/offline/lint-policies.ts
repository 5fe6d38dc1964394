// `holdfast access policy lint`: the region's policy linter, on files and without a region.
import { readFile } from "node:fs/promises";
import { lintPolicy } from "../../core/access/policy-lint.ts";
import type { PolicyKind } from "../../core/access/policy-parse.ts";
import type { LintPolicyOrder, StoredPolicies } from "../../contract/local/offline-order.ts";
import { oneLine } from "../../base/terminal.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { actionCatalog } from "../../contract/action-catalog.ts";
import { OfflineRefusal, type Fact, type Report } from "./report.ts";

/** The report is a failure if anything is found, or a stored policy could not be read. */
export async function lintPolicies(order: LintPolicyOrder): Promise<Report> {
  const { policies, unread } = await policiesOf(order);
  const findings = policies.flatMap(({ name, kind, text }) =>
    lintPolicy(text, kind, actionCatalog).map((finding) => ({ file: name, ...finding })),
  );
  const found: Fact = ["found", "Findings", findings.length];
  const report: Report =
    order.storedFile === undefined
      ? { facts: [found], lists: { findings } }
      : { facts: [["policies", "Policies", policies.length], found], lists: { findings, unread } };
  const lines = [
    ...findings.map(({ file, check, message }) => `${file}: ${check}: ${message}`),
    ...unread.map(({ name, message }) => `Cannot read ${name}: ${message}`),
  ];
  if (lines.length === 0) return report;
  return { ...report, text: lines.map(oneLine).join("\n"), isFailure: true };
}

async function policiesOf({
  files,
  policyKind,
  storedFile,
}: LintPolicyOrder): Promise<StoredPolicies> {
  if (storedFile !== undefined) {
    return JSON.parse(await readFile(storedFile, "utf8")) as StoredPolicies;
  }
  const policies = files.map((name) => {
    const text = readPolicy(name);
    return { name, kind: policyKind ?? kindOf(text), text };
  });
  return { policies, unread: [] };
}

function readPolicy(file: string): string {
  try {
    return readTextFile(file === "-" ? 0 : file, maxFileBytes.policy);
  } catch (error) {
    throw new OfflineRefusal(`Cannot read the policy from "${file}": ${readFailure(error)}`);
  }
}

/** Identity policies name no principal, and trust policies no resource. */
function kindOf(text: string): PolicyKind {
  if (!/"(?:Not)?Principal"\s*:/.test(text)) return "identity";
  return /"(?:Not)?Resource"\s*:/.test(text) ? "resource" : "trust";
}

// `holdfast access policy lint`: the region's policy linter, on files and without a region.
import { lintPolicy } from "../../access/policy-lint.ts";
import type { PolicyKind } from "../../access/policy-parse.ts";
import { offlineExitCodes, type LintPolicyOrder } from "../../contract/local/offline-order.ts";
import { oneLine } from "../../base/terminal.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { policyActions } from "../../contract/operations.ts";
import { OfflineRefusal, type Report } from "./report.ts";

/** The process exits with 1 if anything is found. */
export async function lintPolicies({ files, policyKind }: LintPolicyOrder): Promise<Report> {
  const findings = files.flatMap((file) => {
    const text = readPolicy(file);
    const found = lintPolicy(text, policyKind ?? kindOf(text), policyActions);
    return found.map((finding) => ({ file, ...finding }));
  });
  const facts = [["found", "Findings", findings.length]] as const;
  if (findings.length === 0) return { facts, lists: { findings } };
  process.exitCode = offlineExitCodes.refused;
  const lines = findings.map(({ file, check, message }) => `${file}: ${check}: ${message}`);
  return { facts, lists: { findings }, text: lines.map(oneLine).join("\n") };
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

// A policy that is given in a file or through a pipe, and the linter's warnings about it.
import type { Command } from "commander";
import { oneLine, printErr } from "../base/terminal.ts";
import { decodeText } from "../base/text-file.ts";
import { HoldfastError } from "../client/call-errors.ts";
import type { HoldfastClient } from "../client/client.ts";
import type { PolicyFinding } from "../generated/public-contract.ts";
import { inFile, readGiven, readGivenText, type Given } from "./given-file.ts";
import { UsageError } from "./usage-error.ts";

export interface PolicyOptions {
  readonly policyFile?: string;
  readonly policyStdin?: true;
}

/** 20,480 characters, which the server counts; no character takes more than four bytes. */
const policy: Given = { what: "the policy", limitBytes: 4 * 20_480 };

export function withPolicyOptions(command: Command): Command {
  return command
    .option("--policy-file <file>", "read the policy, a document in JSON, from a file")
    .option("--policy-stdin", "read the policy from standard input");
}

export async function givenPolicy({ policyFile, policyStdin }: PolicyOptions): Promise<string> {
  if (policyFile !== undefined && policyStdin !== undefined) {
    throw new UsageError("Cannot read a policy twice: use one of --policy-file and --policy-stdin");
  }
  if (policyFile === undefined && policyStdin === undefined) {
    throw new UsageError("No policy was given: use --policy-file or --policy-stdin");
  }
  if (policyFile !== undefined) return await readGivenText(policyFile, policy);
  const bytes = await readGiven(process.stdin, policy);
  return inFile("-", policy, () => decodeText(bytes));
}

/** After a put. The policy is in force either way, so a node that cannot lint is no failure. */
export async function warnOfPolicy(
  client: HoldfastClient,
  policyKind: "resource" | "session" | "trust",
  policyDocument: string | undefined,
): Promise<void> {
  if (policyDocument === undefined) return;
  try {
    printWarnings(await client.access("LintPolicy", { policyDocument, policyKind }));
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
  }
}

export function printWarnings({ findings }: { readonly findings: readonly PolicyFinding[] }): void {
  for (const { message = "" } of findings) printErr(`Warning: ${oneLine(message)}\n`);
}

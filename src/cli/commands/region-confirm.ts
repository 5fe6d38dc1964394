// The confirmation of a region command that is hard to undo: the operator types the region's name.
import { createInterface } from "node:readline/promises";
import { UsageError } from "../usage-error.ts";

export async function requireTyped(
  { yes, dryRun }: { readonly yes?: true; readonly dryRun?: true },
  expected: string,
  consequence: string,
): Promise<void> {
  if (yes === true || dryRun === true) return;
  const asking = createInterface({ input: process.stdin, output: process.stderr });
  // A pipe may end without a line: then nothing was typed.
  const ended = new Promise<string>((resolve) => {
    asking.once("close", () => {
      resolve("");
    });
  });
  const question = `${consequence} To go on, type ${expected}: `;
  const typed = await Promise.race([asking.question(question), ended]);
  asking.close();
  if (typed.trim() === expected) return;
  throw new UsageError(`Nothing was done: expected "${expected}" to be typed, or --yes`);
}

// A user must not take a list for the folder if it has fewer secrets than that, or more.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { isCallError } from "./errors.ts";
import { printWarning } from "./output.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

/** Undefined if the caller sees every secret with the prefix. Call it after listing them. */
export async function partialListWarning(
  client: HoldfastClient,
  prefix: string,
): Promise<string | undefined> {
  const where = prefix || "the region";
  try {
    return partialWarning(where, await client.listFolder({ prefix, maxResults: 0 }));
  } catch (error) {
    if (!isCallError(error)) throw error;
    // A release without the operation has no partial lists.
    if (error.code === "unknown_operation") return undefined;
    return `It is not known whether you see all secrets in ${where}: ${error.message}`;
  }
}

export function partialWarning(
  where: string,
  {
    isPartial,
    requestablePrefix: folder,
  }: { readonly isPartial?: boolean; readonly requestablePrefix?: string | undefined },
): string | undefined {
  if (isPartial !== true) return undefined;
  const advice =
    folder === undefined
      ? "Ask an administrator for access."
      : `You may request access: ${commandLine("access request", "read", folder, { for: "1h", reason: "TEXT" })}`;
  return `You may not see all secrets in ${where}. ${advice}`;
}

/** Returns whether it has warned. */
export async function warnIfPartial(
  client: HoldfastClient,
  prefix: string | undefined,
  self: Command,
): Promise<boolean> {
  const warning = await partialListWarning(client, prefix ?? "");
  if (warning !== undefined) printWarning(warning, self);
  return warning !== undefined;
}

/** For a prefix that is a folder without its slash, and so also matches the folder's siblings. */
export function siblingWarning(prefix: string, names: readonly string[]): string | undefined {
  const isInside = (name: string): boolean => name.startsWith(`${prefix}/`);
  const sibling = names.some(isInside) ? names.find((name) => !isInside(name)) : undefined;
  if (sibling === undefined || prefix.endsWith("/")) return undefined;
  return `Without a final slash, ${prefix} also matches ${sibling}. For the folder, write ${prefix}/.`;
}

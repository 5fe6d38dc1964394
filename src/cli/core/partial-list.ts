// A user must not take a list for the folder if it has fewer secrets than that.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { isCallError } from "./errors.ts";
import { printWarning } from "./output.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

export interface PartialNotice {
  readonly message: string;
  readonly advice: string;
  /** True if the cause is known to be a missing grant, and not a Deny or a boundary. */
  readonly lacksGrant: boolean;
}

export function warningOf(notice: PartialNotice | undefined): string | undefined {
  return notice && `${notice.message} ${notice.advice}`.trimEnd();
}

/** Undefined if the caller sees every secret with the prefix. Call it after listing them. */
export async function partialListNotice(
  client: HoldfastClient,
  prefix: string,
): Promise<PartialNotice | undefined> {
  const where = prefix || "the region";
  try {
    return partialNotice(where, await client.listFolder({ prefix, maxResults: 0 }));
  } catch (error) {
    if (!isCallError(error)) throw error;
    const message = `It is not known whether you see all secrets in ${where}: ${error.message}`;
    return { message, advice: "", lacksGrant: false };
  }
}

export function partialNotice(
  where: string,
  {
    isPartial,
    requestablePrefix: folder,
  }: { readonly isPartial?: boolean; readonly requestablePrefix?: string | undefined },
): PartialNotice | undefined {
  if (isPartial !== true) return undefined;
  const advice =
    folder === undefined
      ? "Ask an administrator for access."
      : `You may request access: ${commandLine("access request", "read", folder, { for: "1h", reason: "TEXT" })}`;
  const message = `You may not see all secrets in ${where}.`;
  return { message, advice, lacksGrant: folder !== undefined };
}

/** Returns whether it has warned. */
export async function warnIfPartial(
  client: HoldfastClient,
  prefix: string | undefined,
  self: Command,
): Promise<boolean> {
  const warning = warningOf(await partialListNotice(client, prefix ?? ""));
  if (warning !== undefined) printWarning(warning, self);
  return warning !== undefined;
}

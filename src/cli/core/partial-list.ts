// A user who lists only their own secrets must not take that list for the whole folder.
import type { Command } from "commander";
import { HoldfastError } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { printWarning } from "./output.ts";

/** Undefined if the caller sees every secret with the prefix. Call it after listing them. */
export async function partialListWarning(
  client: HoldfastClient,
  prefix: string,
): Promise<string | undefined> {
  try {
    const { isPartial, requestablePrefix } = await client.listFolder({ prefix, maxResults: 0 });
    if (isPartial !== true) return undefined;
    const folder = requestablePrefix === "*" ? "'*'" : requestablePrefix;
    const advice =
      folder === undefined
        ? "Ask an administrator for access."
        : `You may request access: holdfast access request read ${folder} --for 1h --reason TEXT`;
    return `You may not see all secrets in ${prefix || "the region"}. ${advice}`;
  } catch (error) {
    // It only decides a warning, and an older node lacks the operation.
    if (error instanceof HoldfastError) return undefined;
    throw error;
  }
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

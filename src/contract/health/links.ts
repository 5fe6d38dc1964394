// What `doctor`, `region status` and the console say of a link on which nothing arrives.
import { quotedCommand } from "../commands/remedy.ts";
import type { Problem } from "./finding.ts";

export function silentLink(
  here: string,
  other: string,
  silentSince: number,
): Problem & { readonly remedy: string } {
  const since = new Date(silentSince).toISOString();
  return {
    status: "warning",
    message: `Nothing has arrived from ${other} since ${since}, so the replicas in ${here} may be out of date.`,
    remedy: `${quotedCommand("region status")} in ${other} shows why. If the nodes of ${here} have new addresses, run ${quotedCommand("region invite")} in ${other}, and ${quotedCommand("region join", "TOKEN")} in ${here}.`,
  };
}

// What the state of a link to another region means, for the picture and the overview.
import { defaultMaxLagSeconds } from "../../contract/limits.ts";
import type { RegionLink } from "../../generated/public-contract.ts";
import { formatDuration, plural } from "../ui/time.tsx";

export interface LinkState {
  readonly type: "success" | "warning" | "error" | "pending";
  readonly text: string;
}

export function linkState({
  trouble,
  heardAt,
  silentSince,
  behindSeconds = 0,
  owed = 0,
}: RegionLink): LinkState {
  if (trouble !== undefined) return { type: "error", text: "Replication error" };
  if (behindSeconds > defaultMaxLagSeconds) {
    return { type: "warning", text: `${formatDuration(behindSeconds * 1000)} behind` };
  }
  if (heardAt === undefined) return { type: "pending", text: "No contact yet" };
  if (silentSince !== undefined) {
    return { type: "warning", text: `Silent for ${formatDuration(Date.now() - silentSince)}` };
  }
  return { type: "success", text: owed === 0 ? "In sync" : `Sending ${plural(owed, "secret")}` };
}

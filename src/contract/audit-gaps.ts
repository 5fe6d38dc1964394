// How reports describe a period for which audit records are missing.
import type { MissingRecords } from "../generated/public-contract.ts";
import { quotedCommand } from "./commands/remedy.ts";

export type Gap = Required<Omit<MissingRecords, "last">> & Pick<MissingRecords, "last">;

const causes: Readonly<Record<string, string>> = {
  retention: "has deleted its audit records",
  restore: "was restored, and lacks its former nodes' audit records",
  rebuilt: "was rebuilt, and lacks its former nodes' audit records",
  unlinked: "is no longer linked, which leaves out its audit records at least",
  gone: "was removed or replaced, and the region lacks its audit records",
  unfinished: "ended without a clean stop, and any copy may lack its last audit records",
  damage: `lacks some audit records (see ${quotedCommand("audit verify")})`,
};

export function describeGap({ region, nodeId, reason, untilDate }: Gap): string {
  const subject = nodeId === "" ? region : `Node ${nodeId} of ${region}`;
  return `${subject} ${causes[reason] ?? "lacks audit records"} up to ${new Date(untilDate).toISOString()}`;
}

// What an operator does with a join token: a command to paste, or lines of a configuration file
// in a region whose certificates the operator issues.
import { shellWord } from "../base/env-file.ts";
import { parseJoinToken } from "../contract/join-token.ts";
import type { InviteMemberResponse } from "../generated/public-contract.ts";

/** The command for a further machine. The shell there fills in that machine's own host name. */
export function joinCommand(token: string, dataDir: string, flags: readonly string[] = []): string {
  const words = [token, "--data-dir", dataDir, ...flags].map(shellWord);
  return `holdfast server join ${words.join(" ")} --advertise "$(hostname -f)"`;
}

export function joinText(invitation: InviteMemberResponse): string {
  const { clusterId = "", region = "", nodeId = "", token = "", expiresAt, through } = invitation;
  const start = { kind: "join", token, through };
  const lines = JSON.stringify({ clusterId, region, nodeId, start }, undefined, 2)
    .split("\n")
    .slice(1, -1);
  const end = expiresAt === undefined ? "" : ` until ${new Date(expiresAt).toISOString()}`;
  if (parseJoinToken(token) !== undefined) {
    return (
      `${nodeId} may join${end}, once. Run this on its machine, with --advertise set to the ` +
      `address at which the others reach it:\n\n  ${joinCommand(token, "/var/lib/holdfast")}\n\n` +
      "The token gives access to the region's keys. Handle it like a password. It replaces any " +
      `earlier token for ${nodeId}.\n`
    );
  }
  return [
    `${nodeId} may join${end}, once. Only here is its ticket shown:`,
    "",
    `  ${token}`,
    "",
    `In the configuration of ${nodeId}, beside its own addresses and files:`,
    "",
    ...lines,
    "",
    "Its peer certificate names it, and nothing else:",
    "",
    `  URI:spiffe://holdfast/cluster/${clusterId}/region/${region}/node/${nodeId}`,
    "",
    'Start it with an empty data directory; "holdfast cluster members" shows how far it has come.',
    "",
  ].join("\n");
}

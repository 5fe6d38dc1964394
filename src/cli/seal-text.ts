// How one node stands to the region's keys, for a person and for a program.
import type { SealKind, SealState } from "../contract/local/node-order.ts";
import { printOut } from "../base/terminal.ts";
import { memberTable } from "./tables.ts";

const sealedWith: Readonly<Record<SealKind, string>> = {
  key_file: "a key file",
  passphrase: "a passphrase",
  shares: "shares",
  command: "a key program",
};

export function printSeal(seal: SealState, output: "table" | "json"): void {
  const { shares } = seal;
  const members = {
    NodeId: seal.nodeId,
    Region: seal.region,
    Leader: seal.leader,
    Sealed: !seal.isOpen,
    Reason: seal.reason,
    SealedWith: seal.kind && sealedWith[seal.kind],
    SealId: seal.sealId,
    ShareSet: shares?.setId,
    SharesNeeded: shares && `${shares.threshold} of ${shares.count}`,
    SharesGiven: shares && !seal.isOpen ? shares.given.length : undefined,
  };
  const told = Object.fromEntries(
    Object.entries(members).filter(([, value]) => value !== undefined),
  );
  void printOut(output === "json" ? `${JSON.stringify(told, undefined, 2)}\n` : memberTable(told));
}

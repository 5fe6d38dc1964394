// Applies one log entry of any kind to the state. Used by the driver, and by code that replays a
// log without a driver.
import { unreachable } from "../../../base/assert.ts";
import { applyCommand } from "../../machine/apply.ts";
import type { CommandOutcome } from "../../machine/command.ts";
import { leaveJointChanges } from "../../machine/membership.ts";
import type { Entry } from "../../raft/input.ts";
import { decodeEnvelope } from "../codecs/command-codec.ts";
import { CorruptionError } from "../codecs/corruption.ts";
import type { StateStore } from "./state-store.ts";

/**
 * Applies the entry after the last applied one. Returns the command's outcome, or `undefined` for
 * an entry without a command.
 *
 * Throws `UnknownCommandError` for an entry from a later release, `MalformedBytesError` for invalid
 * bytes, and `CorruptionError` if the entry's type and its command disagree on whether it changes
 * the membership. Skipping or misreading an entry would make this node's state diverge.
 */
export function applyEntry(state: StateStore, entry: Entry): CommandOutcome | undefined {
  const position = { index: entry.index, term: entry.term };
  switch (entry.kind) {
    case "empty":
      state.absorb([], position);
      return undefined;
    case "leave_joint":
      state.absorb(leaveJointChanges(state), position);
      return undefined;
    case "command":
    case "membership": {
      const envelope = decodeEnvelope(entry.payload);
      const isMembership = envelope.command.kind === "change_membership";
      if (isMembership !== (entry.kind === "membership")) {
        throw new CorruptionError(
          `log entry ${entry.index}`,
          "the entry type does not match its command",
        );
      }
      const { changes, outcome } = applyCommand(state, envelope);
      state.absorb(changes, position);
      return outcome;
    }
    default:
      return unreachable(entry.kind, "kind of entry");
  }
}

// Makes a denial name the grant that the whole command needs. Most commands begin with a listing,
// which is denied first if the user has no grant. The server then advises `list`, and a user who
// gets that grant for `set` is only denied again.
import type { Command } from "commander";
import type { MissingGrant } from "../../contract/errors/access.ts";

export type NeededLevel = "list" | "read" | "write" | "manage";

const levelsByFolder = new WeakMap<Command, Map<string, NeededLevel>>();

export function noteNeededLevel(command: Command, folder: string, level: NeededLevel): void {
  levelsByFolder.set(command, new Map(levelsByFolder.get(command)).set(folder, level));
}

/** Returns the noted level only if the server has denied a listing of the noted folder. */
export function findNeededLevel(
  command: Command,
  { needs, needsOn = "" }: MissingGrant = {},
): NeededLevel | undefined {
  return needs === "list" ? levelsByFolder.get(command)?.get(needsOn) : undefined;
}

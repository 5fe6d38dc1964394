// Makes a denial name the grant that the whole command needs. Most commands begin with a listing,
// which is denied first if the user has no grant. The server then advises `list`, and a user who
// gets that grant for `set` is only denied again.
import { isCallError, neededLevels } from "../core/errors.ts";
import type { Environment } from "../run/project.ts";

export type NeededLevel = "list" | "read" | "write" | "manage";

/** The level is for the environment's own folder, so a denial of another folder stays as it is. */
export function rethrowNeeding(
  level: NeededLevel,
  { folders }: Pick<Environment, "folders">,
): (error: unknown) => never {
  return (error) => {
    if (isCallError(error) && error.denial?.needs === "list") {
      if (error.denial.needsOn === folders.at(-1)) neededLevels.set(error, level);
    }
    throw error;
  };
}

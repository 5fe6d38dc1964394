// Finds the plain lists of folders against which the changes of an environment are checked.
import { UsageError } from "../core/errors.ts";
import { findProject } from "../run/project.ts";
import type { ListedFolder } from "../run/listing.ts";

export interface Place {
  /** This is the folder that takes the writes. */
  readonly home: string;
  readonly definition: ListedFolder["definition"];
  readonly folders: readonly ListedFolder[];
}

/** The request's field `plain_environments` holds at most this many lists. */
const maxLists = 100;

/** The plain lists of folders that share this folder: its own, and those of the project. */
export async function listsAround({ definition, folders, home }: Place): Promise<string[][]> {
  // A command that names its folder does not depend on a valid project file.
  const found = await findProject().catch((error: unknown) => {
    if (!(error instanceof UsageError)) throw error;
    return undefined;
  });
  const own = definition ? [] : folders.map(({ prefix }) => prefix);
  const lists = [own, ...(found?.project.listed.values() ?? [])].filter((list) =>
    list.some((folder) => home.startsWith(folder) || folder.startsWith(home)),
  );
  return [...new Map(lists.map((list) => [list.join(), [...list]])).values()].slice(0, maxLists);
}

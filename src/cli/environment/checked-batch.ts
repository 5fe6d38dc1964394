// Checks the changes of an environment's variables against the environments that they reach.
import type { Command } from "commander";
import { withoutGuarded, type Plan } from "../../features/environments/shared/changes.ts";
import { checkChanges, isBreak, type Checked } from "../changes/check.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { findProject } from "../run/project.ts";
import type { Session } from "./session.ts";

/** Without `force`, this function throws if an environment would no longer resolve. */
export async function checkVariables(
  session: Session,
  plan: Plan,
  { force }: { readonly force?: true | undefined },
  self: Command,
): Promise<Checked> {
  const { client, folders, home: prefix } = session;
  const { changes, definition = session.definition } = plan;
  const mustResolve = force ? undefined : withoutGuarded({ changes, prefix, definition });
  const options = { lists: await listsAround({ definition, folders, home: prefix }), mustResolve };
  return checkChanges(client, changes, options, self).catch(rethrowAsRejected);
}

export const forceAdvice =
  "--force saves it anyway, and a protected environment also needs --override-protection.";

export function rethrowAsRejected(error: unknown): never {
  if (!isBreak(error)) throw error;
  const hint = `Correct that first. ${forceAdvice}`;
  throw new CommandFailure("variable_rejected", `Nothing was changed. ${error.message}`, hint);
}

/** The limit of `plain_environments`. */
const maxLists = 100;

/** The plain lists of folders that share this folder: its own, and those of the project. */
export async function listsAround({
  definition,
  folders,
  home,
}: Pick<Session, "definition" | "folders" | "home">): Promise<string[][]> {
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

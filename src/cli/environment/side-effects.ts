// What a change does to definitions, or leaves in them, that its author would not expect.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Plan } from "../../features/environments/shared/changes.ts";
import { definitionName, definitionText } from "../../contract/environment-definition.ts";
import { isCallError } from "../core/errors.ts";
import { findEnvironmentFolders } from "../../features/environments/shared/read-definitions.ts";
import type { Session } from "./session.ts";

/** Each costs a dry run. */
const maxUsesChecked = 10;

/** Call it after the plan was applied. `--with-sources` would still grant such a secret. */
export async function unusedSources(session: Session, plan: Plan): Promise<readonly string[]> {
  const { client, home, variables } = session;
  const { definition = session.definition } = plan;
  const replaced = plan.steps.flatMap(({ name, action }) =>
    action === "unchanged" ? [] : (variables.get(name) ?? []),
  );
  const doubtful = definition?.uses.filter((used) =>
    replaced.some(({ prefix, value = used }) => prefix === home && String(value).includes(used)),
  );
  const notes: string[] = [];
  for (const used of doubtful?.slice(0, maxUsesChecked) ?? []) {
    const uses = definition?.uses.filter((each) => each !== used) ?? [];
    const versions = [{ secretString: definitionText({ ...definition, uses }) }];
    const changes = [{ name: definitionName(home), action: "update", versions }];
    try {
      await client.changeSecrets({ changes, dryRun: true, checkEnvironments: true });
      const remedy = quotedCommand("env update", home, { removeUse: used });
      notes.push(
        `No variable refers to ${used} any more, but the environment still lists it, so "access grant --with-sources" may still give access to it. To remove it, run ${remedy}.`,
      );
    } catch (error) {
      if (!isCallError(error)) throw error;
    }
  }
  return notes;
}

/** For the first variables of a folder, in an application whose environments have definitions. */
export async function missingDefinition({
  client,
  home,
  isBareFolder,
  variables,
}: Session): Promise<readonly string[]> {
  if (!isBareFolder || variables.size > 0) return [];
  const others = await findEnvironmentFolders(client, {
    prefix: home.slice(0, home.indexOf("/") + 1),
  });
  if (others.length === 0 || others.some((each) => home.startsWith(each))) return [];
  return [
    `${home} is a plain folder in this region, not an environment, so it inherits no variables, and AWS clients cannot read it as one secret. To make it one, run ${quotedCommand("env create", home)}.`,
  ];
}

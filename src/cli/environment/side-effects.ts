// What a change leaves in a definition that its author would not expect.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Plan } from "../../features/environments/shared/changes.ts";
import { definitionName, definitionText } from "../../contract/environment-definition.ts";
import { findHazards } from "../../features/environments/shared/effect-hazards.ts";
import { checkChanges } from "../changes/check.ts";
import { isCallError } from "../core/errors.ts";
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
      const { effect } = await checkChanges(client, changes);
      if (effect === undefined || findHazards(effect).length > 0) continue;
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

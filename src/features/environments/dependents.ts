// Finds the environments that depend on secrets, for the core's query of dependents.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Dependent, FindDependents } from "../../core/services/dependents.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import { findDefinition, maySeeDefinition } from "./definitions.ts";
import { findReachedEnvironments } from "./planned-batch.ts";
import { listSources } from "./protected-sources.ts";
import { SourceAccess } from "./source-access.ts";
import { enclosingFolders } from "./shared/reach.ts";

export const findDependentEnvironments: FindDependents = async (call, secrets) => {
  const access = new SourceAccess(call);
  const folders = await findReachedEnvironments(call, [...secrets]);
  return folders.flatMap((folder) =>
    listSources(call.deps.group.view, folder).flatMap((source): Dependent | [] => {
      const names = [...secrets].filter((name) => isGivenBy(call, source, name));
      if (names.length === 0) return [];
      return {
        kind: "environment",
        name: folder,
        sentence: maySeeDefinition(call, folder)
          ? describeUse(call, folder, source)
          : "An environment that you may not see includes or uses a part of it.",
        isProtected: findDefinition(call, folder)?.definition?.isProtected,
        mayRead: () => access.mayRead(folder, names),
      };
    }),
  );
};

/** `shop/prod/mail/HOST` belongs to `shop/prod/`, unless `shop/prod/mail/` is an environment. */
function isGivenBy(call: CallerInState, source: string, name: string): boolean {
  if (!source.endsWith("/")) return name === source;
  const isNested = (folder: string): boolean =>
    folder.length > source.length && findDefinition(call, folder) !== undefined;
  return name.startsWith(source) && !enclosingFolders(name).some(isNested);
}

function describeUse(call: CallerInState, folder: string, source: string): string {
  if (source === folder) return `Its secrets are variables of ${folder}.`;
  if (!findDefinition(call, folder)?.definition?.sources.includes(source)) {
    return `${folder} includes a folder that uses a part of it.`;
  }
  if (source.endsWith("/")) {
    const ending = quotedCommand("env update", folder, { removeInclude: source });
    return `${folder} includes ${source}, until you run ${ending}.`;
  }
  const ending = quotedCommand("env update", folder, { removeUse: source });
  return `${folder} uses ${source}, until you change the variables that refer to it and run ${ending}.`;
}

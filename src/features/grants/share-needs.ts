// Compares a share with the definitions of the environments in its readers' folder.
import { definitionName } from "../../contract/environment-definition.ts";
import { overlaps, sourcePrefix } from "../../core/access/grant-scope.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import { environmentTerm } from "../../core/secrets/queries/index-entries.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { ShareScope } from "./shares.ts";

const maxChecked = 1_000;

/**
 * Returns whether an environment in the readers' folder has a source that the share opens, or
 * undefined if not all of them could be checked. With `planned`, the result is for the state after
 * that batch. Hidden environments count too, because ending the share would stop them.
 */
export async function isShareNeeded(
  call: OperationCall,
  { readersOf, prefix }: ShareScope,
  planned: ReadonlyMap<string, PlannedSecret> = new Map(),
): Promise<boolean | undefined> {
  const { view } = call.deps.group;
  const sourcesIn = (name: string): readonly string[] => {
    const secret = planned.has(name) ? planned.get(name)?.after : view.secret(name);
    return secret && definesEnvironment(secret) ? (secret.definition?.sources ?? []) : [];
  };
  const indexed = await listDefinitionsIn(call, readersOf);
  const names = [...indexed, ...planned.keys()];
  const direct = new Set(names.filter((name) => name.startsWith(readersOf)).flatMap(sourcesIn));
  // The values of an included environment can refer to the secrets that it uses.
  const indirect = [...direct]
    .filter((source) => source.endsWith("/"))
    .flatMap((folder) => sourcesIn(definitionName(folder)))
    .filter((source) => !source.endsWith("/"));
  const outside = [...direct, ...indirect].filter((source) => !source.startsWith(readersOf));
  if (outside.some((source) => overlaps(sourcePrefix(source), prefix))) return true;
  return indexed.length < maxChecked && view.isIndexComplete() ? false : undefined;
}

/** Returns the names of the first definitions in the folder, hidden ones included. */
export async function listDefinitionsIn(
  { deps }: OperationCall,
  folder: string,
): Promise<string[]> {
  const indexed = await deps.group.view.indexed({
    index: "environment",
    direction: "ascending",
    after: undefined,
    prefix: environmentTerm(folder),
    limit: maxChecked,
  });
  return indexed.map(({ name }) => name);
}

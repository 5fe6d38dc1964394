// Finds the environments that a batch would stop from resolving. The server reads the values, so
// the caller need not, and learns only the names of the variables that it may not read.
import { referenceTo } from "../../contract/environment/binding.ts";
import { forecastOf } from "../../contract/environment/links.ts";
import type { Variable } from "../../contract/environment/variables.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { folderOf, ResolveError } from "../../contract/references.ts";
import { sourceTerm } from "../../core/secrets/queries/index-entries.ts";
import type { PlannedSecret, Environments } from "../../core/services/extensions.ts";
import { partialNotice } from "../../core/services/listing/visible-secrets.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import { overriding } from "../../core/services/secrets/batch-steps.ts";
import { plannedValue } from "./accept-definitions.ts";
import { findDefinition, indexedDefinitions, maySeeDefinition } from "./definitions.ts";
import { missingFolders, Resolution } from "./resolution.ts";
import { takeSnapshot, type Target } from "./snapshot.ts";
import { isDescribable, ReadLimitError, Sources } from "./sources.ts";
import { needsOf } from "./needs.ts";
import { definitionName } from "../../contract/environment/definition.ts";
import { sharedFolderOf } from "../../contract/share-holders.ts";
import { sourcePrefix } from "../../core/access/grant-scope.ts";

const maxNamed = 5;

/** With `skip`, it checks only the environments in which the caller may read every secret. */
export async function checkBatch(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  folderLists: readonly (readonly string[])[],
  unreadable: "peek" | "skip" = "peek",
): Promise<number> {
  const names = [...planned.keys()];
  const afterwards = withPlanned(call, planned);
  const lists = folderLists.filter((list) =>
    list.some((folder) => names.some((name) => name.startsWith(folder))),
  );
  const problems: string[] = [];
  let hidden = 0;
  for (const target of [...(await reachedBy(afterwards, names)), ...lists]) {
    const isKnown =
      typeof target === "string"
        ? maySeeDefinition(call, target)
        : target.every((folder) => !partialNotice(call, folder).isPartial);
    if (!isKnown) hidden += 1;
    if (!isKnown || problems.length >= maxNamed) continue;
    const isOpen =
      unreadable === "peek" ||
      ((await isReadable(call, target, [])) && (await isReadable(afterwards, target, names)));
    if (!isOpen) continue;
    const found = await problemsOf(afterwards, target, names);
    const earlier = found.size === 0 ? found : await problemsOf(call, target, []);
    const label = [target].flat().join(" + ");
    for (const [key, problem] of found) {
      if (!earlier.has(key)) problems.push(`In ${label}: ${problem}.`);
    }
  }
  if (problems.length === 0) return hidden;
  throw refuseCall("environments_broken", { problems: problems.slice(0, maxNamed) });
}

/** Only the writer of a definition learns which of its `uses` the values need. */
export const plannedSources: Environments["plannedSources"] = async (call, planned, folder) => {
  if (!planned.has(definitionName(folder))) return undefined;
  const afterwards = withPlanned(call, planned);
  const { sources = [], unused = [] } =
    (await needsOf(afterwards, folder, [...planned.keys()])) ?? {};
  const visible = [
    folder,
    ...sources.filter((each) => each.endsWith("/") && maySeeDefinition(call, each)),
  ].flatMap((each) => findDefinition(afterwards, each)?.definition?.sources ?? []);
  const readers = [folder, sharedFolderOf(folder)];
  const shared = call.deps.access.known
    .sharesNear(folder)
    .filter((each) => readers.includes(each.readersOf) && each.level === "read" && !each.expiresAt);
  const open = [...readers, ...shared.map(({ prefix }) => prefix)];
  const isUnshared = (source: string): boolean =>
    visible.includes(source) && !open.some((each) => sourcePrefix(source).startsWith(each));
  return { unshared: sources.filter(isUnshared), unused: unused.filter(isUnshared) };
};

async function isReadable(
  call: OperationCall,
  target: Target,
  planned: readonly string[],
): Promise<boolean> {
  if (typeof target === "string" && findDefinition(call, target) === undefined) return true;
  try {
    const [{ folders }, sources] = [await takeSnapshot(call, target, planned), new Sources(call)];
    return folders.every(({ members }) => members.every((each) => sources.mayRead(each)));
  } catch (error) {
    if (isProblem(error)) return false;
    throw error;
  }
}

/** The same call, on the state that the batch would leave. */
function withPlanned(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
): OperationCall {
  const { group } = call.deps;
  const view = overriding(group.view, {
    secret: (name) => (planned.has(name) ? planned.get(name)?.after : group.view.secret(name)),
    sealedValue: (name, versionId) =>
      plannedValue(planned.get(name)?.steps ?? [], versionId) ??
      group.view.sealedValue(name, versionId),
  });
  return callWith(call, { deps: { ...call.deps, group: overriding(group, { view }) } });
}

/** The environments that have, include or use one of the secrets. No other secret is looked at. */
export async function reachedBy(
  call: OperationCall,
  names: readonly string[],
): Promise<readonly string[]> {
  const dependents = async (sources: readonly string[]): Promise<readonly string[]> => {
    const found: string[] = [];
    for (const source of new Set(sources)) {
      for await (const { name } of indexedDefinitions(call.deps.group.view, sourceTerm(source))) {
        found.push(folderOf(name));
      }
    }
    return found;
  };
  const around = names.flatMap((name) =>
    Array.from(name.matchAll(/\//g), ({ index }) => name.slice(0, index + 1)),
  );
  const direct = [...around, ...(await dependents(names))];
  const all = new Set([...direct, ...(await dependents(direct))]);
  return [...all].filter((folder) => findDefinition(call, folder) !== undefined);
}

/** By variable, or by the problem itself if it is the whole environment's. */
async function problemsOf(
  call: OperationCall,
  target: Target,
  planned: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const problems = new Map<string, string>();
  const isDefined = typeof target === "string";
  if (isDefined && findDefinition(call, target) === undefined) return problems;
  try {
    const snapshot = await takeSnapshot(call, target, planned);
    for (const each of missingFolders(snapshot)) problems.set(each, each);
    const rules = { unreadable: "peek", outside: isDefined ? "reject" : "skip" } as const;
    const resolution = new Resolution(call, snapshot, rules);
    for (const variable of (await resolution.variables()).values()) {
      // Only the command line reads a list of folders, and it can deliver more than the server.
      const trying = isDefined
        ? resolution.deliver(variable)
        : resolution.render(variable).then(() => referenceTo(variable));
      await trying.catch((error: unknown) => {
        if (!isProblem(error) || error instanceof ReadLimitError) throw error;
        problems.set(variable.name, described(call, resolution, variable, error));
      });
    }
  } catch (error) {
    if (!isProblem(error)) throw error;
    if (isDefined) problems.set(error.message, error.message);
  }
  return problems;
}

function isProblem(error: unknown): error is Error {
  const isUnreadable = error instanceof RefusedError && error.refusal.code === "decryption_failed";
  return isUnreadable || error instanceof ResolveError;
}

/** The reason quotes references, which are part of the value. */
function described(
  call: OperationCall,
  resolution: Resolution,
  variable: Variable,
  error: Error,
): string {
  const secrets = [variable, ...variable.rivals].flatMap(
    ({ secret }) => resolution.member(secret.name) ?? [],
  );
  if (secrets.every((each) => resolution.sources.mayRead(each))) {
    return `${variable.name}: ${forecastOf(error)}`;
  }
  const names = secrets.filter((each) => isDescribable(call, each)).map(({ name }) => name);
  return `${names.join(" and ") || "a secret that you may not describe"} would not resolve`;
}

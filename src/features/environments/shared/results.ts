// What a program would get from an environment of which only some values have been read.
import { nameOf, ResolveError, type Reference } from "../../../contract/references.ts";
import { forecastOf, rendererOf } from "./links.ts";
import type { LoadedFolder } from "./load.ts";
import {
  isClosed,
  variablesOf,
  type Content,
  type FolderSecret,
  type Variable,
} from "./variables.ts";

export interface Result extends Variable {
  /** Absent if it does not resolve, or if an unread or hidden secret could change it. */
  readonly resolved: Content | undefined;
  /** Why it does not resolve. */
  readonly problem: string | undefined;
  /** Its own secret, and those that its references lead to, as far as they are read. */
  readonly sources: readonly Reference[];
}

/** The folders whose variables an unread or hidden secret of a later folder may override. */
export function doubtfulFolders(folders: readonly LoadedFolder[]): readonly LoadedFolder[] {
  const last = folders.findLastIndex(
    ({ prefix, secrets, isPartial }) => isPartial || secrets.some((each) => isClosed(prefix, each)),
  );
  return folders.slice(0, Math.max(last, 0));
}

/** By variable. `used` has the secrets that the definitions use. */
export function resultsOf(
  folders: readonly LoadedFolder[],
  used: readonly FolderSecret[],
): ReadonlyMap<string, Result> {
  const unknown = new Set<string>();
  const render = rendererOf(folders, (reference) => {
    const { secretId: name, versionId = reference.versionStage } = reference;
    const secret = used.find((each) => each.name === name && versionId === undefined);
    if (secret?.value === undefined) unknown.add(nameOf(reference));
    return secret ?? { name };
  });
  const doubtful = new Set(
    doubtfulFolders(folders).flatMap(({ secrets }) => secrets.map(({ name }) => name)),
  );
  const isPartial = folders.some((folder) => folder.isPartial && folders.at(-1)?.definition);
  // The evaluator follows the references in a value only once, so they are kept for all variables.
  const inside = new Map<string | undefined, Map<string, Reference>>();
  const resultOf = (variable: Variable): Result => {
    const own: Reference = { secretId: variable.secret.name, key: variable.key };
    const outcome = render(own, (_, { reference, chain }) => {
      const known = inside.get(chain.at(-2)) ?? new Map<string, Reference>();
      inside.set(chain.at(-2), known.set(nameOf(reference), reference));
    });
    const reached = new Map([[nameOf(own), own]]);
    for (const name of reached.keys()) {
      for (const entry of inside.get(name) ?? []) reached.set(...entry);
    }
    const sources = [...reached.values()];
    const isDoubtful =
      sources.some(({ secretId }) => doubtful.has(secretId)) ||
      (isPartial && (sources.length > 1 || !variable.isOwn));
    const isRead = !sources.some((each) => unknown.has(nameOf(each)));
    const isBroken = outcome instanceof ResolveError;
    return {
      ...variable,
      sources,
      resolved:
        isBroken || isDoubtful || !isRead || variable.rivals.length > 0 ? undefined : outcome,
      problem: isBroken && !isDoubtful ? forecastOf(outcome) : undefined,
    };
  };
  return new Map(Array.from(variablesOf(folders), ([name, each]) => [name, resultOf(each)]));
}

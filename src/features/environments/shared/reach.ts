// The rule for the environments that a change reaches: those that have, include or use the secret.
import type { Definition } from "../../../contract/environment-definition.ts";

/**
 * `dependentsOf` returns the environments that include or use one of the sources. The result also
 * has folders without a definition.
 */
export async function reachedFolders(
  names: readonly string[],
  dependentsOf: (sources: ReadonlySet<string>) => Promise<readonly string[]>,
): Promise<ReadonlySet<string>> {
  const around = names.flatMap((name) =>
    Array.from(name.matchAll(/\//g), ({ index }) => name.slice(0, index + 1)),
  );
  const direct = new Set([...around, ...(await dependentsOf(new Set(names)))]);
  return new Set([...direct, ...(await dependentsOf(direct))]);
}

/** Applies the rule to definitions that the caller has already read, keyed by folder. */
export async function reachedAmong(
  definitions: ReadonlyMap<string, Definition>,
  names: readonly string[],
): Promise<readonly string[]> {
  const reached = await reachedFolders(names, async (sources) =>
    [...definitions].flatMap(([folder, { include, uses }]) =>
      [...include, ...uses].some((each) => sources.has(each)) ? folder : [],
    ),
  );
  return [...definitions.keys()].filter((folder) => reached.has(folder));
}

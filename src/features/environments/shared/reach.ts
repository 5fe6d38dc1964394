// Finds the environments that a change of some secrets can affect.
//
// A change reaches each folder that contains a changed secret, and each environment that uses one.
// It also reaches the environments that include any of those. For example, if `shared/` uses
// `keys/MAIL` and `shop/prod/` includes `shared/`, then a change of `keys/MAIL` reaches both. The
// search ends there, because includes are not transitive.
import type { Definition } from "../../../contract/environment-definition.ts";

/**
 * An effect describes at most this many environments. Of the further ones that are not protected,
 * a plain write checks only the names. See docs/reference/limits.md.
 */
export const maxDetailed = 200;

/**
 * Returns the folders that a change of the secrets `names` reaches, with or without a definition.
 * `dependentsOf` must return the environments that include or use any of the given sources.
 */
export async function reachedFolders(
  names: readonly string[],
  dependentsOf: (sources: ReadonlySet<string>) => Promise<readonly string[]>,
): Promise<ReadonlySet<string>> {
  const containing = names.flatMap(enclosingFolders);
  const using = await dependentsOf(new Set(names));
  const direct = new Set([...containing, ...using]);
  const including = await dependentsOf(direct);
  return new Set([...direct, ...including]);
}

/** Returns `shop/` and `shop/prod/` for the secret `shop/prod/PORT`. */
export function enclosingFolders(name: string): string[] {
  const folders: string[] = [];
  for (let at = name.indexOf("/"); at >= 0; at = name.indexOf("/", at + 1)) {
    folders.push(name.slice(0, at + 1));
  }
  return folders;
}

/** Returns the environments in `definitions`, a map by folder, that a change of `names` reaches. */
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

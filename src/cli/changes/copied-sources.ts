// `holdfast copy` copies values as they are, so a copy goes on reading the original's secrets. The
// warnings here say how to make it read its own.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import {
  definedFolder,
  parseDefinition,
  type Definition,
} from "../../contract/environment-definition.ts";
import { rename, type CopyFolders } from "../../features/environments/shared/copy-folders.ts";
import { referencesInto } from "../../features/environments/shared/links.ts";
import type { Value } from "../../contract/secret-value.ts";
import type { Location } from "./locations.ts";

/** `name` is the secret at the destination. */
export function warnOfSources(
  { from, to, name }: { readonly from: Location; readonly to: Location; readonly name: string },
  { secretString = "" }: Value,
): string | undefined {
  if (!from.isPrefix || from.name === to.name) return undefined;
  const folders = { original: from.name, copy: to.name };
  const folder = definedFolder(name);
  if (folder !== undefined) {
    const definition = parseDefinition(folder, secretString);
    if (typeof definition !== "string") return warnOfDefinition(folder, definition, folders);
  }
  const references = referencesInto(secretString, from.name);
  if (references.length === 0) return undefined;
  const counterparts = references.map((each) => rename(folders, each));
  return `${name} refers to ${references.join(", ")}, as its source does. Edit it if it should refer to ${counterparts.join(", ")}, and do not allow the old reference with --use.`;
}

function warnOfDefinition(
  folder: string,
  { include, uses }: Definition,
  folders: CopyFolders,
): string | undefined {
  const sources = [...include, ...uses];
  if (sources.length === 0) return undefined;
  const fact = `${folder} refers to ${sources.join(", ")}, as its source does.`;
  const isOld = (source: string): boolean => source.startsWith(folders.original);
  if (!sources.some(isOld)) return `${fact} Change that with "env update" if the copy should not.`;

  // A later include wins, so those after the first old one are added again, in their order.
  const reordered = include.some(isOld) ? include.slice(include.findIndex(isOld)) : [];
  const oldUses = uses.filter(isOld);
  const repair = quotedCommand("env update", folder, {
    removeInclude: include.filter(isOld),
    include: reordered.map((each) => rename(folders, each)),
    use: oldUses.map((each) => rename(folders, each)),
  });
  const remedy = `${fact} To make it use ${folders.copy} instead, run ${repair} after the copy.`;
  if (oldUses.length === 0) return remedy;
  const ending = quotedCommand("env update", folder, { removeUse: oldUses });
  return `${remedy} Then edit the variables that refer to ${folders.original}, and run ${ending}.`;
}

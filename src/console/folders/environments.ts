// Which environments of an application are always columns, and which only when they are chosen.
import { fetchDefinitions } from "../../features/environments/shared/read-definitions.ts";
import type { Definition } from "../../contract/environment-definition.ts";
import { isUsualEnvironment } from "../../features/environments/shared/stages.ts";
import { client } from "../ui/client.ts";
import { inOrder, insideOf, lastPart, maxColumns, type Inside } from "./inside.ts";

export interface Environments {
  /** The folders that are always columns. */
  readonly main: readonly string[];
  /** The other environments, each with the one of `main` that it is a preview of, or else "". */
  readonly optional: Readonly<Record<string, string>>;
  readonly defined: readonly string[];
  /** The application has secrets that are in none of these. */
  readonly hasOthers: boolean;
}

const isUsual = (folder: string): boolean => isUsualEnvironment(lastPart(folder));

export async function environmentsIn(folder: string, inside: Inside): Promise<Environments> {
  const definitions = await fetchDefinitions(client, { prefix: folder });
  const defined = [...definitions.keys()];
  // Many previews can push an environment off the page that `inside` has read.
  const direct = defined.filter((each) => each === `${folder}${lastPart(each)}/`);
  const folders = new Set([...inside.folders, ...direct]);
  let hasOthers = inside.hasSecrets;
  // A folder such as shop/previews/ only holds environments, and is not one itself.
  for (const each of inside.folders.filter((one) => !definitions.has(one) && !isUsual(one))) {
    const held = defined.filter((one) => one.startsWith(each));
    if (held.length === 0 || held.some(isUsual) || folders.size === 1) continue;
    const content = await insideOf(each);
    if (content.hasSecrets) continue;
    hasOthers ||= content.folders.some((one) => !definitions.has(one));
    folders.delete(each);
  }
  const main = mainAmong([...folders], definitions);
  const optional = [...folders, ...defined]
    .filter((each) => each !== folder && !main.includes(each))
    .map(
      (each) =>
        [each, definitions.get(each)?.include.findLast((one) => main.includes(one)) ?? ""] as const,
    );
  return { main, optional: Object.fromEntries(optional), defined, hasOthers };
}

/** A preview includes another of the folders, unless that only holds what the stages share. */
function mainAmong(
  folders: readonly string[],
  definitions: ReadonlyMap<string, Definition>,
): string[] {
  const includesOf = (folder: string): readonly string[] => definitions.get(folder)?.include ?? [];
  const stages = folders.filter(isUsual);
  const shared = stages.flatMap(includesOf).filter((each) => !isUsual(each));
  const bases = new Set(folders.filter((each) => !shared.includes(each)));
  const rest = folders.filter((each) => !includesOf(each).some((one) => bases.has(one)));
  const ranked = [...new Set([...stages, ...folders.filter((each) => !bases.has(each)), ...rest])];
  // Folders that all include each other leave none.
  const all = ranked.length > 0 ? ranked : folders;
  // Without definitions, a folder of many folders is not an application.
  return inOrder(all.some((each) => definitions.has(each)) ? all.slice(0, maxColumns) : all);
}

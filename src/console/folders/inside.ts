// The folders directly inside a folder: an application's environments, or a region's applications.
import { byStage } from "../../features/environments/shared/stages.ts";
import { pagesOf } from "../../contract/pages.ts";
import { read } from "../ui/calls.ts";
import { can } from "../ui/can.ts";

export const maxColumns = 8;

export interface Inside {
  /** In the order of their stages. Also those without a secret that the user has or may request. */
  readonly folders: readonly string[];
  /** Those of them that the user may only request. */
  readonly locked: readonly string[];
  readonly hasSecrets: boolean;
}

/** As `dev` for `shop/dev/`. */
export function lastPart(folder: string): string {
  return /([^/]*)\/?$/.exec(folder)?.[1] ?? "";
}

export function inOrder(folders: readonly string[]): string[] {
  return [...new Set(folders)].sort((one, other) => byStage(lastPart(one), lastPart(other)));
}

/** From its first entries. */
export async function insideOf(prefix: string, maxResults = 100): Promise<Inside> {
  const pages = [];
  for await (const page of pagesOf((nextToken) =>
    read("ListFolder", { prefix, maxResults, nextToken }),
  )) {
    pages.push(page);
    if (page.folders.length + page.secretList.length > 0) break;
  }
  const isGranted = pages[0]?.isPartial === true && (await can("ListGrants"));
  const { grants = [] } = isGranted ? await read("ListGrants", { prefix: prefix || "*" }) : {};
  const below = (name = ""): string[] => {
    const end = name.startsWith(prefix) ? name.indexOf("/", prefix.length) : -1;
    return end < 0 ? [] : [name.slice(0, end + 1)];
  };
  const open = [...pages.flatMap(({ folders }) => folders), ...grants.map((each) => each.prefix)];
  const own = open.flatMap(below);
  const requestable = pages.flatMap(({ requestableFolders }) => requestableFolders);
  return {
    folders: inOrder([...own, ...requestable.flatMap(below)]),
    locked: requestable.filter((folder) => !own.includes(folder)),
    hasSecrets: pages.some(({ secretList }) => secretList.length > 0),
  };
}

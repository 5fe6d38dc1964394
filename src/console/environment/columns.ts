// What the grid needs before it reads a value: its folders, their secrets and the user's rights.
import { isUsualEnvironment } from "../../contract/environment/stages.ts";
import {
  folderSecret,
  maxSecretsInFolder,
  type Folder,
  type FolderSecret,
} from "../../contract/environment/variables.ts";
import { pagesOf } from "../../contract/pages.ts";
import { listingOf } from "../activity/batches.ts";
import { read } from "../ui/calls.ts";
import { allowedAmong } from "../ui/can.ts";
import { inOrder, insideOf, lastPart, maxColumns } from "./inside.ts";

export interface Column extends Folder {
  /** The user may not see all of its secrets. */
  readonly isPartial: boolean;
  /** The folder on which they may then request access. */
  readonly requestable: string | undefined;
  /** Set if all of its secrets are replicas. A variable added here would never get there. */
  readonly primaryRegion: string | undefined;
  /** For a secret that no policy singles out. */
  readonly may: Readonly<Record<"read" | "write" | "delete" | "tag", boolean>>;
  /** The secrets that they may change although `may` does not say so. */
  readonly own: ReadonlySet<string>;
}

/** Undefined if it has more secrets than an environment can. */
async function secretsIn(prefix: string): Promise<FolderSecret[] | undefined> {
  const request = { ...listingOf(prefix), sortBy: "name", maxResults: 100 };
  const secrets: FolderSecret[] = [];
  for await (const page of pagesOf((nextToken) => read("ListSecrets", { ...request, nextToken }))) {
    // A filter takes a leading `!` for a negation.
    secrets.push(
      ...page.secretList.map(folderSecret).filter(({ name }) => name.startsWith(prefix)),
    );
    const live = secrets.filter(({ isDeleted }) => isDeleted !== true);
    if (live.length > maxSecretsInFolder || secrets.length > 3 * maxSecretsInFolder) {
      return undefined;
    }
  }
  return secrets;
}

async function columnOf(prefix: string, region: string): Promise<Column | undefined> {
  // Not from the cache of `can`, so that an approval or an expiry shows.
  const checks = ["GetSecretValue", "PutSecretValue", "DeleteSecret", "TagResource"].map(
    (action) => ({ action: `holdfast:${action}`, resource: `${prefix}NEW_VARIABLE` }),
  );
  const [secrets, { isPartial = false, requestablePrefix }, { allowed }] = await Promise.all([
    secretsIn(prefix),
    read("ListFolder", { prefix, maxResults: 0 }),
    read("CheckPermissions", { checks }),
  ]);
  const [mayRead = false, ...changes] = allowed;
  if (secrets === undefined) return undefined;
  const isCopy = secrets.every(({ primaryRegion = region }) => primaryRegion !== region);
  const primaryRegion = isCopy ? secrets[0]?.primaryRegion : undefined;
  const [write = false, remove = false, tag = false] = primaryRegion === undefined ? changes : [];
  const may = { read: mayRead, write, delete: remove, tag };
  const some = isPartial && !write && !isCopy ? secrets.map(({ name }) => name) : [];
  const own = await allowedAmong("PutSecretValue", some);
  return { prefix, secrets, own, isPartial, requestable: requestablePrefix, primaryRegion, may };
}

export type Layout =
  | {
      readonly columns: readonly Column[];
      /** The application's folder has secrets of its own, which are in no column. */
      readonly hasOthers: boolean;
    }
  | { readonly instead: "too large" | "applications" };

/**
 * A folder of folders is an application, and any other an environment. `known` are the columns
 * that are on screen: they stay, so that no edit loses its place. Without `folder`, they are all.
 */
export async function layoutOf(
  folder: string | undefined,
  known: readonly string[],
  region: string,
): Promise<Layout> {
  const isFixed = folder === undefined || known.includes(folder);
  const { folders = [], hasSecrets = false } = isFixed ? {} : await insideOf(folder);
  const isApplication =
    known.length > 0 || folders.some((each) => !hasSecrets || isUsualEnvironment(lastPart(each)));
  const found = isApplication ? inOrder([...known, ...folders]) : [folder ?? ""];
  if (known.length === 0 && found.length > maxColumns) return { instead: "applications" };
  const prefixes = isFixed || found.length > maxColumns ? known : found;
  const all = await Promise.all(prefixes.map((prefix) => columnOf(prefix, region)));
  const columns = all.filter((column) => column !== undefined);
  if (columns.length < all.length) return { instead: "too large" };
  const names = columns.flatMap(({ prefix, secrets }) =>
    secrets.map(({ name }) => name.slice(prefix.length)),
  );
  const isDeeper = (name: string): boolean =>
    name.includes("/") && isUsualEnvironment(name.slice(0, name.indexOf("/")));
  if (known.length === 0 && names.some(isDeeper)) return { instead: "applications" };
  return { columns, hasOthers: isApplication && hasSecrets };
}

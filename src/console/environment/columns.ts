// What the grid needs before it reads a value: its folders, their secrets and the user's rights.
import { requiresReview } from "../../contract/errors/required-review.ts";
import { isUsualEnvironment } from "../../features/environments/shared/stages.ts";
import { foldersIn, secretIn, type LoadedFolder } from "../../features/environments/shared/load.ts";
import type { FolderSecret } from "../../features/environments/shared/variables.ts";
import { codeOf, read } from "../ui/calls.ts";
import { allowedAmong, can } from "../ui/can.ts";
import { environmentsIn, type Environments } from "../folders/environments.ts";
import { inOrder, insideOf, lastPart, maxColumns } from "../folders/inside.ts";

export interface Column extends LoadedFolder {
  /** The folders that its definition includes. */
  readonly included: readonly LoadedFolder[];
  /** The secrets elsewhere that its definition, or an included one, uses. */
  readonly used: readonly FolderSecret[];
  /** Set if all of its secrets are replicas. A variable added here would never get there. */
  readonly primaryRegion: string | undefined;
  /** For a secret that no policy singles out. With `write`, only a review gives `propose`. */
  readonly may: Readonly<
    Record<"read" | "write" | "delete" | "tag" | "annotate" | "propose", boolean>
  >;
  /** The secrets that they may change although `may` does not say so. */
  readonly own: ReadonlySet<string>;
}

const checkedActions = [
  "GetSecretValue",
  "PutSecretValue",
  "DeleteSecret",
  "TagResource",
  "DescribeSecret",
  "UntagResource",
  "UpdateSecret",
];

/** Undefined if it has more secrets than an environment can. */
async function columnOf(prefix: string, region: string): Promise<Column | undefined> {
  // Not from the cache of `can`, so that an approval or an expiry shows.
  const checks = checkedActions.map((action) => ({
    action: `holdfast:${action}`,
    resource: `${prefix}NEW_VARIABLE`,
  }));
  const loading = read("GetEnvironment", {
    name: prefix,
    folders: [prefix],
    view: "secrets",
    withDetails: true,
  });
  const [environment, { allowed }] = await Promise.all([
    loading.catch((error: unknown) => {
      // The folder is too large, or has a name that no environment can have.
      const codes = ["folders_not_listed", "environment_unresolved", "validation_failed"];
      if (!codes.includes(codeOf(error) ?? "")) throw error;
    }),
    read("CheckPermissions", { checks }),
  ]);
  const [mayRead = false, ...changes] = allowed;
  const included = environment ? [...foldersIn(environment)] : [];
  const folder = included.pop();
  if (folder === undefined) return undefined;
  const { secrets, isPartial } = folder;
  const isCopy = secrets.every(({ primaryRegion = region }) => primaryRegion !== region);
  const primaryRegion = isCopy ? secrets[0]?.primaryRegion : undefined;
  const [write = false, remove = false, tag = false, describe, untag, update] =
    primaryRegion === undefined ? changes : [];
  const propose =
    describe === true && (!write || requiresReview(folder)) && (await can("CreateProposal"));
  const annotate = [tag, untag, update].every(Boolean);
  const may = { read: mayRead, write, delete: remove, tag, annotate, propose };
  const some = isPartial && !write && !isCopy ? secrets.map(({ name }) => name) : [];
  const own = await allowedAmong("PutSecretValue", some);
  return {
    ...folder,
    included,
    used: environment?.used.map(secretIn) ?? [],
    requestablePrefix: isPartial || !mayRead ? folder.requestablePrefix : undefined,
    own,
    primaryRegion,
    may,
  };
}

export type Layout =
  | (Environments & { readonly columns: readonly Column[] })
  | { readonly instead: "too large" | "applications" };

/** Undefined for an environment. A folder of folders is an application, unless it is defined. */
async function applicationAt(
  folder: string,
  known: readonly string[],
): Promise<Environments | undefined> {
  const inside = await insideOf(folder);
  const isUsual = known.length > 0 || inside.folders.map(lastPart).some(isUsualEnvironment);
  if (!isUsual && (inside.hasSecrets || inside.folders.length === 0)) return undefined;
  const found = await environmentsIn(folder, inside);
  return isUsual || !found.defined.includes(folder) ? found : undefined;
}

/**
 * `known` are the columns that are on screen or were chosen: they stay, so that no edit loses its
 * place. Without `folder`, they are all.
 */
export async function layoutOf(
  folder: string | undefined,
  known: readonly string[],
  region: string,
): Promise<Layout> {
  const isFixed = folder === undefined || known.includes(folder);
  const application = isFixed ? undefined : await applicationAt(folder, known);
  const found: Environments = application ?? {
    main: isFixed ? known : [folder],
    optional: {},
    defined: [],
    hasOthers: false,
  };
  const isCrowded = found.main.length > maxColumns;
  if (known.length === 0 && isCrowded) return { instead: "applications" };
  const prefixes = isFixed || isCrowded ? known : arranged(found, known);
  const all = await Promise.all(prefixes.map((prefix) => columnOf(prefix, region)));
  const columns = all.filter((column) => column !== undefined);
  if (columns.length < all.length) return { instead: "too large" };
  const names = columns.flatMap(({ prefix, secrets, definition }) =>
    definition
      ? []
      : [
          ...secrets.filter(({ isDeleted }) => !isDeleted).map(({ name }) => name),
          ...found.defined.filter((each) => each.startsWith(prefix)),
        ].map((name) => name.slice(prefix.length)),
  );
  const isDeeper = (name: string): boolean =>
    name.includes("/") && isUsualEnvironment(name.slice(0, name.indexOf("/")));
  if (known.length === 0 && names.some(isDeeper)) return { instead: "applications" };
  const rank = (column: Column): number => Number(!isFixed && isShared(column, columns));
  return { ...found, columns: columns.toSorted((one, other) => rank(one) - rank(other)) };
}

/** It only holds what stages inherit, so it lacks nothing and is not compared with them. */
export function isShared({ prefix }: Column, all: readonly Column[]): boolean {
  const isStage = (folder: string): boolean => isUsualEnvironment(lastPart(folder));
  return (
    !isStage(prefix) &&
    all.some((each) => isStage(each.prefix) && each.definition?.include.includes(prefix))
  );
}

/** By stage, with each chosen preview after the environment that it includes. */
function arranged({ main, optional }: Environments, known: readonly string[]): string[] {
  return inOrder([...main, ...known.filter((each) => !optional[each])]).flatMap((base) => [
    base,
    ...known.filter((each) => optional[each] === base),
  ]);
}

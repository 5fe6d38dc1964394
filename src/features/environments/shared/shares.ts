// Offers, makes and ends the shares of an environment's sources, for the command line and the
// console. The server decides which are needed, and who may make them.
import type { GrantDescription, OperationMethods } from "../../../generated/public-contract.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { folderOfReaders, sharedFolderOf, shareHolder } from "../../../base/share-holders.ts";
import {
  definitionsOf,
  foldersWith,
  unless,
  type Change,
  type EnvironmentClient,
} from "./read-definitions.ts";
import type { Definition } from "../../../contract/environment-definition.ts";

type Client = EnvironmentClient &
  Pick<OperationMethods, "changeSecrets" | "deleteGrant" | "listGrants" | "putGrant">;

export interface Share {
  /** The folder whose readers get the source. */
  readonly folder: string;
  /** A folder with its final slash, or a secret's name. */
  readonly source: string;
}

export interface PossibleShare extends Share {
  /** The source as PutGrant takes it. */
  readonly target: string;
  readonly warnings: readonly string[];
}

export interface SharePlan {
  readonly possible: readonly PossibleShare[];
  readonly rejected: readonly (Share & { readonly message: string })[];
}

export function shareCommand({ folder, source }: Share): string {
  return commandLine("access grant", shareHolder(folder), "read", source);
}

export function unshareCommand({ folder, source }: Share): string {
  return commandLine("access revoke", shareHolder(folder), source);
}

/**
 * The shares that `home` lacks after a batch that writes its definition, and the `uses` that no
 * value needs. A region without shares reports neither.
 */
export async function sharesNeededBy(
  client: Client,
  home: string,
  changes: readonly Change[],
): Promise<{
  readonly missing: Share[];
  readonly unused: readonly string[];
  readonly isSupported: boolean;
}> {
  const request = { changes, dryRun: true, sourcesOf: home };
  const { sources } = (await unless(["upgrade_under_way"], client.changeSecrets(request))) ?? {};
  const folder = sharedFolderOf(home);
  const missing = sources?.unshared.map((source) => ({ folder, source })) ?? [];
  return { missing, unused: sources?.unused ?? [], isSupported: sources !== undefined };
}

/** Dry-runs each share. */
export async function planShares(client: Client, shares: readonly Share[]): Promise<SharePlan> {
  const plans: (PossibleShare | SharePlan["rejected"][number])[] = [];
  for (const share of shares) {
    const { folder, source } = share;
    const plan = await planShare(client, share).catch((error: unknown) => {
      if (!(error instanceof Error && "code" in error)) throw error;
      const isDenied = ["access_denied", "grant_exceeds_own", "denied_inside_folder"].includes(
        String(error.code),
      );
      return isDenied ? forManager(share) : error.message;
    });
    plans.push(
      typeof plan === "string"
        ? {
            ...share,
            message: `${source} has no lasting share with the readers of ${folder}. ${plan}`,
          }
        : plan,
    );
  }
  return {
    possible: plans.filter((each) => "target" in each),
    rejected: plans.filter((each) => "message" in each),
  };
}

function forManager(share: Share): string {
  return `A manager of ${share.source} can share it: ${shareCommand(share)}`;
}

/** Returns the reason instead if the share cannot be made. */
async function planShare(client: Client, share: Share): Promise<PossibleShare | string> {
  const { folder, source } = share;
  const inner = await environmentInside(client, source, folder);
  if (inner !== undefined) {
    return `A share would also open the environment ${inner}, so move the shared values to a folder of their own.`;
  }
  if (!(await mayOn(client, "holdfast:PutGrant", source))) return forManager(share);
  const target = await grantTarget(client, source);
  const { warnings } = await client.putGrant({ ...requestFor({ folder, target }), dryRun: true });
  return { ...share, target, warnings };
}

/** An environment that an include of `source` skips, and that a grant on it would open. */
export async function environmentInside(
  client: EnvironmentClient,
  source: string,
  granted: string,
): Promise<string | undefined> {
  const folders = source.endsWith("/") ? await foldersWith(client, { prefix: source }) : [];
  return folders.find((each) => each !== source && !each.startsWith(granted));
}

/** A secret's name could also mean a folder, and its ARN cannot. */
export async function grantTarget(client: EnvironmentClient, source: string): Promise<string> {
  return source.endsWith("/")
    ? source
    : ((await client.describeSecret({ secretId: source })).arn ?? "");
}

/** A denied call is audited and could raise an alarm, so an offer checks first. */
async function mayOn(client: Client, action: string, resource: string): Promise<boolean> {
  return (await client.checkPermissions({ checks: [{ action, resource }] })).allowed[0] === true;
}

function requestFor({ folder, target }: Pick<PossibleShare, "folder" | "target">) {
  return { holder: shareHolder(folder), level: "read", prefix: target } as const;
}

/**
 * Shares first, so that no reader is denied in between. After a failure it restores the earlier
 * shares, unless the change may have been applied. The error's message names the shares that stay.
 */
export async function withShares<Result>(
  client: Client,
  shares: readonly PossibleShare[],
  change: () => Promise<Result>,
): Promise<Result> {
  const made = new Map<PossibleShare, readonly Stored[]>();
  try {
    for (const share of shares) {
      const earlier = await listShares(client, { holder: shareHolder(share.folder) });
      made.set(
        share,
        earlier.filter(({ source }) => source === share.source),
      );
      await client.putGrant(requestFor(share));
    }
    return await change();
  } catch (error) {
    const mayBeApplied = (error as { code?: string }).code === "outcome_unknown";
    for (const [share, earlier] of made) {
      const warn = (): void => {
        if (!(error instanceof Error)) return;
        error.message += ` A new share may remain. To end it: ${unshareCommand(share)}`;
      };
      if (mayBeApplied) warn();
      else await restore(client, share, earlier).catch(warn);
    }
    throw error;
  }
}

async function restore(
  client: Client,
  share: PossibleShare,
  earlier: readonly Stored[],
): Promise<void> {
  const { holder, prefix } = requestFor(share);
  if (earlier.some(({ level, expiresDate }) => level === "read" && !expiresDate)) return;
  await unless(["grant_not_found"], client.deleteGrant({ holder, prefix }));
  for (const { level = "list", expiresDate } of earlier) {
    const durationSeconds =
      expiresDate && Math.max(1, Math.floor((expiresDate - Date.now()) / 1_000));
    await client.putGrant({ holder, prefix, level, durationSeconds });
  }
}

type Stored = Share & GrantDescription;

async function listShares(
  client: Client,
  filter: Readonly<Partial<Record<"holder" | "prefix" | "readersOf", string>>>,
): Promise<readonly Stored[]> {
  const shares: Stored[] = [];
  const read = async (): Promise<void> => {
    for await (const { grants } of pagesOf((nextToken) =>
      client.listGrants({ ...filter, nextToken }),
    )) {
      for (const grant of grants) {
        const folder = folderOfReaders(grant.holder ?? "");
        if (folder !== undefined) shares.push({ ...grant, folder, source: grant.prefix ?? "" });
      }
    }
  };
  await unless(["access_denied"], read());
  return shares;
}

/**
 * The shares with the readers of `home` that served `before`, and that no environment in that
 * folder needs with `after`. The share of all previews is named only to a caller who may end it.
 */
export async function obsoleteShares(
  client: Client,
  home: string,
  before: Definition,
  after: Definition | undefined,
): Promise<(Share & { readonly mayEnd: boolean })[]> {
  const shares = await listShares(client, { readersOf: home });
  const obsolete = [];
  for (const folder of new Set([home, sharedFolderOf(home)])) {
    const sources = new Set(shares.flatMap((each) => (each.folder === folder ? each.source : [])));
    if (sources.size === 0) continue;
    const inside = await unless(["access_denied"], definitionsOf(client, { prefix: folder }));
    const others = [...(inside ?? [])].flatMap(([name, each]) => (name === home ? [] : each));
    const had = await sourcesOf(client, [before]);
    const has = await sourcesOf(client, others.concat(after ?? []));
    for (const source of sources) {
      const isOpened = (each: string): boolean =>
        source.endsWith("/") ? each.startsWith(source) : each === source;
      if (has.some(isOpened) || !had.some(isOpened)) continue;
      const mayEnd = await mayOn(client, "holdfast:DeleteGrant", source);
      if (mayEnd || folder === home) obsolete.push({ folder, source, mayEnd });
    }
  }
  return obsolete;
}

/** An inherited value follows the `uses` of its own environment. */
async function sourcesOf(client: Client, definitions: readonly Definition[]): Promise<string[]> {
  const sources = definitions.flatMap(({ uses }) => uses);
  for (const prefix of new Set(definitions.flatMap(({ include }) => include))) {
    const found = await unless(["access_denied"], definitionsOf(client, { prefix }));
    sources.push(prefix, ...(found?.get(prefix)?.uses ?? []));
  }
  return sources;
}

/** Returns the server's warnings. */
export async function endShare(
  client: Client,
  { folder, source }: Share,
): Promise<readonly string[]> {
  return (await client.deleteGrant({ holder: shareHolder(folder), prefix: source })).warnings;
}

/** Shares belong to names, so a new environment can find some in place. */
export async function sharesAround(client: Client, home: string): Promise<string[]> {
  const messages = (await listShares(client, { readersOf: "*" })).flatMap((share) => {
    const { folder, source, level = "" } = share;
    const ending = `through an existing share. To end it: ${unshareCommand(share)}`;
    if (folder === home) return `The readers of ${home} can also ${level} ${source} ${ending}`;
    const isOpening = source === "*" || (source.endsWith("/") && home.startsWith(source));
    return isOpening && !home.startsWith(folder)
      ? `The readers of ${folder} can also ${level} ${home} ${ending}`
      : [];
  });
  return messages;
}

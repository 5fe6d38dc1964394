// Offers and makes the shares of an environment's sources, for the command line and the
// console. A source is a folder that the environment includes, or a secret that it lists under
// `uses`. A share opens a source to the environment's readers, that is, to everyone who has a grant
// on the environment. The server decides which shares are needed, and who may make them.
//
// For example, a user makes `shop/prod/` include `shared/prod/`:
// 1. `sharesNeededBy` learns from a dry run that the readers of `shop/prod/` need that source.
// 2. `planShares` checks whether this user can share it, and changes nothing.
// 3. `withShares` makes the share, and then saves the definition. In that order, no reader is
//    denied in between. If saving fails, the share is rolled back.
// 4. When a later change removes the include, the server ends the share.
import type { GrantDescription } from "../../../generated/public-contract.ts";
import { assert } from "../../../base/assert.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { folderOfReaders, sharedFolderOf, shareHolder } from "../../../base/share-holders.ts";
import { findEnvironmentFolders, ignoreErrorCodes, type Change } from "./read-definitions.ts";
import { findShareHazards } from "./trust-hazards.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

export interface Share {
  /** The readers of this folder get access to the source. */
  readonly folder: string;
  /** The source is a folder with its final slash, or a secret's name. */
  readonly source: string;
}

export interface PossibleShare extends Share {
  /** The target names the source for PutGrant: a folder by its name, and a secret by its ARN. */
  readonly target: string;
  readonly warnings: readonly string[];
}

interface RejectedShare extends Share {
  /** The message tells the user why the share cannot be made. */
  readonly message: string;
}

interface StoredShare extends Share {
  readonly level: string;
  readonly expiresDate: number | undefined;
}

export interface SharePlan {
  readonly possible: readonly PossibleShare[];
  readonly rejected: readonly RejectedShare[];
}

/** The console reports a lost response as `unreachable`, although the request may have arrived. */
const unknownOutcomeCodes: readonly unknown[] = ["outcome_unknown", "unreachable"];

const denialCodes = ["access_denied", "grant_exceeds_own", "denied_inside_folder"];

export function shareCommand({ folder, source }: Share): string {
  return commandLine("access grant", shareHolder(folder), "read", source);
}

export function unshareCommand({ folder, source }: Share): string {
  return commandLine("access revoke", shareHolder(folder), source);
}

/**
 * Dry-runs a batch that writes an environment's definition. Returns the shares that the environment
 * would lack, and the secrets under `uses` to which no value refers.
 */
export async function sharesNeededBy(
  client: ApiClient,
  environment: string,
  changes: readonly Change[],
): Promise<{
  readonly missing: Share[];
  readonly unused: readonly string[];
}> {
  const { sources } = await client.changeSecrets({ changes, dryRun: true, sourcesOf: environment });
  assert(sources !== undefined, "a dry run with `sourcesOf` returns the sources");
  const folder = sharedFolderOf(environment);
  const missing = sources.unshared.map((source) => ({ folder, source }));
  return { missing, unused: sources.unused };
}

/** Finds out which of the shares the caller can make, without making any. */
export async function planShares(client: ApiClient, shares: readonly Share[]): Promise<SharePlan> {
  const possible: PossibleShare[] = [];
  const rejected: RejectedShare[] = [];
  for (const share of shares) {
    const plan = await planShare(client, share).catch((error: unknown) => {
      if (!(error instanceof Error && "code" in error)) throw error;
      const isDenied = denialCodes.includes(String(error.code));
      return rejectShare(share, isDenied ? referToManager(share) : error.message);
    });
    if ("target" in plan) possible.push(plan);
    else rejected.push(plan);
  }
  return { possible, rejected };
}

async function planShare(client: ApiClient, share: Share): Promise<PossibleShare | RejectedShare> {
  const { folder, source } = share;
  const inner = await findNestedEnvironment(client, source, folder);
  if (inner !== undefined) {
    return rejectShare(
      share,
      `A share would also open the environment ${inner}, so move the shared values to a folder of their own.`,
    );
  }
  const mayShare = await isAllowed(client, "holdfast:PutGrant", source);
  if (!mayShare) return rejectShare(share, referToManager(share));
  const [risk] = await findShareHazards(client, share);
  if (risk !== undefined) return { ...share, message: `${risk.message} ${risk.remedy}` };
  const target = await grantTarget(client, source);
  const { warnings } = await client.putGrant({ ...requestFor({ folder, target }), dryRun: true });
  return { ...share, target, warnings };
}

function rejectShare(share: Share, reason: string): RejectedShare {
  const message = `People who can read ${share.folder} also need to read ${share.source}, and you cannot share it with them. ${reason}`;
  return { ...share, message };
}

function referToManager(share: Share): string {
  return `A manager of ${share.source} can share it: ${shareCommand(share)}`;
}

/**
 * Finds an environment that a grant on `source` would open needlessly. For example, including
 * `shared/` takes no values from the environment `shared/eu/`, but a grant on `shared/` opens it.
 * Environments in the folder `granted` do not count, because the readers already have that folder.
 */
export async function findNestedEnvironment(
  client: ApiClient,
  source: string,
  granted: string,
): Promise<string | undefined> {
  const folders = source.endsWith("/")
    ? await findEnvironmentFolders(client, { prefix: source })
    : [];
  return folders.find((each) => each !== source && !each.startsWith(granted));
}

/**
 * Returns the `prefix` with which PutGrant opens exactly this source. A secret is named by its ARN,
 * because the server could take a name such as `keys` for the folder `keys/`.
 */
export async function grantTarget(client: ApiClient, source: string): Promise<string> {
  if (source.endsWith("/")) return source;
  const { arn } = await client.describeSecret({ secretId: source });
  assert(arn !== undefined, "DescribeSecret returns an ARN");
  return arn;
}

/** Checks a permission in advance, because a denied call is audited and could raise an alarm. */
async function isAllowed(client: ApiClient, action: string, resource: string): Promise<boolean> {
  const { allowed } = await client.checkPermissions({ checks: [{ action, resource }] });
  return allowed[0] === true;
}

function requestFor({ folder, target }: Pick<PossibleShare, "folder" | "target">) {
  return { holder: shareHolder(folder), level: "read", prefix: target, whileNeeded: true } as const;
}

/**
 * Makes the shares, and then runs `change`. If a step fails, this function rolls the shares back
 * and rethrows the error.
 *
 * If the outcome is unknown, the shares stay, because the change may have been applied. A
 * share may also stay because its rollback fails. In both cases, this function appends the command
 * that ends the share to the error's message.
 */
export async function withShares<Result>(
  client: ApiClient,
  shares: readonly PossibleShare[],
  change: () => Promise<Result>,
): Promise<Result> {
  const attempted = new Map<PossibleShare, readonly StoredShare[]>();
  try {
    for (const share of shares) {
      const ofReaders = await listShares(client, shareHolder(share.folder));
      const earlier = ofReaders.filter(({ source }) => source === share.source);
      // Record the attempt first, because a PutGrant that fails may still have been applied.
      attempted.set(share, earlier);
      await client.putGrant(requestFor(share));
    }
    return await change();
  } catch (error) {
    const mayBeApplied = unknownOutcomeCodes.includes((error as { code?: string }).code);
    for (const [share, earlier] of attempted) {
      const warn = (): void => {
        if (!(error instanceof Error)) return;
        error.message += ` A new share may remain. To end it: ${unshareCommand(share)}`;
      };
      if (mayBeApplied) warn();
      else await rollBack(client, share, earlier).catch(warn);
    }
    throw error;
  }
}

/** Revokes a new share, and restores the earlier shares that it replaced. */
async function rollBack(
  client: ApiClient,
  share: PossibleShare,
  earlier: readonly StoredShare[],
): Promise<void> {
  const { holder, prefix } = requestFor(share);
  const existedBefore = earlier.some(({ level, expiresDate }) => level === "read" && !expiresDate);
  if (existedBefore) return;
  await ignoreErrorCodes(["grant_not_found"], client.deleteGrant({ holder, prefix }));
  for (const { level, expiresDate } of earlier) {
    const durationSeconds = expiresDate && secondsUntil(expiresDate);
    await client.putGrant({ holder, prefix, level, durationSeconds });
  }
}

/** The result is at least one second, so that it is a valid duration for a grant. */
function secondsUntil(time: number): number {
  return Math.max(1, Math.floor((time - Date.now()) / 1_000));
}

/** Lists the holder's shares that the caller may see. A denial ends the list without an error. */
async function listShares(client: ApiClient, holder: string): Promise<readonly StoredShare[]> {
  const shares: StoredShare[] = [];
  const readPages = async (): Promise<void> => {
    const pages = pagesOf((nextToken) => client.listGrants({ holder, nextToken }));
    for await (const { grants } of pages) {
      shares.push(...grants.flatMap((grant) => parseShare(grant) ?? []));
    }
  };
  await ignoreErrorCodes(["access_denied"], readPages());
  return shares;
}

/** Returns undefined if the grant is not a share. */
function parseShare({
  holder,
  prefix,
  level,
  expiresDate,
}: GrantDescription): StoredShare | undefined {
  const folder = holder === undefined ? undefined : folderOfReaders(holder);
  if (folder === undefined) return undefined;
  assert(prefix !== undefined && level !== undefined, "a listed share has a source and a level");
  return { folder, source: prefix, level, expiresDate };
}

// Ends a share that was made for an include or a use, once no environment needs it.
//
// `env update shop/prod/ --include shared/ --share` marks its share, and removing that include ends
// the share. A share that `access grant` made has no mark, and stays until it is revoked.
import { sharedFolderOf } from "../../base/share-holders.ts";
import { folderOf } from "../../contract/references.ts";
import { contains } from "../../core/access/grant-scope.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { removeGrants } from "../../core/services/access/plan-entities.ts";
import { allOf } from "../../core/services/all-records.ts";
import {
  firstSegment,
  isShare,
  shareIdPrefix,
  storedHolderOf,
  type Share,
} from "../../core/services/authorization/shares.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { supportsInEveryRegion } from "../../core/services/regions/linked-levels.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Grant } from "../../generated/record-types.ts";
import { isInForce } from "./folders.ts";
import { isShareNeeded, listDefinitionsIn } from "./share-needs.ts";
import type { ShareScope } from "./shares.ts";

type Planned = ReadonlyMap<string, PlannedSecret>;

/** A folder of previews is empty at times, and the next pull request's job needs its shares. */
export async function mayEndWithSource(
  { deps }: OperationCall,
  share: ShareScope | undefined,
): Promise<boolean> {
  if (share === undefined || share.readersOf.endsWith("/previews/")) return false;
  return supportsInEveryRegion(deps.group.view, "endedAccess");
}

/** Finds the marked shares that an environment needs now, and that none needs after the batch. */
export async function findEndingShares(call: OperationCall, planned: Planned): Promise<Share[]> {
  const { group, access, identity, clock } = call.deps;
  if (![...planned.values()].some(losesSource)) return [];
  if (!decidesHere(access.known.records, identity.region)) return [];
  const records = await allOf(group.view, recordTables.grants, shareIdPrefix);
  const shares = records.flatMap(([{ grants }]) => grants.filter(isShare));
  const lost = [...planned.values()].flatMap(({ before }) => before?.definition?.sources ?? []);
  const ending: Share[] = [];
  for (const share of shares.filter((each) => each.whileNeeded && isInForce(each, clock.now()))) {
    // A share of one secret can also be for an included environment that uses it.
    const isConcerned =
      [...planned.keys()].some((name) => name.startsWith(share.readersOf)) ||
      lost.some((source) => share.prefix.startsWith(source));
    if (!isConcerned || (await isShareNeeded(call, share)) !== true) continue;
    if ((await isShareNeeded(call, share, planned)) !== false) continue;
    if (!(await isBorrowed(call, share, planned))) ending.push(share);
  }
  return ending;
}

export function losesSource({ before, after }: PlannedSecret): boolean {
  const kept = after?.deletion === undefined ? after?.definition?.sources : undefined;
  return before?.definition?.sources.some((each) => !kept?.includes(each)) === true;
}

/**
 * A grant on `shop/` gets what is shared with the readers of `shop/dev/`. If `shop/prod/` needs the
 * same source and has no share of its own, its programs may depend on that.
 */
async function isBorrowed(call: OperationCall, share: Share, planned: Planned): Promise<boolean> {
  const { access, clock } = call.deps;
  const others = access.known
    .sharesNear(share.readersOf)
    .filter((each) => each.id !== share.id && each.level === "read")
    .filter((each) => isInForce(each, clock.now()) && contains(each.prefix, share.prefix));
  const definitions = await listDefinitionsIn(call, firstSegment(share.readersOf));
  for (const readersOf of new Set(definitions.map((name) => sharedFolderOf(folderOf(name))))) {
    if (others.some((each) => readersOf.startsWith(each.readersOf))) continue;
    if ((await isShareNeeded(call, { ...share, readersOf }, planned)) !== false) return true;
  }
  return false;
}

export async function endShares(call: OperationCall, shares: readonly Share[]): Promise<void> {
  if (shares.length === 0) return;
  await changeShared(call, (records) => {
    for (const { id, readersOf } of shares) {
      const isMeant = (each: Grant): boolean => each.id === id && each.whileNeeded === true;
      removeGrants(records, recordTables.grants, storedHolderOf(readersOf).id, isMeant);
    }
  });
}

// Reports what a change of a definition does to service tokens, syncs and shares.
import { definitionName } from "../../contract/environment-definition.ts";
import { contains, prefixText } from "../../core/access/grant-scope.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { allOf } from "../../core/services/all-records.ts";
import { isShare, shareIdPrefix, type Share } from "../../core/services/authorization/shares.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { AffectedShare } from "../../generated/public-contract.ts";
import {
  findEndingShares,
  findEndingTokens,
  isInForce,
  isShareNeeded,
  listToCreateAgain,
  maySeeGrant,
} from "../grants/api.ts";
import type { Effect } from "./effect.ts";
import type { LeftoverSearch } from "./leftovers.ts";
import type { Target } from "./snapshot.ts";

type Planned = ReadonlyMap<string, PlannedSecret>;

export async function findAccessEffects(
  call: OperationCall,
  planned: Planned,
  { target, definition }: { readonly target: Target; readonly definition: string | undefined },
  search: LeftoverSearch,
): Promise<NonNullable<Effect["environments"]>[number]> {
  if (typeof target !== "string" || definition === undefined) return {};
  return definition === "created"
    ? describeCreation(call, planned, target, search)
    : describeLosses(call, planned, target);
}

async function describeCreation(
  call: OperationCall,
  planned: Planned,
  environment: string,
  search: LeftoverSearch,
) {
  const { before, after } = planned.get(definitionName(environment)) ?? {};
  const isRestored = before?.definition?.versionId === after?.definition?.versionId;
  if (isRestored) return listToCreateAgain(call, environment);
  const openingShares = await findOpeningShares(call, environment);
  return { openingShares, leftovers: await search.find(environment) };
}

/** Describes what ends because the environment loses a source, or is deleted. */
async function describeLosses(call: OperationCall, planned: Planned, environment: string) {
  const own = new Map([...planned].filter(([name]) => name === definitionName(environment)));
  const tokens = (await findEndingTokens(call, own)).map(({ serviceToken }) => serviceToken);
  const maySee = mayOnFolder(call, "ListServiceTokens", environment);
  const named = maySee ? tokens : [];
  const ending = await findEndingShares(call, planned);
  const unused = await findUnusedShares(call, planned, environment);
  return {
    endedTokens: named.flatMap(({ name, kind }) => (kind === "sync" ? [] : name)),
    endedSyncs: named.flatMap(({ name, kind }) => (kind === "sync" ? name : [])),
    otherEndedTokens: tokens.length - named.length,
    endedShares: describeVisible(
      call,
      ending.filter((each) => environment.startsWith(each.readersOf)),
    ),
    unusedShares: describeVisible(
      call,
      unused.filter(({ id }) => ending.every((each) => each.id !== id)),
    ),
  };
}

/** Leaves out a share with the readers of a folder of previews, as the next preview needs it. */
async function findUnusedShares(
  call: OperationCall,
  planned: Planned,
  environment: string,
): Promise<readonly Share[]> {
  const near = call.deps.access.known.sharesNear(environment);
  const unused: Share[] = [];
  for (const share of near.filter(({ readersOf }) => readersOf === environment)) {
    const wasNeeded = (await isShareNeeded(call, share)) === true;
    if (wasNeeded && (await isShareNeeded(call, share, planned)) === false) unused.push(share);
  }
  return unused;
}

/** Finds the shares that open a new environment to the readers of another folder. */
async function findOpeningShares(
  call: OperationCall,
  environment: string,
): Promise<readonly AffectedShare[]> {
  const records = await allOf(call.deps.group.view, recordTables.grants, shareIdPrefix);
  const opening = records
    .flatMap(([{ grants }]) => grants.filter(isShare))
    .filter(
      (each) => contains(each.prefix, environment) && !environment.startsWith(each.readersOf),
    );
  return describeVisible(call, opening);
}

function describeVisible(call: OperationCall, shares: readonly Share[]): readonly AffectedShare[] {
  return shares
    .filter(
      (each) => isInForce(each, call.deps.clock.now()) && maySeeGrant(call, each, each.prefix),
    )
    .map(({ readersOf, prefix }) => ({ folder: readersOf, source: prefixText(prefix) }));
}

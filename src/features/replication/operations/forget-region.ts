// ForgetRegion ends the trust in a region. What its return would need is dropped too, unless
// applications still depend on this region standing in for it, or it is to return with new keys.
import { refuseCall } from "../../../contract/errors/errors.ts";
import { grown, isReplica, withoutOrigin } from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { changeShared } from "../../../core/services/access/change-access.ts";
import { nextMark } from "../../../core/services/access/revocations.ts";
import { allOf } from "../../../core/services/all-records.ts";
import { changeRecords, type PlannedRecords } from "../../../core/services/change-records.ts";
import { noteContact, putFollowUp } from "../../../core/services/follow-ups.ts";
import type {
  AuthorizedCall,
  Handler,
  OperationCall,
} from "../../../core/services/operation-call.ts";
import { distrust, noteExposure } from "../../../core/services/regions/distrust.ts";
import {
  putRevocation,
  revocationCount,
} from "../../../core/services/regions/revocation-records.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import { identityHome } from "../identity-source.ts";
import { requireEverLinked, requireKnown } from "../known-regions.ts";
import { sessionKeyId } from "../../../core/services/authorization/session-key.ts";
import { newSessionKey } from "../sending/session-key.ts";
import { changeRetired, dropLink, forgetIdentities } from "../retire-regions.ts";
import { retiredRegions } from "../../../core/services/authorization/retired-regions.ts";
import { requireDecidesHere } from "../../../core/services/regions/identity-home.ts";
import {
  findRetiredHolder,
  otherRetiredHolders,
  withRetiredHolders,
} from "../../../core/secrets/retired-holders.ts";
import { putPast } from "../region-past.ts";
import { isBootstrapToken } from "../../../core/access/principal.ts";
import { recordTables, identityHomeId } from "../../../core/storage/codecs/record-tables.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

const { region: regions, accessToken, accessKey } = recordTables;

export const forgetRegion: Handler<"ForgetRegion"> = async (
  call,
  { region, dryRun = false, stolen = false },
) => {
  const { group, access, identity } = call.deps;
  const retired = retiredRegions(access.known.records).find((each) => each.region === region);
  if (retired?.isDisabled === false && !stolen) {
    // Nothing is left to forget, unless this region was restored to a time when it was linked.
    if (!dryRun) await noteContact(call, region, "forgotten");
    return { secrets: 0, standsIn: true, isRetired: true };
  }
  if (retired !== undefined) requireDecidesHere(access.known.records, identity.region);
  const disabled = stolen ? await disown(call, region, { dryRun }) : [];
  const isLinked = readRecord(group.view, regions, region) !== undefined;
  const standsIn = isLinked && access.known.standsInFor().includes(region);
  const isKept = standsIn || stolen;
  const secrets = await dropReplicas(call, region, { dryRun: dryRun || isKept });
  if (secrets === 0 && retired === undefined) requireEverLinked(call, region);
  if (dryRun) return { secrets, standsIn, disabled };
  await changeRecords(call, (records) => {
    const last = records.get(regions, region);
    if (last !== undefined) putPast(records, call.deps.group.view, last);
    if (isKept) distrust(records, region);
    else dropRecords(records, region, call.deps.identity.region);
    // The sessions that are issued from now on must work in the region once it is back.
    const isSource =
      records.get(recordTables.identityHome, identityHomeId)?.region === call.deps.identity.region;
    if (!isKept || !isSource || records.get(recordTables.sessionKey, sessionKeyId)) return;
    const recoveries = group.view.forgottenTimes().length;
    records.put(recordTables.sessionKey, sessionKeyId, { ...newSessionKey(call.deps), recoveries });
  });
  await noteContact(call, region, "forgotten");
  return { secrets, standsIn, disabled };
};

/** Drops the region's backlog, which lets deletions that waited for it complete. */
async function dropReplicas(
  call: OperationCall,
  region: string,
  { dryRun }: { readonly dryRun: boolean },
): Promise<number> {
  const hasReplica = ({ placement }: SecretRecord): boolean =>
    placement?.copies.some((copy) => copy.region === region) === true ||
    findRetiredHolder(placement, region) !== undefined;
  let secrets = 0;
  let batch: string[] = [];
  const forget = async (): Promise<void> => {
    const placed = await placeSecrets(call, batch, (secret) => {
      const { placement } = secret;
      if (placement === undefined) return undefined;
      const copies = placement.copies.filter((copy) => copy.region !== region);
      const retired = otherRetiredHolders(placement, region);
      const next = { ...withRetiredHolders(withoutOrigin(placement, region), retired), copies };
      // The other replicas learn of this only from a new document. Until then, they assume that the
      // primary updates the forgotten replica, and do not report it as stranded.
      const hasOthers = !isReplica(secret) && copies.length > 0;
      return { kind: "placed", placement: hasOthers ? grown(next, call.deps.clock.now()) : next };
    });
    secrets += placed.length;
    batch = [];
  };
  for await (const { name } of sharedSecrets(call.deps.group.view, hasReplica)) {
    if (dryRun) secrets += 1;
    else batch.push(name);
    if (batch.length === 100) await forget();
  }
  await forget();
  return secrets;
}

function dropRecords(records: PlannedRecords, region: string, here: string): void {
  forgetIdentities(records, region, here);
  dropLink(records, region);
  if (retiredRegions(records).some((each) => each.region === region)) {
    changeRetired(records, { region, here }, () => undefined);
  }
}

/**
 * Records the theft, and disables the credentials that are in files on the stolen nodes. Returns
 * their IDs. Throws `identities_elsewhere`, and `credential_stolen` if the caller uses one of them.
 */
async function disown(
  call: AuthorizedCall,
  region: string,
  { dryRun }: { readonly dryRun: boolean },
): Promise<readonly string[]> {
  const { group, identity } = call.deps;
  const { clusterId } = requireKnown(call, region);
  const isShared = identityHome(group.view)?.regions.includes(region) === true;
  const tokens = (isShared ? await allOf(group.view, accessToken) : [])
    .map(([each]) => each)
    .filter(isBootstrapToken);
  const keys = (await allOf(group.view, accessKey))
    .map(([each]) => each)
    .filter((key) =>
      tokens.some((each) => each.principal === key.principal && each.createdAt === key.createdAt),
    );
  const ids = [...tokens, ...keys].filter(({ active }) => active).map(({ id }) => id);
  if (dryRun) return ids;
  if (ids.includes(call.caller.principal.credential ?? "")) {
    throw refuseCall("credential_stolen", { region });
  }
  await (isShared ? changeShared : changeRecords)(call, (records) => {
    for (const each of tokens) records.put(accessToken, each.id, { ...each, active: false });
    for (const each of keys) records.put(accessKey, each.id, { ...each, active: false });
    const [at, theft] = [group.stateTime(), { kind: "region-stolen", subject: region }];
    // A repeated command must not expose what was changed since the first.
    if (clusterId === "" && revocationCount(records, theft) > 0) return;
    putRevocation(records, {
      ...theft,
      holder: clusterId,
      at,
      count: nextMark(revocationCount(records, theft), at),
    });
    noteExposure(records, region, at);
    putFollowUp(records, `stolen:${region}`, {
      message: `The thief of ${region} could act as any principal until ${new Date(at).toISOString()}, and still can with each access key that ${quotedCommand("cluster exposed")} lists.`,
      remedy: `Replace those keys first. Look for what an intruder has added in ${identity.region}, with ${quotedCommand("audit search")} and ${quotedCommand("access list")}.`,
    });
    distrust(records, region);
  });
  return ids;
}

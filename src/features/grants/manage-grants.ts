// PutGrant.
import { includesLevel, rankOf } from "../../core/access/grant-policy.ts";
import { prefixText, secretPrefix, secretOf } from "../../core/access/grant-scope.ts";
import { hex } from "../../base/bytes.ts";
import type { RequestOf } from "../../contract/operations.ts";
import type { Grant, GrantHolder } from "../../generated/record-types.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { removeGrants } from "../../core/services/access/plan-entities.ts";
import { unmatchedHolders } from "../../core/services/access/unmatched-names.ts";
import {
  byAddress,
  holderNamed,
  holdersNamed,
} from "../../core/services/authorization/grant-holders.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type { Handler, OperationCall, AuthorizedCall } from "../../core/services/operation-call.ts";
import { mayEndWithSource } from "./ended-shares.ts";
import { addGrant, isInForce } from "./folders.ts";
import { closingCommand, makerTest, maySeeGrant } from "./given-grants.ts";
import { warningsFor } from "./grant-warnings.ts";
import { findRemaining } from "./remaining-access.ts";
import { targetOf } from "./targets.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { holderName, needHolder } from "../../core/services/access/holder-names.ts";
import { findMissingSources } from "./missing-sources.ts";
import { grantView } from "./list-grants.ts";
import {
  parseReadersFolder,
  requireNoNestedEnvironment,
  requireShareable,
  shareWarnings,
  findRemainingShares,
} from "./shares.ts";
import { storedHolderOf } from "../../core/services/authorization/shares.ts";
import { requireDecidesHere } from "../../core/services/regions/identity-home.ts";
import { noteOwnersInUse } from "../../core/services/access/owners-in-use.ts";
import { invalid } from "../../contract/errors/invalid.ts";
import { manageGrantOf } from "../../core/services/access/held-grants.ts";
import { displayName } from "../../core/access/principal.ts";

export const putGrant: Handler<"PutGrant"> = async (call, request) => {
  const { level, dryRun } = request;
  const { prefix } = await targetOf(call, request);
  const readersOf = parseReadersFolder(request.holder);
  const share = readersOf === undefined ? undefined : { readersOf, prefix, level };
  if (share !== undefined) requireShareable(share);
  if (share !== undefined) await requireNoNestedEnvironment(call, share);
  const warningsOfShare = share ? await shareWarnings(call, share) : [];
  if (dryRun === true) {
    // A dry run must fail where the real call would: in a region that cannot change identities.
    requireDecidesHere(call.deps.access.known.records, call.deps.identity.region);
    return { warnings: warningsOfShare };
  }
  const isMarked = request.whileNeeded === true && (await mayEndWithSource(call, share));
  const scope = { prefix, readersOf, ...(isMarked && { whileNeeded: true }) };
  const { to, grant, earlier, outer } = await storeGrant(call, request, scope);
  const view = grantView(call.deps, to.name, grant);
  const { holder = "" } = view;
  const notes = earlier
    .filter((each) => !covers(grant, each))
    .map((each) =>
      isReplacedBy(each, grant)
        ? `This replaces a wider or longer grant of ${each.level} to ${holder}.`
        : `${holder} also keeps a grant of ${each.level} that does not expire.`,
    );
  const isHigher = (each: Grant): boolean => rankOf(each.level) > rankOf(level);
  const lowered = earlier.filter((each) => isReplacedBy(each, grant) && isHigher(each));
  const warnings = await warningsFor(call, holder, grant);
  if (share !== undefined) {
    // Lowering a share from `read` to `list` locks its readers out, as revoking it does.
    const lockOuts = lowered.length > 0 ? (await findRemainingShares(call, share)).warnings : [];
    return { grant: view, warnings: [...warningsOfShare, ...notes, ...lockOuts, ...warnings] };
  }
  const name = holderName(call, request.holder);
  const revoked = { holder: name, prefix, grants: lowered, keeps: level };
  const remaining =
    lowered.length > 0 || outer.some(isHigher) ? await findRemaining(call, revoked) : undefined;
  const outlasts = (each: Grant): boolean =>
    !covers(grant, each) && !isReplacedBy(each, grant) && rankOf(each.level) >= rankOf(level);
  const isLowered = lowered.length > 0 && remaining?.hasRemainingAccess === true;
  return {
    grant: view,
    hasRemainingAccess: isLowered || earlier.some(outlasts) || undefined,
    ...(await findMissingSources(call, grant, holder)),
    warnings: [
      ...(await unmatchedHolders(call, [name])),
      ...new Set(notes),
      ...(remaining?.warnings ?? []),
      ...namesakeGrants(call, holder, prefix),
      ...warnings,
    ],
  };
};

function storeGrant(
  call: AuthorizedCall,
  { holder, level, durationSeconds }: RequestOf<"PutGrant">,
  { prefix, readersOf, whileNeeded }: Pick<Grant, "prefix" | "readersOf" | "whileNeeded">,
) {
  return changeShared(call, (records, { now, entropy }) => {
    const named = readersOf ? storedHolderOf(readersOf) : needHolder(call, records, holder);
    if (records.get(recordTables.principal, named.name)?.serviceToken !== undefined) {
      throw invalid(
        "holder",
        "not be a service token or a sync, which has only its own grant and its shares",
      );
    }
    if (level === "own") noteOwnersInUse(records, now);
    const terms = {
      level,
      prefix,
      readersOf,
      expiresAt: durationSeconds && now + durationSeconds * 1_000,
    };
    // One record holds the shares of many readers' folders, so `readersOf` must match too.
    const isHere = (each: Grant): boolean =>
      !each.isRequested && each.prefix === prefix && each.readersOf === readersOf;
    const aliases = aliasesOf(records, named);
    const grantsOf = ({ id }: GrantHolder) => records.get(recordTables.grants, id)?.grants ?? [];
    const before = aliases.flatMap(grantsOf);
    // A new ID or holder would revoke the old grant, also in a region that never gets the new one.
    const isWidened = (each: Grant): boolean =>
      isHere(each) && isReplacedBy(each, terms) && covers(terms, each);
    const places = named.isByAddress ? aliases : [named];
    const to = places.find((each) => grantsOf(each).some(isWidened)) ?? named;
    const widened = grantsOf(to).filter(isWidened);
    const isReplaced = (each: Grant): boolean => isHere(each) && isReplacedBy(each, terms);
    const replaced = aliases.flatMap(({ id }) =>
      removeGrants(records, recordTables.grants, id, isReplaced),
    );
    const added: Grant = {
      ...terms,
      id: (widened.find((each) => !each.expiresAt) ?? widened[0])?.id ?? hex(entropy.bytes(10)),
      grantedBy: displayName(call.caller.principal),
      createdAt: now,
      isRequested: false,
      whileNeeded: replaced.some((each) => !each.expiresAt && !each.whileNeeded)
        ? undefined
        : whileNeeded,
      isByAddress: to.isByAddress,
      madeUnder: manageGrantOf(call, prefix, now)?.id,
    };
    removeSelfMade(
      records,
      to.name,
      replaced.filter((each) => !covers(added, each)),
    );
    addGrant(records, recordTables.grants, to, added);
    return {
      to,
      grant: added,
      earlier: before.filter((each) => isHere(each) && isInForce(each, now)),
      outer: before.filter((each) => !isHere(each) && prefix.startsWith(each.prefix)),
    };
  });
}

/** A person may also hold grants under an address, made before their first sign-in. */
function aliasesOf(records: RecordReader, holder: GrantHolder): readonly GrantHolder[] {
  const shown = byAddress(records, holder.name);
  const other = shown === holder.name ? undefined : holderNamed(records, shown);
  return other === undefined ? [holder] : [holder, other];
}

/** Release 0.3.0 let a manager grant to itself. That ends with the grant under which it did. */
export function removeSelfMade(
  records: PlannedRecords,
  holder: string,
  ended: readonly Grant[],
): void {
  const managed = ended.filter(
    ({ level, isRequested }) => includesLevel(level, "manage") && !isRequested,
  );
  if (managed.length === 0) return;
  const isMaker = makerTest(records, holder);
  const isSelfMade = ({ grantedBy, prefix, isRequested }: Grant): boolean =>
    !isRequested && isMaker(grantedBy) && managed.some((each) => prefix.startsWith(each.prefix));
  for (const { id } of holdersNamed(records, holder)) {
    removeGrants(records, recordTables.grants, id, isSelfMade);
  }
}

type Terms = Pick<Grant, "level" | "expiresAt">;

/** A grant that expires must not take a lasting one with it. */
function isReplacedBy(earlier: Terms, later: Terms): boolean {
  return later.expiresAt === undefined || earlier.expiresAt !== undefined;
}

function covers(one: Terms, other: Terms): boolean {
  const isAsLong = (one.expiresAt ?? Infinity) >= (other.expiresAt ?? Infinity);
  return isAsLong && rankOf(one.level) >= rankOf(other.level);
}

/** A secret and a folder may have the same name, and a grant on one is not a grant on the other. */
export function namesakeGrants(
  call: OperationCall,
  holder: string,
  prefix: string,
): readonly string[] {
  const { known } = call.deps.access;
  const secret = secretOf(prefix);
  const [other, kind] =
    secret === undefined ? [secretPrefix(prefix.slice(0, -1)), "secret"] : [`${secret}/`, "folder"];
  return holdersNamed(known.records, holder)
    .flatMap(({ name }) => known.storedGrantsOf(name))
    .filter((grant) => grant.prefix === other && isInForce(grant, call.deps.clock.now()))
    .filter((grant) => maySeeGrant(call, grant, other))
    .map(
      (grant) =>
        `The grant of ${grant.level} on the ${kind} ${prefixText(other)} stays. To end it: ${closingCommand(holder, grant)}`,
    );
}

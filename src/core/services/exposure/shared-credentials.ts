// A region that follows another after `server restore --new-keys` must not receive the exposed
// credentials back, nor those created after its backup. So the source disables them first.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { KnownRegion, Revocation } from "../../../generated/record-types.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { allOf } from "../all-records.ts";
import type { ServiceDeps } from "../deps.ts";
import { stolenAt } from "./key-replacement.ts";
import { revocationId } from "../regions/revocation-records.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { isBootstrapToken } from "../../access/principal.ts";

/**
 * The revocations that a follower's new `keys-replaced` records imply. Apply them before those
 * records, so that an interrupted merge is repeated. Throws `region_keys_replaced`.
 */
export async function impliedRevocations(
  { group: { view }, identity: { region } }: ServiceDeps,
  follower: KnownRegion,
  reported: readonly Revocation[],
): Promise<readonly Revocation[]> {
  // This region has dealt with the theft, and lists the keys on which its applications depend.
  if (follower.wasForgotten === true && stolenAt(view, follower.region) !== undefined) return [];
  const times = reported
    .filter(({ kind, holder }) => kind === "keys-replaced" && holder.split(" ").includes(region))
    .filter((each) => readRecord(view, recordTables.revocation, revocationId(each)) === undefined)
    .map((each) => each.at);
  if (times.length === 0) return [];
  const at = Math.max(...times);
  const tokens = (await allOf(view, recordTables.accessToken)).map(([token]) => token);
  // The administrator's only credentials may be among those that are about to be disabled.
  if (!tokens.some(({ active, createdAt }) => active && createdAt > at)) {
    throw refuseCall("region_keys_replaced", { region });
  }
  const keys = (await allOf(view, recordTables.accessKey)).map(([key]) => key);
  // Odd, which means in force, and above any earlier count.
  const count = 2 * at + 1;
  return [
    ...keys.map((key) => ({ ...key, kind: "key-disabled" })),
    ...tokens.filter(isBootstrapToken).map((token) => ({ ...token, kind: "token-disabled" })),
  ]
    .filter(({ createdAt }) => createdAt <= at)
    .map(({ kind, id: subject, principal: holder }) => ({ kind, subject, holder, count, at }));
}

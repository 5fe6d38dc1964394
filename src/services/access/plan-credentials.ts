// Access keys and tokens of principals: parts of a plan, as plan-entities.ts.
import { refuseCall } from "../../contract/errors/errors.ts";
import type {
  AccessKeyRecord,
  AccessTokenRecord,
  PrincipalRecord,
} from "../../generated/record-types.ts";
import { recordTables, type RecordTable } from "../../storage/codecs/record-table.ts";
import type { PlannedRecords } from "../change-records.ts";
import { needPrincipal } from "./plan-entities.ts";

/** Two, so that one can take the place of the other without a gap (AWS: IAM quotas). */
const accessKeysMost = 2;
const tokensMost = 10;

/** Throws `entity_not_found`, and `access_limit` when the principal has two already. */
export function addAccessKey(
  records: PlannedRecords,
  key: Omit<AccessKeyRecord, "active">,
): PrincipalRecord {
  const holder = needPrincipal(records, key.principal);
  if (holder.accessKeys.length >= accessKeysMost) {
    throw refuseCall("access_limit", { what: "access_keys", limit: accessKeysMost });
  }
  records.put(recordTables.accessKey, key.id, { ...key, active: true });
  const accessKeys = [...holder.accessKeys, key.id];
  records.put(recordTables.principal, key.principal, { ...holder, accessKeys });
  return holder;
}

/** Throws `entity_not_found` and `access_limit`. */
export function addToken(
  records: PlannedRecords,
  token: Omit<AccessTokenRecord, "active">,
): PrincipalRecord {
  const holder = needPrincipal(records, token.principal);
  if (holder.tokens.length >= tokensMost) {
    throw refuseCall("access_limit", { what: "access_tokens", limit: tokensMost });
  }
  records.put(recordTables.accessToken, token.id, { ...token, active: true });
  const tokens = [...holder.tokens, token.id];
  records.put(recordTables.principal, token.principal, { ...holder, tokens });
  return holder;
}

/** Throws `entity_not_found`. */
export function removeCredential(
  records: PlannedRecords,
  table: Pick<RecordTable<unknown>, "name">,
  { id, principal }: Pick<AccessTokenRecord, "id" | "principal">,
): void {
  records.remove(table, id);
  const holder = needPrincipal(records, principal);
  records.put(recordTables.principal, principal, {
    ...holder,
    accessKeys: holder.accessKeys.filter((each) => each !== id),
    tokens: holder.tokens.filter((each) => each !== id),
  });
}

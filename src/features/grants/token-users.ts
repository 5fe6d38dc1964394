// Adds and removes the user of a service token together with its one grant. A sync has one too.
import { hex } from "../../base/bytes.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { displayName, nameServiceToken } from "../../core/access/principal.ts";
import { ownGrantOf } from "../../core/services/access/held-grants.ts";
import { noteOwnersInUse } from "../../core/services/access/owners-in-use.ts";
import {
  addPrincipal,
  removeGrants,
  removePrincipal,
  type ChangeSetting,
} from "../../core/services/access/plan-entities.ts";
import { toSyncKey } from "../../core/services/access/sync-records.ts";
import { firstSegment } from "../../core/services/authorization/shares.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import { entityId } from "../../core/services/entity-names.ts";
import { stolenNameId } from "../../core/services/exposure/exposed-values.ts";
import { revealedUntil } from "../../core/services/exposure/key-replacement.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Grant, ServiceToken } from "../../generated/record-types.ts";
import { addGrant } from "./folders.ts";
import { listTokenUsers, toHolder, toUserName, type TokenUser } from "./service-token-records.ts";

/** Keep this limit in step with docs/reference/limits.md. */
const maxPerApplication = 200;

export function addTokenUser(
  call: OperationCall,
  records: PlannedRecords,
  setting: ChangeSetting,
  { level, ...terms }: Omit<ServiceToken, "grantId"> & { readonly level: string },
): { readonly user: TokenUser; readonly grant: Grant } {
  const { folder, name } = terms;
  const grant: Grant = {
    id: hex(setting.entropy.bytes(10)),
    level,
    prefix: folder,
    grantedBy: displayName(call.caller.principal),
    createdAt: setting.now,
    isRequested: false,
    madeUnder: ownGrantOf(call, folder)?.id,
  };
  const serviceToken = { ...terms, grantId: grant.id };
  const user = {
    ...addPrincipal(records, { kind: "user", name: toUserName(folder, name), tags: [] }, setting),
    description: `The ${nameServiceToken(serviceToken)}`,
    serviceToken,
  };
  records.put(recordTables.principal, entityId(user), user);
  addGrant(records, recordTables.grants, toHolder(user), grant);
  noteOwnersInUse(records, setting.now);
  const isSync = terms.kind === "sync" || undefined;
  records.actions.push({ tokenCreated: { folder, name, level, isSync } });
  return { user, grant };
}

export function removeTokenUser(
  call: OperationCall,
  records: PlannedRecords,
  user: TokenUser,
): void {
  const sync = records.get(recordTables.sync, toSyncKey(user.serviceToken));
  // Deleting a sync does not revoke its stolen credential, so the checklist keeps the row.
  if (sync !== undefined && sync.createdAt <= (revealedUntil(call.deps) ?? -1)) {
    const recordId = stolenNameId(`sync:${sync.folder}${sync.name}`, sync.id);
    records.put(recordTables.exposedValue, recordId, { writtenAt: sync.createdAt });
  }
  removeGrants(records, recordTables.grants, toHolder(user).id, () => true);
  removePrincipal(records, user);
}

/** Throws `access_limit`. Concurrent requests may exceed the limit by their number. */
export async function requireRoom({ deps }: OperationCall, folder: string): Promise<void> {
  const application = firstSegment(folder);
  let count = 0;
  for await (const { serviceToken } of listTokenUsers(deps)) {
    if (serviceToken.folder.startsWith(application)) count += 1;
  }
  if (count < maxPerApplication) return;
  throw refuseCall("access_limit", { what: "service_tokens", limit: maxPerApplication });
}

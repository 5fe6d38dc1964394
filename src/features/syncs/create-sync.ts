// The handler of CreateSync. The sync, its user and its grant are stored in one batch of records.
import { arnSuffix } from "../../base/arn.ts";
import { hex } from "../../base/bytes.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { toReceiver } from "../../core/services/access/credential-receivers.ts";
import { listSyncs, toSyncKey } from "../../core/services/access/sync-records.ts";
import { entityId } from "../../core/services/entity-names.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { requireDecidesHere } from "../../core/services/regions/identity-home.ts";
import { enforce } from "../../core/services/requirements.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Sync } from "../../generated/record-types.ts";
import { findDefinition, toReadEnvironment } from "../environments/api.ts";
import { addTokenUser, findTokenUser, parsePrefix, requireRoom } from "../grants/api.ts";
import { findEntry, toNotAllowed } from "./allowed.ts";
import { explainReplica, findLastRecovery } from "./blocks.ts";
import { describeSync, maySeeWhole } from "./describe.ts";
import { parseDestination, parseUrl } from "./destinations/table.ts";
import { sealCredential } from "./opener.ts";
import { parseCredential, Planner, rejected, requireAcceptable } from "./plan.ts";
import type { SyncScheduler } from "./scheduler.ts";

/** Keep this limit in step with docs/reference/limits.md. */
const maxSyncs = 1_000;

export function toResumed({
  deps,
}: OperationCall): Pick<Sync, "resumedIn" | "resumedAt" | "resumedAfter"> {
  const resumedAfter = findLastRecovery(deps.access.known.records);
  return { resumedIn: deps.identity.region, resumedAt: deps.clock.now(), resumedAfter };
}

export function createSync(scheduler: SyncScheduler): Handler<"CreateSync"> {
  return async (call, request) => {
    const { sync: draft, planner } = await draftSync(call, scheduler, request);
    const planned = await planner.plan(draft, request);
    if (request.dryRun === true) return { plan: planned.plan };
    requireAcceptable(planned, request.planId);
    scheduler.noteCreation(draft);
    const { folder, name } = draft;
    const sync = await changeShared(call, (records, setting) => {
      requireFreeName(records, draft);
      if (findEntry(records, draft) === undefined) throw toNotAllowed(draft);
      const terms = { folder, name, kind: "sync", level: "read", lifetimeSeconds: 0 };
      const { user } = addTokenUser(call, records, setting, terms);
      const stored = { ...draft, principal: entityId(user), consent: planned.consent };
      records.put(recordTables.sync, toSyncKey(stored), stored);
      return stored;
    });
    return { sync: describeSync(call, sync, undefined), plan: planned.plan };
  };
}

/** Checks all that needs no request, and then asks the destination for its IDs. */
async function draftSync(
  call: OperationCall,
  { opener }: SyncScheduler,
  request: RequestOf<"CreateSync">,
) {
  const { access, identity, entropy, clock } = call.deps;
  const { name, destination } = request;
  const { only = [], except = [] } = request.selection ?? {};
  const folder = parsePrefix(request.prefix);
  const { kind, parts } = parseDestination(destination);
  const credential = parseCredential(destination, request.credential);
  requireDecidesHere(access.known.records, identity.region);
  requireFreeName(access.known.records, { folder, name });
  const definition = requireDefinition(call, folder);
  await requireRoom(call, folder);

  const planner = new Planner(call, opener, credential);
  const address = {
    id: hex(entropy.bytes(8)),
    folder,
    name,
    destination,
    url: parseUrl(request.url),
  };
  const named = kind.findAccount(parts)?.toLowerCase();
  const { account, ids } = await planner.identify({ ...address, account: named, ids: [] });
  const person = toReceiver(call, folder);
  const now = clock.now();
  const sync: Sync = {
    ...address,
    account,
    ids,
    only,
    except,
    definition,
    principal: "",
    creator: person,
    createdAt: now,
    credentialGiver: person,
    credentialGivenAt: now,
    ...toResumed(call),
    sealedCredential: sealCredential(call.keyring, address.id, credential),
  };
  await requireFreeDestination(call, sync);
  return { sync, planner };
}

/** Returns the suffix of the definition's ARN, which a later environment of that name lacks. */
function requireDefinition(call: OperationCall, folder: string): string {
  enforce(call, toReadEnvironment(call, folder));
  const definition = findDefinition(call, folder);
  if (definition === undefined) {
    const listing = quotedCommand("env list");
    throw rejected(
      `A sync needs a defined environment, and ${folder || "*"} is none. ${listing} shows them, and ${quotedCommand("env create", "FOLDER")} defines one.`,
    );
  }
  if (isReplica(definition)) throw rejected(explainReplica(folder, homeRegionOf(definition)));
  return arnSuffix(definition.arn);
}

function requireFreeName(records: RecordReader, sync: Pick<Sync, "folder" | "name">): void {
  const { folder: prefix, name } = sync;
  const { destination } = records.get(recordTables.sync, toSyncKey(sync)) ?? {};
  if (destination !== undefined) throw refuseCall("sync_exists", { name, prefix, destination });
  if (findTokenUser(records, prefix, name) === undefined) return;
  throw rejected(`${prefix} has a service token named ${name}. Choose another name for the sync.`);
}

/** If two creations race, the destination's ledger lets only one of the syncs write. */
async function requireFreeDestination(call: OperationCall, sync: Sync): Promise<void> {
  const toKey = ({ destination, url, ids }: Sync): string => {
    const { kindName, kind, parts } = parseDestination(destination);
    return [kindName, url, ...ids, kind.findPlace(parts)].join(" ");
  };
  const all = await listSyncs(call.deps.group.view);
  if (all.length >= maxSyncs) throw refuseCall("access_limit", { what: "syncs", limit: maxSyncs });
  const other = all.find((each) => toKey(each) === toKey(sync));
  if (other === undefined) return;
  const which = maySeeWhole(call, other)
    ? `The sync ${other.name} of ${other.folder}`
    : "Another sync";
  throw rejected(
    `${which} has that destination, and a destination has only one sync. To replace it, delete that sync, which leaves its copies, and create this one with --adopt.`,
  );
}

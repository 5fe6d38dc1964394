// The operations on existing syncs. Pausing disables a sync's user and deleting removes it, so both
// are revocations, which survive a failover and a restore.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { OperationOf, RequestOf } from "../../contract/operations.ts";
import { changeShared } from "../../core/services/access/change-access.ts";
import { hasLeft, toReceiver } from "../../core/services/access/credential-receivers.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { ownsAnyFolder } from "../../core/services/access/held-grants.ts";
import { toSyncKey } from "../../core/services/access/sync-records.ts";
import { readPage } from "../../core/services/all-records.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type {
  AuthorizedCall,
  HandlersFor,
  OperationCall,
} from "../../core/services/operation-call.ts";
import { requireDecidesHere } from "../../core/services/regions/identity-home.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Sync } from "../../generated/record-types.ts";
import { listSources, maySeeDefinition } from "../environments/api.ts";
import { findTokenUser, parsePrefix, removeTokenUser } from "../grants/api.ts";
import {
  allowSyncDestination,
  describeEntry,
  disallowSyncDestination,
  listEntries,
} from "./allowed.ts";
import { findLastingProblem, isPausedByRecovery } from "./blocks.ts";
import { createSync, toResumed } from "./create-sync.ts";
import { describeSync, maySeeWhole } from "./describe.ts";
import { parseDestination } from "./destinations/table.ts";
import { openCredential, sealCredential } from "./opener.ts";
import { parseCredential, Planner, rejected, requireAcceptable } from "./plan.ts";
import type { SyncScheduler } from "./scheduler.ts";
import { noStatus, syncTables } from "./tables.ts";

interface Named {
  readonly prefix: string;
  readonly name: string;
}

export function syncHandlers(scheduler: SyncScheduler): HandlersFor<OperationOf<"Syncs">> {
  const describe = async (call: OperationCall, sync: Sync) =>
    describeSync(call, sync, (await scheduler.load()).get(sync.id));
  return {
    AllowSyncDestination: allowSyncDestination,
    DisallowSyncDestination: disallowSyncDestination,
    CreateSync: createSync(scheduler),
    ListSyncs: (call, request) => listPage(call, scheduler, request),
    async UpdateSync(call, request) {
      const { sync, plan } = await update(call, scheduler, request);
      return { sync: await describe(call, sync), plan };
    },
    async ResumeSync(call, request) {
      const { sync, plan } = await resume(call, scheduler, request);
      return { sync: await describe(call, sync), plan };
    },
    async RunSync(call, request) {
      const sync = needOwnSync(call, request);
      await scheduler.request(sync);
      return { sync: await describe(call, sync) };
    },
    async PauseSync(call, request) {
      const { state } = await describe(call, needOwnSync(call, request));
      await changeShared(call, (records) => {
        const sync = needSync(records, request);
        setUserState(records, sync, { disabled: true });
        if (state !== "pending") return;
        // A change from before the pause may be undelivered, so `doctor` must not say "ok".
        const status = records.get(syncTables.syncStatus, sync.id) ?? noStatus;
        const { failingSince = call.deps.clock.now() } = status;
        records.put(syncTables.syncStatus, sync.id, { ...status, failingSince });
      });
      return {};
    },
    async DeleteSync(call, request) {
      const sync = await describe(call, needOwnSync(call, request));
      await changeShared(call, (records) => {
        const { folder, name, id } = needSync(records, request);
        const user = findTokenUser(records, folder, name);
        if (user !== undefined) removeTokenUser(call, records, user);
        records.remove(recordTables.sync, toSyncKey({ folder, name }));
        records.remove(syncTables.syncStatus, id);
      });
      return { sync, ledger: parseDestination(String(sync.destination)).kind.ledgerPlace };
    },
  };
}

function needSync(records: RecordReader, { prefix, name }: Named): Sync {
  const folder = parsePrefix(prefix);
  const sync = records.get(recordTables.sync, toSyncKey({ folder, name }));
  if (sync === undefined) throw refuseCall("sync_not_found", { name, prefix: folder });
  return sync;
}

/** Throws `identities_elsewhere` in a region that does not run the sync. */
function needOwnSync({ deps: { access, identity } }: OperationCall, request: Named): Sync {
  requireDecidesHere(access.known.records, identity.region);
  return needSync(access.known.records, request);
}

function setUserState(records: PlannedRecords, sync: Sync, state: { disabled: boolean }): void {
  const user = findTokenUser(records, sync.folder, sync.name);
  if (user !== undefined) {
    records.put(recordTables.principal, sync.principal, { ...user, ...state });
  }
}

function requireWorkable({ deps: { group, identity } }: OperationCall, sync: Sync): void {
  const problem = findLastingProblem({ view: group.view, region: identity.region }, sync);
  if (problem !== undefined) throw rejected(problem);
}

/** Stores the fields, unless the sync was replaced while its destination was being asked. */
function store(
  call: AuthorizedCall,
  { id, folder: prefix, name }: Sync,
  fields: Partial<Sync>,
  more?: (records: PlannedRecords, sync: Sync) => void,
): Promise<Sync> {
  return changeShared(call, (records) => {
    const sync = { ...needSync(records, { prefix, name }), ...fields };
    if (sync.id !== id) throw refuseCall("sync_not_found", { name, prefix });
    records.put(recordTables.sync, toSyncKey(sync), sync);
    more?.(records, sync);
    return sync;
  });
}

async function update(
  call: AuthorizedCall,
  { opener }: SyncScheduler,
  request: RequestOf<"UpdateSync">,
) {
  const before = needOwnSync(call, request);
  const { selection, adopt } = request;
  const given = request.credential && parseCredential(before.destination, request.credential);
  const hasPlan = selection !== undefined || adopt === true;
  if (!given && !hasPlan) {
    throw refuseCall("sync_invalid", {
      problem: "Give a new credential, or a selection of variables.",
    });
  }
  const fields: Partial<Sync> = {
    ...(selection && { only: selection.only ?? [], except: selection.except ?? [] }),
    ...(given && {
      sealedCredential: sealCredential(call.keyring, before.id, given),
      credentialGiver: toReceiver(call, before.folder),
      credentialGivenAt: call.deps.clock.now(),
    }),
  };
  const draft = { ...before, ...fields };
  // A credential can always be replaced, whatever else keeps the sync from working.
  if (hasPlan) requireWorkable(call, draft);
  const planner = new Planner(call, opener, openCredential(call.keyring, draft));
  if (given) await planner.verify(draft);
  const planned = hasPlan ? await planner.plan(draft, request, before) : undefined;
  if (request.dryRun === true) return { sync: before, plan: planned?.plan };
  if (planned) requireAcceptable(planned, request.planId);
  const place = { view: call.deps.group.view, region: call.deps.identity.region };
  const sync = await store(call, before, {
    ...fields,
    ...(planned && { consent: planned.consent }),
    ...(planned && !isPausedByRecovery(place, before) && toResumed(call)),
  });
  return { sync, plan: planned?.plan };
}

async function resume(
  call: AuthorizedCall,
  { opener }: SyncScheduler,
  request: RequestOf<"ResumeSync">,
) {
  const before = needOwnSync(call, request);
  requireWorkable(call, before);
  const planner = new Planner(call, opener, openCredential(call.keyring, before));
  const planned = await planner.plan(before, { ...request, repairs: true }, before);
  if (request.dryRun === true) return { sync: before, plan: planned.plan };
  requireAcceptable(planned, request.planId);
  // The owner who resumes a leaver's sync becomes responsible for its destination.
  const isTakeover = before.creator !== undefined && (await hasLeft(call.deps, before.creator));
  const creator = isTakeover ? toReceiver(call, before.folder) : before.creator;
  const fields = { ...toResumed(call), creator, consent: planned.consent };
  const sync = await store(call, before, fields, (records, stored) => {
    setUserState(records, stored, { disabled: false });
  });
  return { sync, plan: planned.plan };
}

async function listPage(
  call: AuthorizedCall,
  scheduler: SyncScheduler,
  request: RequestOf<"ListSyncs">,
) {
  const { group, access } = call.deps;
  const { name, secret, nextToken } = request;
  const prefix = parsePrefix(request.prefix ?? "*");
  const isReached = ({ folder }: Sync): boolean =>
    secret === undefined ||
    listSources(group.view, folder).some((each) =>
      each.endsWith("/") ? secret.startsWith(each) : secret === each,
    );
  const page = await readPage(call, "ListSyncs", recordTables.sync, {
    nextToken,
    filter: { prefix, name, secret },
    matches: (sync) =>
      sync.folder.startsWith(prefix) &&
      (name ?? sync.name) === sync.name &&
      (maySeeWhole(call, sync) || maySeeDefinition(call, sync.folder)) &&
      isReached(sync),
  });
  const runners = await scheduler.load();
  const seesAllowed = ownsAnyFolder(call) || mayOnFolder(call, "ListSyncs", "");
  return {
    syncs: page.records.map((sync) => describeSync(call, sync, runners.get(sync.id))),
    nextToken: page.nextToken,
    allowed: seesAllowed ? listEntries(access.known.records).map(describeEntry) : [],
  };
}

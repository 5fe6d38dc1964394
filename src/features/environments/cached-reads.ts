// Serves a read of an environment from the node's cache, or else computes and caches the response.
// The call has already passed the read barrier and the operation's own requirements.
//
// A cache hit returns the same response as an uncached read would, and reports the same versions to
// the audit log. Two rules keep the response correct:
//
// 1. An entry is valid only while its folders and used secrets are unchanged (read-cache.ts). A
//    change of a KMS key, a principal or another record of the region invalidates all entries.
// 2. A response is reused only for a caller whom the policies treat alike (cache-keys.ts).
//
// The snapshot of the environment's records is cached separately, because every caller can use it.
// For example, the first read of `shop/prod/` by role/api caches a snapshot and a response. Further
// sessions of role/api get that response. A read by user/ann reuses only the snapshot, and
// authorizes each secret for her. A write to `shop/prod/PORT` invalidates all of these entries.
import type { Clock } from "../../base/clock.ts";
import { policyAction } from "../../contract/operations.ts";
import type { Metric } from "../../core/observability/node-metrics.ts";
import {
  accessRequestIn,
  type Authorize,
} from "../../core/services/authorization/authorization.ts";
import type { RequestSubject } from "../../core/services/authorization/caller.ts";
import { requireKeyring } from "../../core/services/deps.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import { Admission } from "./admission.ts";
import { buildCacheKeys, buildSnapshotKey, type CacheableRequest } from "./cache-keys.ts";
import { ReadCache, type Validity } from "./read-cache.ts";
import { withSnapshot } from "./resolution.ts";
import { takeSnapshot, type Snapshot, type Target } from "./snapshot.ts";

/** A node's cache, and its queue of uncached reads. */
export class NodeReads {
  readonly cache = new ReadCache();
  readonly admission: Admission;

  constructor(clock: Clock) {
    this.admission = new Admission(clock);
  }
}

interface Read<Result> extends CacheableRequest {
  /** Computes the response. It must authorize through the call that it is given. */
  readonly run: (call: OperationCall, snapshot: Snapshot) => Promise<Result>;
  /** Must return false if the result depends on more than the snapshot and access decisions. */
  readonly isReusable?: (result: Result) => boolean;
}

export async function readThroughCache<Result extends object>(
  { cache, admission }: NodeReads,
  call: OperationCall,
  read: Read<Result>,
): Promise<Result> {
  const { deps, caller } = call;
  // A simulated call has its own `authorize`, which must see every decision and may decide
  // differently. Such a call therefore neither uses nor fills the cache.
  if (deps.isSimulated) return withSnapshot(call, read.target, (each) => read.run(call, each));
  const cached = lookUp(cache, call, read);
  if (cached !== undefined) return cached;
  // This call must not join an equal read that is in progress, because that read may have begun
  // before a write that this caller must see. It looks in the cache again when its turn comes.
  const readInTurn = async (): Promise<Result> =>
    lookUp(cache, call, read) ?? readAndStore(cache, call, read);
  // The queue limits the memory of waiting requests. Four bytes a character is an estimate.
  const requestBytes = 4 * (read.variant.length + String(read.target).length);
  return admission.run(caller, requestBytes, readInTurn);
}

function lookUp<Result>(
  cache: ReadCache,
  call: OperationCall,
  read: Read<Result>,
): Result | undefined {
  const keys = buildCacheKeys(call, read);
  if (keys === undefined) return undefined;
  const conditionKeys = cache.get(call, keys.forConditions)?.conditionKeys;
  if (conditionKeys === undefined) return undefined;
  const entry = cache.get(call, keys.forResponse(conditionKeys));
  if (entry?.encrypted === undefined) return undefined;
  cache.hits += 1;
  addReads(call, entry.reads);
  reportAccessRequest(call, entry.requestedBy);
  return cache.decrypt(call, entry.encrypted) as Result;
}

async function readAndStore<Result extends object>(
  cache: ReadCache,
  call: OperationCall,
  read: Read<Result>,
): Promise<Result> {
  cache.misses += 1;
  const keysAtStart = buildCacheKeys(call, read);
  const { tracked, consulted, subject, allowed } = trackCall(call);
  // The read may be retried with a new snapshot. Its response stays valid while the last of those
  // snapshots is valid.
  let validity: Validity = { mark: -1, sources: [] };
  const take = async (): Promise<Snapshot> => {
    const taken = await findOrTakeSnapshot(cache, call, read.target);
    validity = taken;
    return taken.snapshot;
  };
  const result = await withSnapshot(call, read.target, (each) => read.run(tracked, each), take);
  const { reads } = subject;
  addReads(call, reads);
  const requestedBy = reads?.length ? allowed.requestedBy : undefined;
  reportAccessRequest(call, requestedBy);

  // If a grant expired during the read, or a policy consulted the time and the time has moved on,
  // the cache key has changed. The response may be wrong for either key, so it is not stored.
  const conditionKeys = [...consulted].sort();
  const key = buildCacheKeys(call, read)?.forResponse(conditionKeys);
  const isKeyUnchanged =
    keysAtStart !== undefined && key === keysAtStart.forResponse(conditionKeys);
  if (isKeyUnchanged && read.isReusable?.(result) !== false) {
    cache.set(call, keysAtStart.forConditions, validity, { conditionKeys });
    cache.set(call, key, validity, { reads, requestedBy, encrypted: cache.encrypt(call, result) });
  }
  return result;
}

/**
 * Returns a copy of the call as `tracked`. A read through that copy leaves the condition keys that
 * its policies looked at in `consulted`, and the versions that it read in `subject`. If an
 * access request allowed it to read a secret, `allowed` names that statement.
 */
function trackCall(call: OperationCall) {
  const { deps, caller } = call;
  const consulted = new Set<string>();
  const subject: RequestSubject = {};
  const allowed: { requestedBy?: string } = {};
  // The checks of sources are silent, so they have no `onAllowed` that reports to the audit log.
  const onAllowed = (_action: string, by: string): void => {
    if (accessRequestIn(by) !== undefined) allowed.requestedBy = by;
  };
  const authorize: Authorize = (requester, action, resource) => {
    const isSilentRead = action === readAction && requester.onAllowed === undefined;
    const observed = isSilentRead ? { ...requester, onAllowed } : requester;
    return deps.authorize(observed, action, resource, consulted);
  };
  const tracked = callWith(call, { deps: { ...deps, authorize }, caller: { ...caller, subject } });
  return { tracked, consulted, subject, allowed };
}

const readAction = policyAction("GetSecretValue");

/** Makes the audit record name the access request to which the statement belongs. */
function reportAccessRequest({ caller }: OperationCall, statement: string | undefined): void {
  if (statement !== undefined) caller.onAllowed?.(readAction, statement);
}

async function findOrTakeSnapshot(
  cache: ReadCache,
  call: OperationCall,
  target: Target,
): Promise<Validity & { snapshot: Snapshot }> {
  const key = buildSnapshotKey(call, target);
  const known = cache.get(call, key);
  if (known?.snapshot) return { ...known, snapshot: known.snapshot };
  // Take the mark first, so that a write during the listing invalidates the new entry.
  const mark = call.deps.group.view.changes.mark();
  const snapshot = await takeSnapshot(detachFromConnection(call), target);
  const sources = [...snapshot.folders.map(({ prefix }) => prefix), ...snapshot.used.keys()];
  cache.set(call, key, { mark, sources }, { snapshot });
  return { mark, sources, snapshot };
}

/**
 * Copies the call without the caller's callbacks. A cached snapshot refers to the call that took
 * it, and those callbacks would keep the caller's connection in memory.
 */
function detachFromConnection({
  deps,
  caller: { principal, requestId, deadlineMs },
}: OperationCall): OperationCall {
  return {
    deps,
    caller: { principal, requestId, deadlineMs },
    get keyring() {
      return requireKeyring(deps.keys);
    },
  };
}

/**
 * Reports the versions that a response was built from to the audit log. The array is not copied
 * unless that is necessary, because the log does less work when it gets the same array again.
 */
function addReads({ caller: { subject } }: OperationCall, reads: RequestSubject["reads"]): void {
  if (subject && reads) subject.reads = subject.reads ? [...subject.reads, ...reads] : reads;
}

export function readMetrics({ cache, admission }: NodeReads): readonly Metric[] {
  return [
    {
      name: "holdfast_environment_reads_total",
      help: "Reads of environments, by whether the cache had the response.",
      kind: "counter",
      labels: ["cache"],
      read: () => [
        [{ cache: "hit" }, cache.hits],
        [{ cache: "miss" }, cache.misses],
      ],
    },
    {
      name: "holdfast_environment_cache_bytes",
      help: "The estimated size of the cache of environments.",
      kind: "gauge",
      read: () => [[{}, cache.bytes]],
    },
    {
      name: "holdfast_environment_reads_waiting",
      help: "Uncached reads of environments that wait for their turn.",
      kind: "gauge",
      read: () => [[{}, admission.waiting]],
    },
  ];
}

// The one way in which a caller's read of an environment is served: from the cache, or in its turn.
// The call's barrier and the operation's own requirements have passed by then.
import { quotaKeyOf } from "../../core/access/principal.ts";
import type { Metric } from "../../core/observability/node-metrics.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import type { RequestSubject } from "../../core/services/authorization/caller.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import { callerKeysOf } from "../../core/services/authorization/evaluation.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import { Admission } from "./admission.ts";
import { ReadCache, type Validity } from "./read-cache.ts";
import { withSnapshot } from "./resolution.ts";
import { takeSnapshot, type Snapshot, type Target } from "./snapshot.ts";

interface Reads {
  readonly cache: ReadCache;
  readonly admission: Admission;
}

/** A process may run several nodes, and each has its own `access`. */
const byNode = new WeakMap<object, Reads>();

export function readsOf({ access, clock }: ServiceDeps): Reads {
  let reads = byNode.get(access);
  if (reads === undefined) {
    reads = { cache: new ReadCache(), admission: new Admission(clock) };
    byNode.set(access, reads);
  }
  return reads;
}

interface Read<Result> {
  readonly target: Target;
  /** Everything else in the request that the result depends on. */
  readonly variant: string;
  readonly run: (call: OperationCall, snapshot: Snapshot) => Promise<Result>;
  /** False if the result depends on more than the snapshot and the decisions of policies. */
  readonly isReusable?: (result: Result) => boolean;
}

export async function cachedRead<Result extends object>(
  call: OperationCall,
  read: Read<Result>,
): Promise<Result> {
  const { deps, caller } = call;
  if (deps.isSimulated) return withSnapshot(call, read.target, (each) => read.run(call, each));
  // A read in progress may be older than this call's barrier, so only finished ones are shared.
  return (
    lookUp(call, read) ??
    readsOf(deps).admission.run(
      caller,
      4 * (read.variant.length + String(read.target).length),
      async () => lookUp(call, read) ?? fill(call, read),
    )
  );
}

function lookUp<Result>(call: OperationCall, read: Read<Result>): Result | undefined {
  const { cache } = readsOf(call.deps);
  const keys = keysOf(call, read);
  const { conditionKeys } = (keys && cache.get(call, keys.policies)) ?? {};
  const { encrypted, reads } =
    (keys && conditionKeys && cache.get(call, keys.result(conditionKeys))) ?? {};
  if (encrypted === undefined) return undefined;
  cache.hits += 1;
  addReads(call, reads);
  return cache.decrypt(call, encrypted) as Result;
}

async function fill<Result extends object>(
  call: OperationCall,
  read: Read<Result>,
): Promise<Result> {
  const { deps, caller } = call;
  const { cache } = readsOf(deps);
  cache.misses += 1;
  const [first, consulted, subject] = [keysOf(call, read), new Set<string>(), {} as RequestSubject];
  const authorize: Authorize = (requester, action, resource) =>
    deps.authorize(requester, action, resource, consulted);
  const tracked = callWith(call, { deps: { ...deps, authorize }, caller: { ...caller, subject } });
  let validity: Validity = { mark: -1, sources: [] };
  const result = await withSnapshot(
    call,
    read.target,
    (snapshot) => read.run(tracked, snapshot),
    async () => {
      const taken = await cachedSnapshot(call, read.target);
      validity = taken;
      return taken.snapshot;
    },
  );
  const [{ reads }, conditionKeys] = [subject, [...consulted].sort()];
  addReads(call, reads);
  // A grant may have expired during the read, or a condition on the time may have changed.
  const key = keysOf(call, read)?.result(conditionKeys);
  if (first && key === first.result(conditionKeys) && read.isReusable?.(result) !== false) {
    cache.set(call, first.policies, validity, { conditionKeys });
    cache.set(call, key, validity, { reads, encrypted: cache.encrypt(call, result) });
  }
  return result;
}

async function cachedSnapshot(
  call: OperationCall,
  target: Target,
): Promise<Validity & { snapshot: Snapshot }> {
  const [{ cache }, key] = [readsOf(call.deps), targetKey(call, target)];
  const known = cache.get(call, key);
  if (known?.snapshot) return { ...known, snapshot: known.snapshot };
  const mark = call.deps.group.view.changes.mark();
  const snapshot = await takeSnapshot(detached(call), target);
  const sources = [...snapshot.folders.map(({ prefix }) => prefix), ...snapshot.used.keys()];
  cache.set(call, key, { mark, sources }, { snapshot });
  return { mark, sources, snapshot };
}

/** A snapshot retains its call, and a caller's callbacks would retain its connection. */
function detached({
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

function targetKey({ caller }: OperationCall, target: Target): string {
  return JSON.stringify([target, caller.principal.signedFor]);
}

/**
 * Grants expire without a log entry, so each read finds the caller's policies again. The day is in
 * the key because only an uncached read notes the last access of its secrets.
 */
function keysOf(call: OperationCall, { target, variant }: Pick<Read<never>, "target" | "variant">) {
  const [{ known, region, clock }, { caller }] = [call.deps.access, call];
  const [{ principal }, now] = [caller, clock.now()];
  const effective = effectivePolicies(principal, known, now);
  if (typeof effective === "string") return undefined;
  const { identity, boundary, session = [] } = effective;
  const ids = [identity, boundary ? [boundary] : [], session].map((layer) =>
    layer.map(({ policy }) => idOf(policy)),
  );
  const policies = [
    targetKey(call, target),
    variant,
    principal.kind,
    quotaKeyOf(principal),
    Math.floor(now / dayMs),
    ...ids,
  ].join("\n");
  const valuesOf = callerKeysOf(caller, { known, effective, region, now });
  const result = (conditionKeys: readonly string[]): string =>
    `${policies}\n${JSON.stringify(conditionKeys.map((key) => [key, valuesOf(key)]))}`;
  return { policies, result };
}

const policyIds = new WeakMap<object, number>();
let lastPolicyId = 0;

function idOf(policy: object): number | undefined {
  if (!policyIds.has(policy)) policyIds.set(policy, (lastPolicyId += 1));
  return policyIds.get(policy);
}

/** The audit log recognizes a repeat cheaply if it gets the same array. */
function addReads({ caller: { subject } }: OperationCall, reads: RequestSubject["reads"]): void {
  if (subject && reads) subject.reads = subject.reads ? [...subject.reads, ...reads] : reads;
}

export function readMetrics(deps: ServiceDeps): readonly Metric[] {
  const { cache, admission } = readsOf(deps);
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

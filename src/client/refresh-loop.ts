// Keeps something that is derived from secrets current: a process's environment, or a file.
import { setTimeout as sleep } from "node:timers/promises";
import { systemEntropy } from "../base/entropy.ts";
import { followChanges, type SecretChange } from "./cache-watch.ts";
import { sourcesWith } from "./environment-sources.ts";
import type { Resolver } from "./resolver.ts";
import type { SecretSource } from "./secret-cache.ts";

export interface RefreshLoop {
  readonly source: Required<SecretSource>;
  readonly isRelevant: (change: SecretChange) => boolean;
  /** Never runs concurrently. It handles the failures that it expects. */
  readonly refresh: () => Promise<void>;
  /**
   * The longest time between refreshes. The watch reports nothing to a caller without ListSecrets
   * and DescribeSecret, nothing about permissions, and nothing while its region is down.
   */
  readonly intervalMs: () => number;
}

/** Changes that arrive together, as those of a rotation do, cause one refresh. */
const settleMs = 25;
const maxPasses = 10;

/** Resolves when `signal` aborts. */
export async function refreshOnChange(loop: RefreshLoop, signal: AbortSignal): Promise<void> {
  const { source, isRelevant, refresh, intervalMs } = loop;
  let due = new AbortController();
  /** A refresh may come to depend on any secret, so changes during one are checked after it. */
  let deferred: SecretChange[] | undefined;
  const wake = (): void => {
    due.abort();
  };
  const onChange = (change: SecretChange): void => {
    if (deferred !== undefined && deferred.length < 1_000) deferred.push(change);
    else if (deferred !== undefined || isRelevant(change)) wake();
  };
  signal.addEventListener("abort", wake);
  const watch = source.watch.bind(source);
  const watching = { watch, namePrefixes: undefined, entropy: systemEntropy, wait };
  void followChanges({ ...watching, onChange, onGap: wake, onState: () => undefined }, signal);
  for (;;) {
    await wait(intervalMs(), signal.aborted ? signal : due.signal);
    await wait(settleMs, signal);
    if (signal.aborted) return;
    due = new AbortController();
    deferred = [];
    await refresh();
    if (deferred.some(isRelevant)) wake();
    deferred = undefined;
  }
}

/**
 * Calls `read` until a result equals the previous one. Secrets are read one by one, so one pass can
 * see half of an atomic batch; two equal passes cannot. Returns undefined if `read` does, or if the
 * secrets keep changing; each such change causes another refresh.
 */
export async function untilStable<Result>(
  known: Result,
  read: () => Promise<Result | undefined>,
  isSame: (one: Result, other: Result) => boolean,
): Promise<Result | undefined> {
  for (let [pass, before] = [0, known]; pass < maxPasses; pass += 1) {
    const result = await read();
    if (result === undefined || isSame(before, result)) return result;
    before = result;
  }
  return undefined;
}

/** Whether the resolver has read the secret or an environment with it, or has tried to. */
export function dependsOn(
  { secretIds, sources }: Pick<Resolver, "secretIds" | "sources">,
  { name = "", arn = "" }: SecretChange,
): boolean {
  return (
    [name, arn, arn.slice(0, -"-AbCdEf".length)].some((id) => secretIds.has(id)) ||
    sourcesWith(name).some((each) => sources.has(each))
  );
}

async function wait(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => undefined);
}

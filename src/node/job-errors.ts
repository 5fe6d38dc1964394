// What a node does with an unexpected error of its background work. Only a failure of its store,
// or an invalid bootstrap file, stops it. It logs any other error, and the job tries again.
import { InvariantViolation } from "../base/assert.ts";
import { ConfigurationError } from "../base/configuration-error.ts";
import { RefusedError } from "../contract/errors/errors.ts";
import type { JobDeps } from "../core/services/background-job.ts";
import { CorruptionError } from "../core/storage/codecs/corruption.ts";
import { DiskError } from "../core/storage/leveldb/database.ts";
import { StorageWriteError } from "../core/storage/node-store.ts";
import type { NodeHost } from "./node-context.ts";

export const jobFailed = "A background job failed, and will be retried";

/** Some jobs retry several times a second, so a job's error is logged at most this often. */
const logEveryMs = 60_000;

export interface JobErrors extends Pick<JobDeps, "onJobError"> {
  /** Returns the names under which an error was logged in the last two minutes. */
  readonly listRecentFaults: () => string[];
}

export function handleJobErrors({
  log,
  clock,
  onFatal,
}: Pick<NodeHost, "log" | "clock" | "onFatal">): JobErrors {
  const loggedMs = new Map<string, number>();
  const listRecentFaults = (): string[] =>
    [...loggedMs].flatMap(([job, ms]) => (clock.monotonicMs() < ms + 2 * logEveryMs ? job : []));
  const onJobError: JobDeps["onJobError"] = (error, job) => {
    if (stopsNode(error, job)) {
      onFatal(error);
      return;
    }
    const nowMs = clock.monotonicMs();
    if (nowMs < (loggedMs.get(job) ?? -Infinity) + logEveryMs) return;
    loggedMs.set(job, nowMs);
    log.error(jobFailed, { reason: job, error: withoutValues(error) });
  };
  return { onJobError, listRecentFaults };
}

function stopsNode(error: unknown, job: string): boolean {
  // Nobody can use a region whose bootstrap file is invalid, so that is a start which has failed.
  if (job === "bootstrap" && error instanceof ConfigurationError) return true;
  return [CorruptionError, DiskError, StorageWriteError].some((kind) => error instanceof kind);
}

/**
 * A library's message may quote a response, a value or a credential, and so may a cause. The copy
 * has the error's name and stack frames, and its message only if we or the system wrote it.
 */
function withoutValues(error: unknown): unknown {
  if (!(error instanceof Error)) return undefined;
  const isSafe =
    "syscall" in error ||
    [InvariantViolation, ConfigurationError, RefusedError].some((kind) => error instanceof kind);
  const { name, message, stack = "" } = error;
  const firstFrame = stack.indexOf(`${message}\n    at `);
  const frames = firstFrame < 0 ? "" : stack.slice(firstFrame + message.length);
  const shown = isSafe ? message : "the message is withheld, because it may contain a value";
  return Object.assign(new Error(shown), { name, stack: `${name}: ${shown}${frames}` });
}

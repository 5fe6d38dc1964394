// Work that ends when it is called off, or has taken too long. `AbortSignal.any` with an
// `AbortSignal.timeout` does not do that: Node 20 collects the timeout as garbage before it fires.
import { later } from "../../base/clock.ts";

/** Gives `work` a signal that fires with `signal` or after `limitMs`. Throws what `work` throws. */
export async function withinLimit<Answer>(
  signal: AbortSignal,
  limitMs: number,
  work: (limited: AbortSignal) => Promise<Answer>,
): Promise<Answer> {
  const limit = new AbortController();
  const end = (): void => {
    limit.abort();
  };
  if (signal.aborted) end();
  signal.addEventListener("abort", end, { once: true });
  const stopWaiting = later(limitMs, end);
  try {
    return await work(limit.signal);
  } finally {
    stopWaiting();
    signal.removeEventListener("abort", end);
  }
}

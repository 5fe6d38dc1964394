// Exponential backoff with jitter. Pure: the caller supplies the random number.

export interface Backoff {
  /** The upper bound of the first delay, in milliseconds. It doubles with every attempt. */
  readonly firstMs: number;
  /** The upper bound of any delay, in milliseconds. */
  readonly mostMs: number;
}

/**
 * Milliseconds to wait before attempt `attempt` (the first retry is 1), with full jitter: uniform
 * between zero and the bound, so that callers that failed together do not retry together.
 *
 * `random` is a random number in `[0, 1)`.
 */
export function backoffMs(backoff: Backoff, attempt: number, random: number): number {
  // Past 2^30 times the first wait the cap decides anyway, and the power stays a safe integer.
  const doublings = Math.min(Math.max(attempt - 1, 0), 30);
  return Math.floor(random * Math.min(backoff.firstMs * 2 ** doublings, backoff.mostMs));
}

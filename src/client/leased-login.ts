// When a reader of a leased secret moves to the next login. Times are epoch milliseconds.
import { parseLeaseVersion } from "../contract/leases.ts";
import type { CallErrorCode } from "./call-errors.ts";

interface Version {
  readonly versionId?: string | undefined;
  readonly createdDate?: number | undefined;
}

/** Infinity for the version of an ordinary secret. */
export function loginExpiry({ versionId }: Version): number {
  return parseLeaseVersion(versionId)?.expiresAt ?? Infinity;
}

/** Whether the region could not create a login, which says nothing against an earlier one. */
export function isLoginUnavailable(code: CallErrorCode): boolean {
  return code === "lease_unavailable" || code === "lease_elsewhere" || code === "lease_limit";
}

/**
 * How much longer to use `held` although the region has returned `current`, so that readers do not
 * all reconnect or restart at once. Zero unless a new period is the only difference: after a
 * revocation, `held` may be dead. `turn` is the reader's random number in [0, 1).
 */
export function moveDelayMs(held: Version, current: Version, now: number, turn: number): number {
  const [from, to] = [parseLeaseVersion(held.versionId), parseLeaseVersion(current.versionId)];
  if (from === undefined || from.hash !== to?.hash || from.counter !== to.counter) return 0;
  const { createdDate: start = 0 } = current;
  const [graceMs, periodMs] = [from.expiresAt - start, to.expiresAt - from.expiresAt];
  const delayMs = (turn * Math.min(graceMs, periodMs)) / 3;
  // A local clock that is behind at most doubles the delay, which is still within the grace.
  return Math.abs(now - start) < delayMs ? start + delayMs - now : 0;
}

/** Half of a login's remaining life: a reader without a watch then finds the next one in time. */
export function recheckMs(held: Version, now: number): number {
  return (loginExpiry(held) - now) / 2;
}

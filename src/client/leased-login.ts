// When a reader of a leased secret moves to the next login. Times are epoch milliseconds.
import { jsonIfAny } from "../base/json-object.ts";
import { parseLeaseVersion } from "../contract/leases.ts";
import type { CallErrorCode } from "./call-errors.ts";

interface Response {
  readonly name?: string | undefined;
  readonly versionId?: string | undefined;
  readonly secretString?: string | undefined;
}

export interface TimedVersion {
  readonly versionId?: string | undefined;
  readonly createdDate?: number | undefined;
  /** The `loginExpiry`. */
  readonly validUntil: number;
}

/** Infinity for an ordinary secret. A login that ends with a grant expires before its version. */
export function loginExpiry({ versionId, secretString = "" }: Response): number {
  const period = parseLeaseVersion(versionId);
  if (period === undefined) return Infinity;
  const { expiresAt = "" } = (jsonIfAny(secretString) ?? {}) as { readonly expiresAt?: string };
  return Date.parse(expiresAt) || period.expiresAt;
}

/** A message for the reader of a login that ends with its grant, and has no successor. */
export function lastLoginNotice(response: Response): string | undefined {
  const expiry = loginExpiry(response);
  if (expiry >= (parseLeaseVersion(response.versionId)?.expiresAt ?? 0)) return undefined;
  return `The login from ${response.name ?? ""} expires at ${new Date(expiry).toJSON()}, when your access ends.`;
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
export function moveDelayMs(
  held: TimedVersion,
  current: TimedVersion,
  now: number,
  turn: number,
): number {
  const [from, to] = [parseLeaseVersion(held.versionId), parseLeaseVersion(current.versionId)];
  if (from === undefined || from.hash !== to?.hash || from.counter !== to.counter) return 0;
  const { createdDate: start = 0 } = current;
  const [graceMs, periodMs] = [held.validUntil - start, current.validUntil - held.validUntil];
  const delayMs = (turn * Math.min(graceMs, periodMs)) / 3;
  // A local clock that is behind at most doubles the delay, which is still within the grace.
  return Math.abs(now - start) < delayMs ? start + delayMs - now : 0;
}

/** Half of a login's remaining life: a reader without a watch then finds the next one in time. */
export function recheckMs({ validUntil }: TimedVersion, now: number): number {
  return (validUntil - now) / 2;
}

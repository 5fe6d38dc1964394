// Errors of leased secrets.
import { error, invalidState, limitExceeded, notFound, unavailable } from "./error-row.ts";
import { quotedCommand } from "../commands/remedy.ts";

export const leaseErrors = {
  secret_leased: error(
    invalidState,
    `This secret is leased: each reader gets its own login. Read it by name, and change it with ${quotedCommand("lease update")}.`,
  ),
  secret_not_leased: error(invalidState, "This secret is not leased."),
  lease_not_found: error(notFound, "The secret has no such lease. It may have expired."),
  lease_check_failed: error<{ reason: string }>(
    invalidState,
    ({ reason }) => `The check with a throw-away login failed. ${reason}`,
  ),
  lease_unavailable: error<{ reason: string }>(
    unavailable,
    ({ reason }) => `No login can be created now: ${reason}.`,
  ),
  lease_elsewhere: error<{ region: string }>(
    unavailable,
    ({ region }) =>
      `A replica creates no logins. Read this secret in its primary region, ${region}.`,
  ),
  lease_limit: error<{ limit: number }>(
    limitExceeded,
    ({ limit }) =>
      `This secret has reached its limit of holders in this period (${limit}). Raise the limit with ${quotedCommand("lease update", "SECRET", { max: "COUNT" })}.`,
  ),
  leases_remain: error(
    invalidState,
    `The secret is scheduled for deletion, but its database users are not all dropped yet. See ${quotedCommand("lease list")}, then repeat this.`,
  ),
};

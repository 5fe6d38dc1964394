// Clients check before they read, because a denied call is audited and could raise an alarm.
import type { CheckPermissionsRequest } from "../generated/public-contract.ts";
import type { ApiClient } from "./api-client.ts";

export type PermissionCheck = NonNullable<CheckPermissionsRequest["checks"]>[number];

/** The most checks that one CheckPermissions request may have. */
export const maxChecks = 100;

/** Returns whether each check is allowed, in as many requests as that takes. */
export async function checkAll(
  client: ApiClient,
  checks: readonly PermissionCheck[],
): Promise<readonly boolean[]> {
  const allowed: boolean[] = [];
  for (let at = 0; at < checks.length; at += maxChecks) {
    const request = { checks: checks.slice(at, at + maxChecks) };
    allowed.push(...(await client.checkPermissions(request)).allowed);
  }
  return allowed;
}

/** Returns the secrets whose current value the caller may not read. */
export async function unreadableAmong(
  client: ApiClient,
  names: readonly string[],
): Promise<readonly string[]> {
  const checks = names.map((resource) => ({ action: "holdfast:GetSecretValue", resource }));
  const allowed = await checkAll(client, checks);
  return names.filter((_, at) => allowed[at] !== true);
}

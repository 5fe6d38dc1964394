// Reading a leased secret creates a database login, so tools that work on stored values skip it.
import type { DescribeSecretResponse } from "../generated/public-contract.ts";
import { leaseService } from "./leases.ts";
import type { ApiClient } from "./api-client.ts";

export const leasedReason = "a leased secret has no stored value";

export function isLeased(secret?: { readonly owningService?: string | undefined }): boolean {
  return secret?.owningService === leaseService;
}

/** Undefined if the caller may not describe it. Checks that first, because a denial is audited. */
export async function describeIfAllowed(
  client: ApiClient,
  secretId: string,
): Promise<DescribeSecretResponse | undefined> {
  const checks = [{ action: "holdfast:DescribeSecret", resource: secretId }];
  const { allowed } = await client.checkPermissions({ checks });
  return allowed[0] === true ? client.describeSecret({ secretId }) : undefined;
}

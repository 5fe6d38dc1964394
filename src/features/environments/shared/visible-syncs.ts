// Lists syncs for a plan that only mentions them, and so must also work for those who see none.
import { pagesOf } from "../../../contract/pages.ts";
import type { SyncDescription } from "../../../generated/public-contract.ts";
import { ignoreErrorCodes } from "./read-definitions.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

export const oldPasswordWarning =
  "A running program keeps the old password until it is deployed again, and a rotation does not wait for that.";

export async function listVisibleSyncs(
  client: ApiClient,
  filter: { readonly prefix: string } | { readonly secret: string },
): Promise<readonly SyncDescription[]> {
  const listAll = async () => {
    const syncs: SyncDescription[] = [];
    for await (const page of pagesOf((nextToken) => client.listSyncs({ ...filter, nextToken }))) {
      syncs.push(...page.syncs);
    }
    return syncs;
  };
  return (await ignoreErrorCodes(["access_denied"], listAll())) ?? [];
}

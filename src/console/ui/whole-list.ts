// Short listings that the server cannot filter, such as principals and keys: they are loaded whole,
// then filtered and paged here.
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import type { RequestOf, ResponseOf } from "../api.ts";
import { read, type CallOptions } from "./calls.ts";

/** The list in the response, its token for the next page, and the request's field for that. */
const listings = {
  ListPrincipals: ["principals", "nextToken", "nextToken"],
  ListGroups: ["groups", "nextToken", "nextToken"],
  ListPolicies: ["policies", "nextToken", "nextToken"],
  ListIdentityProviders: ["providers", "nextToken", "nextToken"],
  ListEnvironments: ["environments", "nextToken", "nextToken"],
  ListGrants: ["grants", "nextToken", "nextToken"],
  ListApprovalRules: ["rules", "nextToken", "nextToken"],
  ListAccessRequests: ["requests", "nextToken", "nextToken"],
  ListProposals: ["proposals", "nextToken", "nextToken"],
  ListServiceTokens: ["serviceTokens", "nextToken", "nextToken"],
  ListPeople: ["people", "nextToken", "nextToken"],
  ListLeases: ["leases", "nextToken", "nextToken"],
  ListRotations: ["rotations", "nextToken", "nextToken"],
  ListKeys: ["keys", "nextMarker", "marker"],
  ListOrphans: ["orphans", "next", "after"],
} as const;

export type Listing = keyof typeof listings;
export type ItemOf<Op extends Listing> =
  ResponseOf<Op> extends Readonly<Record<(typeof listings)[Op][0], readonly (infer Item)[]>>
    ? Item
    : never;

export interface WholeList<Item> {
  readonly items: readonly Item[];
  /** There are more than `items`. */
  readonly isTruncated?: boolean;
}

/** Of 100 items each. It is below the default rate limit of a second. */
const maxPages = 40;

export function useWholeList<Op extends Listing>(
  operation: Op,
  {
    enabled = true,
    refetchMs,
    request: filter,
  }: CallOptions & { readonly request?: RequestOf<Op> } = {},
): UseQueryResult<WholeList<ItemOf<Op>>> {
  return useQuery({
    queryKey: [operation, "whole", filter],
    enabled,
    refetchInterval: refetchMs ?? false,
    queryFn: ({ signal }) => readWholeList(operation, filter, signal),
  });
}

export async function readWholeList<Op extends Listing>(
  operation: Op,
  filter?: RequestOf<Op>,
  signal?: AbortSignal,
): Promise<WholeList<ItemOf<Op>>> {
  const [list, next, field] = listings[operation];
  const items: ItemOf<Op>[] = [];
  let token: unknown;
  for (let page = 0; page === 0 || (token !== undefined && page < maxPages); page += 1) {
    const request = { ...filter, [field]: token } as RequestOf<Op>;
    const response = (await read(operation, request, signal)) as unknown as Record<string, unknown>;
    items.push(...(response[list] as ItemOf<Op>[]));
    token = response[next];
  }
  return { items, isTruncated: token !== undefined };
}

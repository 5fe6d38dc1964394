// The syncs of a page's environments, which all of its columns share.
import { useQuery } from "@tanstack/react-query";
import type { AllowedDestination, SyncDescription } from "../../generated/public-contract.ts";
import { read } from "../ui/calls.ts";
import { useChecks, type Permission } from "../ui/can.ts";

export type Named = Readonly<Record<"prefix" | "name", string>>;
export type Sync = SyncDescription & Named & Readonly<Record<"destination" | "state", string>>;

export interface Syncs {
  readonly items: readonly Sync[];
  readonly allowed: readonly AllowedDestination[];
}

export async function listSyncs(filter: Partial<Named>, signal: AbortSignal): Promise<Syncs> {
  let page = await read("ListSyncs", filter, signal);
  const items = [...page.syncs];
  while (page.nextToken !== undefined) {
    page = await read("ListSyncs", { ...filter, nextToken: page.nextToken }, signal);
    items.push(...page.syncs);
  }
  return { items: items as Sync[], allowed: page.allowed };
}

export interface PageSyncs {
  /** The permission is also false in a region without syncs, and for plain folders. */
  readonly mayListSyncs: Permission;
  /** The syncs are undefined while they load, and if the user may not list them. */
  readonly syncs: Syncs | undefined;
}

/** Without a defined environment among `columns`, there are no syncs to ask for. */
export function useSyncs(
  folder: string,
  columns?: readonly { readonly definition?: unknown }[],
): PageSyncs {
  const isPossible = columns?.some(({ definition }) => definition) ?? true;
  const filter = folder === "" ? {} : { prefix: folder };
  const [mayList] = useChecks(isPossible ? [["ListSyncs", undefined, filter]] : []);
  const { data: syncs, isError } = useQuery({
    // The first name makes Watch refresh it, because a change to a secret starts a copy.
    queryKey: ["ListSecrets", "syncs", folder],
    queryFn: ({ signal }) => listSyncs(filter, signal),
    enabled: mayList === true,
    refetchInterval: ({ state }) =>
      state.data?.items.some((sync) => sync.state === "pending") ? 2000 : 15_000,
    gcTime: 0,
  });
  const mayListSyncs = isPossible && mayList;
  if (mayListSyncs !== true) return { mayListSyncs, syncs: undefined };
  if (syncs === undefined || !isError) return { mayListSyncs, syncs };
  // An earlier response must not go on saying "current".
  const unknown = { state: "not_checked", cause: "The server did not report its state." };
  const items = syncs.items.map((sync) => ({ ...sync, ...unknown }));
  return { mayListSyncs, syncs: { ...syncs, items } };
}

// The syncs of a page's environments, which all of its columns share.
import { useQuery } from "@tanstack/react-query";
import type { AllowedDestination, SyncDescription } from "../../generated/public-contract.ts";
import { read } from "../ui/calls.ts";
import { useChecks, useIsUpgradedFor, type Permission } from "../ui/can.ts";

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

function toFilter(folder: string): Partial<Named> {
  return folder === "" ? {} : { prefix: folder };
}

/** Returns false too if the page can have no syncs. */
export function useMayListSyncs(
  folder: string,
  columns: readonly { readonly definition?: unknown }[],
): Permission {
  const isPossible = useIsUpgradedFor("ListSyncs") && columns.some(({ definition }) => definition);
  const [mayList] = useChecks(isPossible ? [["ListSyncs", undefined, toFilter(folder)]] : []);
  return isPossible && mayList;
}

/** Returns undefined while they load, and if the user may list none. */
export function useSyncs(folder: string, mayList: Permission): Syncs | undefined {
  const { data: syncs, isError } = useQuery({
    // The first name makes Watch refresh it, because a change to a secret starts a copy.
    queryKey: ["ListSecrets", "syncs", folder],
    queryFn: ({ signal }) => listSyncs(toFilter(folder), signal),
    enabled: mayList === true,
    refetchInterval: ({ state }) =>
      state.data?.items.some((sync) => sync.state === "pending") ? 2000 : 15_000,
    gcTime: 0,
  });
  if (mayList !== true) return undefined;
  if (syncs === undefined || !isError) return syncs;
  // An earlier response must not go on saying "current".
  const unknown = { state: "not_checked", cause: "The server did not report its state." };
  return { ...syncs, items: syncs.items.map((sync) => ({ ...sync, ...unknown })) };
}

// Reading from the server: one response, or one page at a time. Responses are cached in memory, so
// an operation that returns a value or a credential is not accepted here.
import {
  keepPreviousData,
  QueryCache,
  QueryClient,
  useQuery,
  type UseQueryResult,
} from "@tanstack/react-query";
import { useState } from "react";
import { useLocation } from "react-router";
import { isRevealing } from "../../contract/operations.ts";
import {
  ApiError,
  call,
  type RequestOf,
  type ResponseOf,
  type UnguardedOperation,
} from "../api.ts";

const transient = new Set(["no_leader", "overloaded", "rate_exceeded", "timed_out"]);

export const queryClient: QueryClient = new QueryClient({
  queryCache: new QueryCache({
    // A denial shows that the page's controls are out of date too.
    onError(error) {
      if (codeOf(error) !== "access_denied") return;
      void queryClient.invalidateQueries({ queryKey: ["CheckPermissions"] });
    },
  }),
  defaultOptions: {
    queries: {
      // The server may be on this machine, whatever the browser thinks of the network.
      networkMode: "always",
      retry: (failures, error) => failures < 2 && transient.has(codeOf(error) ?? ""),
    },
  },
});

export function codeOf(error: unknown): string | undefined {
  return error instanceof ApiError ? error.code : undefined;
}

let lastInputMs = performance.now();
for (const type of ["pointerdown", "keydown", "popstate"]) {
  addEventListener(type, () => (lastInputMs = performance.now()), { capture: true });
}

/** For a query function. Calls that no input caused must not keep an idle session alive. */
export function read<Op extends UnguardedOperation>(
  operation: Op,
  request: RequestOf<Op>,
  signal?: AbortSignal,
): Promise<ResponseOf<Op>> {
  const isListing =
    operation === "ListEnvironments" ||
    // These two show only settings.
    operation === "GetEnvironmentHistory" ||
    (operation === "GetPastEnvironment" && !("view" in request)) ||
    (operation === "GetProposal" && !("withValues" in request)) ||
    (operation === "GetEnvironment" && Reflect.get(request, "view") === "secrets");
  if (isRevealing(operation) && !isListing) {
    throw new Error(`The response of ${operation} must not be cached.`);
  }
  const background = performance.now() - lastInputMs > 3000;
  return call(operation, request, { background, signal });
}

export interface CallOptions {
  readonly enabled?: boolean;
  /** Polls at this interval while the tab is visible. */
  readonly refetchMs?: number | undefined;
}

/** Refetches after every change made here, and after a change to a secret made elsewhere. */
export function useCall<Op extends UnguardedOperation>(
  operation: Op,
  request: RequestOf<Op>,
  { enabled = true, refetchMs }: CallOptions = {},
): UseQueryResult<ResponseOf<Op>> {
  return useQuery({
    queryKey: [operation, request],
    queryFn: ({ signal }) => read(operation, request, signal),
    enabled,
    refetchInterval: refetchMs ?? false,
  });
}

export interface Paged<Item> {
  readonly items: readonly Item[];
  /** From 1. */
  readonly page: number;
  readonly hasNext: boolean;
  /** There is nothing to show yet. */
  readonly isLoading: boolean;
  /** The items are those of the previous request or page, until the new ones arrive. */
  readonly isStale: boolean;
  readonly error: Error | null;
  /** Any earlier page, or the next one. */
  readonly goTo: (page: number) => void;
  readonly refetch: () => void;
}

/** The tokens of the pages visited, by history entry, so that the back button returns to a page. */
const visited = new Map<string, readonly string[]>();
const maxVisited = 100;
/** The server bounds the work of one call, so it may return empty pages before a full one. */
const maxEmptyPages = 200;

/** For an operation with `nextToken`. `itemsOf` picks the list from a response. */
export function usePaged<Op extends UnguardedOperation, Item>(
  operation: Op,
  request: RequestOf<Op>,
  itemsOf: (response: ResponseOf<Op>) => readonly Item[] | undefined,
  { enabled = true, refetchMs }: CallOptions = {},
): Paged<Item> {
  const key = JSON.stringify([useLocation().key, operation, request]);
  const [, render] = useState({});
  const tokens = visited.get(key) ?? [];
  const query = useQuery({
    queryKey: [operation, request, "page", tokens.at(-1)],
    queryFn: async ({ signal }) => {
      let nextToken = tokens.at(-1);
      for (let empty = 0; ; empty += 1) {
        const response = await read(operation, { ...request, nextToken }, signal);
        ({ nextToken } = response as { nextToken?: string });
        const isFound = (itemsOf(response)?.length ?? 0) > 0;
        if (isFound || nextToken === undefined || empty === maxEmptyPages) {
          return { response, nextToken };
        }
      }
    },
    enabled,
    refetchInterval: refetchMs ?? false,
    placeholderData: keepPreviousData,
  });
  const next = query.isPlaceholderData ? undefined : query.data?.nextToken;
  const goTo = (page: number): void => {
    if (visited.size >= maxVisited) visited.clear();
    visited.set(key, [...tokens, ...(next === undefined ? [] : [next])].slice(0, page - 1));
    render({});
  };
  return {
    items: (query.data && itemsOf(query.data.response)) ?? [],
    page: tokens.length + 1,
    hasNext: next !== undefined,
    isLoading: query.isLoading,
    isStale: query.isPlaceholderData,
    error: query.error,
    goTo,
    refetch: () => {
      if (codeOf(query.error) === "invalid_next_token") goTo(1);
      else void query.refetch();
    },
  };
}

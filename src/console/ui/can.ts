// What the signed-in user may do. It only decides what is shown: the server authorizes every call.
// The checks of one render go out as one CheckPermissions request.
import {
  useQueries,
  useQuery,
  type UseQueryOptions,
  type UseQueryResult,
} from "@tanstack/react-query";
import { operations } from "../../contract/operations.ts";
import type { Operation } from "../api.ts";
import { read } from "./calls.ts";

interface Batch {
  readonly checks: { action: string; resource: string | undefined }[];
  readonly response: Promise<{ readonly allowed?: readonly boolean[] | undefined }>;
}

const maxChecks = 100;
let open: Batch | undefined;

function openBatch(): Batch {
  const checks: Batch["checks"] = [];
  const response = new Promise((resolve) => setTimeout(resolve)).then(() => {
    if (open?.checks === checks) open = undefined;
    return read("CheckPermissions", { checks });
  });
  return { checks, response };
}

async function check(operation: Operation, resource: string | undefined): Promise<boolean> {
  if (operations[operation].on === "anyone") return true;
  if (open === undefined || open.checks.length === maxChecks) open = openBatch();
  const at = open.checks.push({ action: `holdfast:${operation}`, resource }) - 1;
  return (await open.response).allowed?.[at] === true;
}

function queryOf(operation: Operation, resource?: string): UseQueryOptions<boolean> {
  return {
    queryKey: ["CheckPermissions", operation, resource],
    queryFn: () => check(operation, resource),
    staleTime: 30_000,
  };
}

/** If the check fails, as in a sealed region, the control is shown and its call explains why. */
function outcomeOf(query: UseQueryResult<boolean>): Permission {
  return query.data ?? (query.errorUpdateCount > 0 ? true : undefined);
}

/** Undefined until it is known. */
export type Permission = boolean | undefined;

/**
 * `resource` is a secret's name, a key's ID or a principal such as `user/alice`. Without it:
 * whether the user may do this to anything at all.
 */
export function useCan(operation: Operation, resource?: string): Permission {
  return outcomeOf(useQuery(queryOf(operation, resource)));
}

/** The same for several operations. */
export function useCanEach(
  list: readonly Operation[],
  resource?: string,
): (operation: Operation) => Permission {
  const distinct = [...new Set(list)];
  const outcomes = useQueries({ queries: distinct.map((each) => queryOf(each, resource)) }).map(
    outcomeOf,
  );
  return (operation) => outcomes[distinct.indexOf(operation)];
}

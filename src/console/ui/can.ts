// What the signed-in user may do. It only decides what is shown: the server authorizes every call.
// The checks of one render go out together.
import {
  useQueries,
  useQuery,
  type UseQueryOptions,
  type UseQueryResult,
} from "@tanstack/react-query";
import { operations } from "../../contract/operations.ts";
import type { Operation } from "../api.ts";
import { queryClient } from "./calls.ts";
import { checkAll, type PermissionCheck } from "../../contract/permissions.ts";
import { client } from "./client.ts";

/** Choosing a rotation function needs the second, which has no operation. */
type Action = Operation | "lambda:InvokeFunction";

/**
 * `resource` is a secret's name, a key's ID or a principal such as `user/alice`. Without it:
 * whether the user may do this to anything at all. `request` has further fields that a policy may
 * depend on, and never a value.
 */
export type Check = readonly [
  action: Action,
  resource?: string | undefined,
  request?: object | undefined,
];

interface Batch {
  readonly checks: PermissionCheck[];
  readonly allowed: Promise<readonly boolean[]>;
}

let open: Batch | undefined;

function openBatch(): Batch {
  const checks: Batch["checks"] = [];
  const allowed = new Promise((resolve) => setTimeout(resolve)).then(() => {
    open = undefined;
    return checkAll(client, checks);
  });
  return { checks, allowed };
}

async function check([name, resource, fields]: Check): Promise<boolean> {
  const isOperation = name !== "lambda:InvokeFunction";
  if (isOperation && operations[name].on === "anyone") return true;
  open ??= openBatch();
  const action = isOperation ? `holdfast:${name}` : name;
  const at = open.checks.push({ action, resource, request: fields && JSON.stringify(fields) }) - 1;
  return (await open.allowed)[at] === true;
}

function queryOf(each: Check): UseQueryOptions<boolean> {
  const [action, resource, request] = each;
  return {
    queryKey: ["CheckPermissions", action, resource, request],
    queryFn: () => check(each),
    staleTime: 30_000,
  };
}

/** If the check fails, as in a sealed region, the control is shown and its call explains why. */
function outcomeOf(query: UseQueryResult<boolean>): Permission {
  return query.data ?? (query.errorUpdateCount > 0 ? true : undefined);
}

/** Undefined until it is known. */
export type Permission = boolean | undefined;

export function useCan(...each: Check): Permission {
  return outcomeOf(useQuery(queryOf(each)));
}

/** One outcome for each check. */
export function useChecks(checks: readonly Check[]): readonly Permission[] {
  return useQueries({ queries: checks.map(queryOf) }).map(outcomeOf);
}

export function useCanAll(checks: readonly Check[]): Permission {
  const outcomes = useChecks(checks);
  return outcomes.includes(undefined) ? undefined : outcomes.every(Boolean);
}

/** For several operations on one resource. */
export function useCanEach(
  list: readonly Operation[],
  resource?: string,
): (operation: Operation) => Permission {
  const distinct = [...new Set(list)];
  const outcomes = useChecks(distinct.map((each) => [each, resource]));
  return (operation) => outcomes[distinct.indexOf(operation)];
}

/** Outside a component. A denied call would be audited, and could raise an alarm. */
export function can(...each: Check): Promise<boolean> {
  return queryClient.query(queryOf(each)).catch(() => true);
}

export async function allowedAmong(
  operation: Operation,
  names: readonly string[],
): Promise<ReadonlySet<string>> {
  const outcomes = await Promise.all(names.map((name) => can(operation, name)));
  return new Set(names.filter((_, at) => outcomes[at]));
}

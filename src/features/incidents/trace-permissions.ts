// TracePermissions: replays recorded calls against today's policies. The audit record names only
// the statement for a call's own action, but a call may also need a key or a second action.
import type { PolicyStatement } from "../../core/access/policy-document.ts";
import type { Principal } from "../../core/access/principal.ts";
import { allowedPrefixes } from "../../core/access/statement-prefixes.ts";
import { unmintedArn } from "../../base/arn.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import {
  callNames,
  listPermitted,
  policyAction,
  type RequestOf,
} from "../../contract/operations.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import { checksToDescribe } from "../../core/services/authorization/resource.ts";
import { requirementsOf } from "../../core/services/dispatch/requirements.ts";
import { simulatedRequest } from "../../core/services/dispatch/simulated-request.ts";
import { notFound } from "../../core/services/entity-names.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { allowSources } from "../../core/services/prediction/allow-sources.ts";
import { asSession, callersNamed } from "../../core/services/prediction/callers.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, type CallerInState, type Permission } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { parseWho } from "../../core/services/prediction/who.ts";

type TracedCall = NonNullable<RequestOf<"TracePermissions">["calls"]>[number];

export const tracePermissions: Handler<"TracePermissions"> = async (call, { who, calls = [] }) => {
  const { deps, caller } = call;
  const principal = principalOf(call, who);
  const used = new Set<PolicyStatement>();
  const replay = predicting(deps, principal, "caller", ({ applying }) => {
    for (const { statement } of applying) used.add(statement);
  });
  const slices = new WorkSlices(deps.clock, caller.deadlineMs);
  const permissions = [];
  for (const each of calls) {
    if (slices.isOver()) await slices.rest();
    const needed = await permissionsOf(replay, each);
    for (const permission of needed) isMet(replay, [permission]);
    permissions.push(...visibleOf(call, needed));
    if (
      each.operation === "GetEnvironment" ||
      needed.some(({ action }) => action === listPermitted)
    ) {
      permissions.push(...toSeeOwn(replay));
    }
  }
  const sources = allowSources(deps, principal);
  const usedNames = new Set(
    sources.filter((each) => used.has(each.statement)).map(({ name }) => name),
  );
  const distinct = [...new Set(sources.map(({ name }) => name))];
  return {
    permissions,
    statements: distinct.map((name) => ({ name, isUsed: usedNames.has(name) })),
  };
};

/** A list of one's own, or of an environment, has only the secrets that one may describe. */
function toSeeOwn({ deps, caller }: CallerInState) {
  const action = policyAction("DescribeSecret");
  const effective = effectivePolicies(caller.principal, deps.access.known, deps.clock.now());
  const prefixes = typeof effective === "string" ? [] : allowedPrefixes(effective.identity, action);
  const arnOf = (prefix: string) => unmintedArn(deps.identity, prefix).replace(/-\?+$/, "*");
  return prefixes.map((prefix) => ({ action, resource: arnOf(prefix) }));
}

/** The further permissions would reveal that the first one's resource exists, and its key. */
function visibleOf(call: OperationCall, needed: readonly Permission[]) {
  const isVisible = needed.slice(0, 1).every((first) => mayDescribe(call, first));
  return needed.slice(0, isVisible ? undefined : 1).map(({ action, resource }) => {
    const { arn = "*", arnIfAbsent = arn, placed, secret = placed } = resource ?? {};
    return { action, resource: isVisible && secret === undefined ? arn : arnIfAbsent };
  });
}

function mayDescribe(call: OperationCall, { resource }: Permission): boolean {
  const [check] = resource === undefined ? [] : checksToDescribe(resource);
  const subject = resource && { ...resource, role: undefined, entity: resource.role };
  return check === undefined || isMet(call, [{ action: check.action, resource: subject }]);
}

function principalOf({ deps }: OperationCall, text: string): Principal {
  const { entity, holder } = parseWho({ deps }, text);
  const role = entity.kind === "role" ? deps.access.known.principal(holder)?.record : undefined;
  const [principal] = role ? [asSession(deps, role)] : callersNamed(deps, holder);
  if (principal === undefined) throw notFound(entity.kind, entity.name);
  return principal;
}

/** A call that today's state rejects yields what it required up to that point. */
async function permissionsOf(
  replay: CallerInState,
  { operation: name, request: json = "{}" }: TracedCall,
): Promise<readonly Permission[]> {
  const operation = callNames.find((each) => each === name);
  const permissions: Permission[] = [];
  if (operation === undefined) return permissions;
  try {
    const { request } = simulatedRequest(replay.deps, operation, { action: name, request: json });
    // A record never has the value, which needs the secret's key.
    const withValue = { secretString: "value", ...request };
    for (const each of await requirementsOf(replay, operation, withValue)) {
      if ("action" in each && each.allowedByDefault !== true) permissions.push(each);
    }
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
  }
  return permissions;
}

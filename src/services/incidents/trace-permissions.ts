// TracePermissions: replays recorded calls against today's policies. The audit record names only
// the statement for a call's own action, but a call may also need a key or a second action.
import type { PolicyStatement } from "../../access/policy-document.ts";
import type { Principal } from "../../access/principal.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { callNames, type RequestOf } from "../../contract/operations.ts";
import { isDefaultBinding } from "../access/sign-on-clients.ts";
import { checksToDescribe } from "../authorization/resource.ts";
import { simulatedRequest } from "../dispatch/simulated-request.ts";
import { notFound } from "../entity-names.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { isMet, type CallerInState, type Permission } from "../requirements.ts";
import { WorkSlices } from "../search/work-slices.ts";
import {
  asItself,
  asSession,
  asSignedOn,
  predicting,
  requirementsOf,
  statementNames,
} from "./prediction.ts";
import { parseWho } from "./who.ts";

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
  }
  const names = statementNames(deps, principal);
  const usedNames = new Set(names.filter(([each]) => used.has(each)).map(([, name]) => name));
  const distinct = [...new Set(names.map(([, name]) => name))];
  return {
    permissions,
    statements: distinct.map((name) => ({ name, isUsed: usedNames.has(name) })),
  };
};

/** The further permissions would reveal that the first one's resource exists, and its key. */
function visibleOf(call: OperationCall, needed: readonly Permission[]) {
  const isVisible = needed.slice(0, 1).every((first) => mayDescribe(call, first));
  return needed.slice(0, isVisible ? undefined : 1).map(({ action, resource }) => {
    const { arn = "*", arnIfAbsent = arn, secret } = resource ?? {};
    return { action, resource: isVisible && secret === undefined ? arn : arnIfAbsent };
  });
}

function mayDescribe(call: OperationCall, { resource }: Permission): boolean {
  const [check] = resource === undefined ? [] : checksToDescribe(resource);
  const subject = resource && { ...resource, role: undefined, entity: resource.role };
  return check === undefined || isMet(call, [{ action: check.action, resource: subject }]);
}

function principalOf({ deps }: OperationCall, text: string): Principal {
  const { known } = deps.access;
  const { entity, holder, person } = parseWho({ deps }, text);
  const provider = person && known.identityProvider(entity.name);
  const binding =
    provider && (provider.identities.find(isDefaultBinding) ?? provider.identities[0]);
  const record = known.principal(binding?.principal ?? holder)?.record;
  if (record === undefined) throw notFound(entity.kind, entity.name);
  if (provider) return asSignedOn(deps, record, provider, holder.slice(entity.name.length + 1));
  return (record.kind === "role" ? asSession : asItself)(deps, record);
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

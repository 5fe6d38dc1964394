// The principal under which a node runs its own background work. A node cannot act as another node,
// whichever principal it puts in a request.
import type { Principal } from "../access/principal.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { NodeId } from "../../base/ids.ts";
import type { ReceivedRequest, WaitOptions } from "../consensus/raft-group.ts";
import type { Caller } from "./authorization/caller.ts";
import { policyAction, type OperationName } from "../../contract/operations.ts";
import type { ServiceDeps } from "./deps.ts";
import { own, type Requirement, type Scope } from "./requirements.ts";

export function nodeCaller(
  { entropy, identity: { account } }: Pick<ServiceDeps, "entropy" | "identity">,
  nodeId: NodeId,
  { deadlineMs }: WaitOptions,
): Caller {
  const principal = { arn: arnOf(account, nodeId), account, kind: "node" } as const;
  return { principal, requestId: entropy.uuid(), deadlineMs };
}

/** Throws `access_denied` if a node sent the request under another node's principal. */
export function requireOwnName(
  { kind, arn, account }: Principal,
  { from }: Pick<ReceivedRequest, "from">,
  action: OperationName,
): void {
  if (kind === "node" && arn !== arnOf(account, from)) throw denied(arn, action, undefined);
}

/** For an internal operation, which only the node that it is about may call. */
export function* ownedByNode(
  scope: Scope,
  owner: string | undefined,
  resource: string | undefined,
): Generator<Requirement> {
  yield own(scope);
  const { arn, account } = scope.caller.principal;
  if (arn !== arnOf(account, owner ?? "")) throw denied(arn, scope.operation, resource);
}

function arnOf(account: string, nodeId: string): string {
  return `arn:aws:iam::${account}:node/${nodeId}`;
}

function denied(
  principal: string,
  operation: Scope["operation"],
  resource: string | undefined,
): ReturnType<typeof refuseCall> {
  return refuseCall("access_denied", { principal, action: policyAction(operation), resource });
}

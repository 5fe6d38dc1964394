// What a node does by itself, without anybody's call: under a principal of its own. It speaks for
// no other node, whatever it writes down.
import type { Principal } from "../access/principal.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import type { NodeId } from "../base/ids.ts";
import type { ReceivedRequest, WaitOptions } from "../consensus/raft-group.ts";
import type { Caller } from "./authorization/caller.ts";
import { requireAllowed, type OperationCall } from "./operation-call.ts";
import { policyAction, type OperationName } from "../contract/operations.ts";
import type { ServiceDeps } from "./deps.ts";

export function nodeCaller(
  { entropy, identity: { account } }: Pick<ServiceDeps, "entropy" | "identity">,
  nodeId: NodeId,
  { deadlineMs }: WaitOptions,
): Caller {
  const principal = { arn: arnOf(account, nodeId), account, kind: "node" } as const;
  return { principal, requestId: entropy.uuid(), deadlineMs };
}

/** Refuses `access_denied` when a node sent the request in the name of another one. */
export function requireOwnName(
  { kind, arn, account }: Principal,
  { from }: Pick<ReceivedRequest, "from">,
  action: OperationName,
): void {
  if (kind === "node" && arn !== arnOf(account, from)) throw denied(arn, action, undefined);
}

/** Refuses `access_denied` to everybody but the node whose own the thing is that is asked for. */
export function requireOwner(
  call: Pick<OperationCall, "deps" | "caller">,
  action: OperationName,
  { owner, resource }: { readonly owner: string; readonly resource: string },
): void {
  requireAllowed(call, action, undefined);
  const { arn, account } = call.caller.principal;
  if (arn !== arnOf(account, owner)) throw denied(arn, action, resource);
}

function arnOf(account: string, nodeId: string): string {
  return `arn:aws:iam::${account}:node/${nodeId}`;
}

function denied(
  principal: string,
  operation: OperationName,
  resource: string | undefined,
): ReturnType<typeof refuseCall> {
  return refuseCall("access_denied", { principal, action: policyAction(operation), resource });
}

// What the operations on webhooks require. There are two kinds of webhook:
//
// - One of the region, such as `alerts`, needs a policy that allows the action on its ARN.
// - One of an application, such as `shop/slack`, has prefixes inside that top-level folder. An
//   owner of all of them may manage it too, and may call it `slack`.
import type { RegionIdentity } from "../../base/arn.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { OperationOf } from "../../contract/operations.ts";
import { folderResource } from "../../core/services/access/folder-resource.ts";
import { firstSegment } from "../../core/services/authorization/shares.ts";
import { webhookNames } from "../../core/services/webhook-records.ts";
import { ownedByNode } from "../../core/services/node-caller.ts";
import {
  isMet,
  own,
  unlessDenied,
  type CallerInState,
  type Permission,
  type RequirementTable,
  type Scope,
} from "../../core/services/requirements.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { ownGrantOf, ownsAnyFolder } from "../../core/services/access/held-grants.ts";

type Operation = OperationOf<"Webhooks">;

interface Named {
  readonly name?: string | undefined;
  readonly secretPrefixes?: readonly string[] | undefined;
}

export function webhookArn({ region, account }: RegionIdentity, name: string): string {
  return `arn:aws:holdfast:${region}:${account}:webhook/${name}`;
}

/** Returns the folder `shop/` for the name `shop/slack`, and undefined for a region's webhook. */
export function applicationOf(name: string): string | undefined {
  return name.includes("/") ? firstSegment(name) : undefined;
}

function onArn(
  { deps }: CallerInState,
  operation: Operation,
  name: string | undefined,
): Permission {
  const arn = name && webhookArn(deps.identity, name);
  return own({ operation, context: {} }, arn === undefined ? undefined : { named: arn, arn });
}

/** Returns what an owner needs. A Deny on the webhook's ARN applies to them too. */
function asOwner(call: CallerInState, operation: Operation, webhook: Named): Permission[] {
  const onPrefixes = (webhook.secretPrefixes ?? []).map((prefix) =>
    own({ operation, context: {} }, folderResource(call, prefix)),
  );
  return [...onPrefixes, unlessDenied(onArn(call, operation, webhook.name))];
}

/** A policy of an earlier release that happens to allow the action on a folder is not enough. */
function ownsPrefixes(call: CallerInState, { name = "", secretPrefixes = [] }: Named): boolean {
  const isOwned = (prefix: string): boolean => ownGrantOf(call, prefix) !== undefined;
  return (
    applicationOf(name) !== undefined && secretPrefixes.length > 0 && secretPrefixes.every(isOwned)
  );
}

function mayAsOwner(call: CallerInState, operation: Operation, webhook: Named): boolean {
  return ownsPrefixes(call, webhook) && isMet(call, asOwner(call, operation, webhook));
}

/** Whether the caller may list the webhook with all of its settings. */
export function maySeeWhole(call: CallerInState, webhook: Named): boolean {
  // A node evaluates the health check for the metrics, which count every webhook.
  return (
    call.caller.principal.kind === "node" ||
    isMet(call, [own({ operation: "ListWebhooks", context: {} })]) ||
    mayAsOwner(call, "ListWebhooks", webhook)
  );
}

export function isDeniedListing(call: CallerInState, { name }: Named): boolean {
  return !isMet(call, [unlessDenied(onArn(call, "ListWebhooks", name))]);
}

/** Returns the name under which the webhook would be stored. */
export function toNewName<Name extends string | undefined>(
  call: CallerInState,
  { name, secretPrefixes: [first] = [] }: Named & { readonly name: Name },
): Name | string {
  if (name === undefined || first === undefined || applicationOf(name) !== undefined) return name;
  const isOwners = !isMet(call, [onArn(call, "CreateWebhook", name)]) && ownGrantOf(call, first);
  return isOwners && first.includes("/") ? firstSegment(first) + name : name;
}

/** Returns the stored name that the caller means. Throws `webhook_ambiguous`. */
export function toStoredName(call: CallerInState, operation: Operation, name: string): string {
  const { view } = call.deps.group;
  const names = webhookNames(view);
  if (names.includes(name) && isMet(call, [onArn(call, operation, name)])) return name;
  const owned = names.filter((each) => {
    const webhook = each.endsWith(`/${name}`) && readRecord(view, recordTables.webhook, each);
    return webhook && ownsPrefixes(call, webhook);
  });
  if (owned.length > 1) throw refuseCall("webhook_ambiguous", { names: owned });
  return owned[0] ?? name;
}

function toManage(scope: Scope, operation: Operation, webhook: Named): readonly Permission[] {
  const { name } = webhook;
  const onWebhook = { ...onArn(scope, operation, name), context: scope.context };
  const isByOwner = !isMet(scope, [onWebhook]) && ownsPrefixes(scope, webhook);
  return isByOwner ? asOwner(scope, operation, webhook) : [onWebhook];
}

function onStored(operation: Operation): (scope: Scope, request: Named) => readonly Permission[] {
  return (scope, request) => {
    const name = request.name && toStoredName(scope, operation, request.name);
    const stored = name === undefined ? undefined : scope.records.get(recordTables.webhook, name);
    return toManage(scope, operation, stored ?? { name });
  };
}

export const webhookRequirements: RequirementTable<Operation | "NoteCertificates"> = {
  CreateWebhook: (scope, { name, secretPrefixes }) => {
    const stored = toNewName(scope, { name, secretPrefixes });
    return toManage(scope, "CreateWebhook", { name: stored, secretPrefixes });
  },
  // The handler shows an owner only the webhooks that send the events of their folders.
  ListWebhooks: (scope) => [ownsAnyFolder(scope) ? unlessDenied(own(scope)) : own(scope)],
  DescribeWebhook: onStored("DescribeWebhook"),
  TestWebhook: onStored("TestWebhook"),
  DeleteWebhook: onStored("DeleteWebhook"),
  NoteCertificates: (scope, { nodeId }) => ownedByNode(scope, nodeId, nodeId),
};

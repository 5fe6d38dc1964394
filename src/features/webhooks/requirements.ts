// What the operations on webhooks require.
import type { RegionIdentity } from "../../base/arn.ts";
import {
  type Scope,
  type Permission,
  own,
  type RequirementTable,
  onRegion,
} from "../../core/services/requirements.ts";
import type { OperationOf } from "../../contract/operations.ts";
import { ownedByNode } from "../../core/services/node-caller.ts";

export function webhookArn({ region, account }: RegionIdentity, name: string): string {
  return `arn:aws:holdfast:${region}:${account}:webhook/${name}`;
}

function onWebhook(scope: Scope, { name }: { readonly name?: string }): readonly Permission[] {
  const arn = name && webhookArn(scope.deps.identity, name);
  return [own(scope, arn === undefined ? undefined : { named: arn, arn })];
}

export const webhookRequirements: RequirementTable<OperationOf<"Webhooks"> | "NoteCertificates"> = {
  CreateWebhook: onWebhook,
  ListWebhooks: onRegion,
  DescribeWebhook: onWebhook,
  TestWebhook: onWebhook,
  DeleteWebhook: onWebhook,
  NoteCertificates: (scope, { nodeId }) => ownedByNode(scope, nodeId, nodeId),
};

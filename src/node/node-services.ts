// Builds the dependencies of a node's services, and the table of operation handlers.
import type { Clock } from "../base/clock.ts";
import { systemEntropy } from "../base/entropy.ts";
import type { RaftNode } from "../core/consensus/runtime/raft-node.ts";
import { checkHandlers } from "../features/rotation/check-rotation.ts";
import { functionAt } from "../features/rotation/function-at.ts";
import { AccessNotes, noteLimits } from "../core/services/notes/access-notes.ts";
import { accessOn } from "../core/services/authorization/authorization.ts";
import { incidentHandlers } from "../features/incidents/handlers.ts";
import { nodeHandlers } from "../core/services/jobs/node-handlers.ts";
import type { KeyringHolder, ServiceDeps } from "../core/services/deps.ts";
import { serviceHandlers } from "../core/services/dispatch/handlers.ts";
import type { Handlers } from "../core/services/operation-call.ts";
import { webhookHandlers } from "../features/webhooks/handlers.ts";
import type { Configuration } from "./config/config.ts";
import { functionRules, serviceLimits } from "./config/sections.ts";
import { memoryPlan } from "../base/memory-plan.ts";
import { CallCounts } from "../core/services/notes/call-counts.ts";
import type { ServicesWithUsage } from "../core/services/notes/access-report.ts";
import { rotationHandlers } from "../features/rotation/operations/handlers.ts";

export interface ServedNode {
  readonly configuration: Configuration;
  readonly clock: Clock;
  readonly node: RaftNode;
  readonly keys: KeyringHolder;
  readonly leases?: ServiceDeps["leases"];
  readonly trail: ServiceDeps["trail"];
}

export function servicesOn({
  configuration,
  clock,
  node,
  keys,
  trail,
  leases,
}: ServedNode): ServicesWithUsage {
  const { region, account, nodeId, limits } = configuration;
  return {
    group: node,
    membership: node.membership,
    sendToMember: node.sendTo.bind(node),
    keys,
    callCounts: new CallCounts(clock, () => `${nodeId}/${systemEntropy.uuid()}`),
    accessNotes: new AccessNotes(clock, noteLimits(memoryPlan(configuration.memoryMiB))),
    trail,
    ...(leases && { leases }),
    functionRules: functionRules(configuration.rotation, configuration.outbound),
    clock,
    entropy: systemEntropy,
    identity: { region, account },
    limits: serviceLimits(limits.quotas),
    ...accessOn({ view: () => node.view, region, nodeId, clock, entropy: systemEntropy }),
  };
}

export function handlersOf({ functionRules: rules }: Pick<ServiceDeps, "functionRules">): Handlers {
  return {
    ...serviceHandlers,
    ...incidentHandlers,
    ...rotationHandlers,
    ...checkHandlers((place) => functionAt(place, rules)),
    ...nodeHandlers,
    ...webhookHandlers,
  };
}

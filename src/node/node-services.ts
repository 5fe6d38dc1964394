// Builds the dependencies of a node's services.
import { systemEntropy } from "../base/entropy.ts";
import type { RaftNode } from "../core/consensus/runtime/raft-node.ts";
import { AccessNotes, noteLimits } from "../core/services/notes/access-notes.ts";
import { accessOn } from "../core/services/authorization/authorization.ts";
import type { KeyringHolder, ServiceDeps } from "../core/services/deps.ts";
import type { Configuration } from "./config/config.ts";
import { functionRules, serviceLimits } from "./config/sections.ts";
import { memoryPlan } from "../base/memory-plan.ts";
import { CallCounts } from "../core/services/notes/call-counts.ts";
import type { ServicesWithUsage } from "../core/services/notes/access-report.ts";
import type { Extensions } from "../core/services/extensions.ts";

export interface ServedNode {
  readonly configuration: Configuration;
  readonly certificates: { readonly peer: { readonly ca: string } };
  readonly raft: RaftNode;
  readonly keys: KeyringHolder;
  readonly extensions: Extensions;
  readonly trail: ServiceDeps["trail"];
}

export function servicesOn({
  configuration,
  certificates,
  raft,
  keys,
  trail,
  extensions,
}: ServedNode): ServicesWithUsage {
  const { region, account, nodeId, limits } = configuration;
  const clock = raft.regionClock;
  return {
    group: raft,
    membership: raft.membership,
    sendToMember: raft.sendTo.bind(raft),
    keys,
    callCounts: new CallCounts(clock, () => `${nodeId}/${systemEntropy.uuid()}`),
    // Each call copies this object with its operation. V8 is slow if a copy adds a property.
    operation: undefined,
    accessNotes: new AccessNotes(clock, noteLimits(memoryPlan(configuration.memoryMiB))),
    trail,
    extensions,
    functionRules: functionRules(configuration.rotation, configuration.outbound),
    clock,
    entropy: systemEntropy,
    identity: { region, account },
    ownCa: () => certificates.peer.ca,
    limits: serviceLimits(limits.quotas),
    ...accessOn({ view: () => raft.view, region, nodeId, clock, entropy: systemEntropy }),
  };
}

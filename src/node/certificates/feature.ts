// The region's own CA: enrollment of new nodes, renewal of this node's certificates, and rotation.
import { type RequirementTable, onRegion } from "../../core/services/requirements.ts";
import type { Checks } from "../../core/services/extensions.ts";
import { defineFeature } from "../../core/feature/feature.ts";
import { replication } from "../../features/replication/feature.ts";
import type { AssembledNode } from "../node-context.ts";
import { CaRotation } from "./ca-rotation.ts";
import { ManagedCertificates } from "./managed-certificates.ts";
import { isEnrollmentCall, serveEnrollment, isEnrollment, enrollNode } from "./enrollment.ts";
import type { ReceivedRequest } from "../../core/consensus/raft-group.ts";
import { serveCaConfirmation } from "./ca-confirmation.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { type Problem, warningOf } from "../../contract/health/finding.ts";
import { readAuthority } from "../../core/services/cluster/region-authority.ts";
import { caPhase, nextCaStep } from "../../contract/ca-phases.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { findExpiringCertificates } from "./expiring-certificates.ts";

const requirements: RequirementTable<"RotateCa" | "DescribeCa"> = {
  RotateCa: onRegion,
  DescribeCa: onRegion,
};

export function caChecks(listFailures: () => Promise<Problem[]>): Checks<"ca-rotation"> {
  return async ({ deps }) => ({
    "ca-rotation": [
      [unfinishedCaRotation(deps), ...(await listFailures())],
      "No CA rotation is in progress.",
    ],
  });
}

export const certificateAuthority = defineFeature({
  name: "certificate-authority",
  dependents: {},
  needs: [replication],
  requirements,
  start(node: AssembledNode) {
    const { configuration, services, keys } = node;
    const { wire, routes } = node.providedBy(replication);
    const rotation = new CaRotation({ ...node, certificates: node.certificates.peer, wire });
    const managed = new ManagedCertificates(node);
    // A node that has no certificate yet calls the region port.
    routes.push((received) =>
      isEnrollmentCall(received)
        ? serveEnrollment(services, received)
        : node.serveDiscovery?.(services, received),
    );
    return {
      handlers: rotation.handlers,
      checks: caChecks(() => rotation.listFailures()),
      hooks: { expiries: [findExpiringCertificates] },
      provides: managed,
      servePeer: (request: ReceivedRequest) =>
        isEnrollment(request)
          ? enrollNode(configuration, services, request)
          : serveCaConfirmation(node, keys, request),
      beforeStop: () => managed.close(),
      close: () => rotation.close(),
    };
  },
});

function unfinishedCaRotation({ group }: ServiceDeps): Problem | undefined {
  const { standby, phase, changedAt = 0 } = readAuthority(group.view)?.rotation ?? {};
  if (standby === undefined) return undefined;
  return warningOf(
    `The CA rotation has been ${caPhase(phase)} since ${new Date(changedAt).toISOString()}, and two CAs are trusted.`,
    `Once clients trust both, run ${quotedCommand("cluster rotate-ca", nextCaStep[caPhase(phase)])}. To keep the old CA, run ${quotedCommand("cluster rotate-ca", "abort")}.`,
  );
}

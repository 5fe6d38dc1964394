// Declares the feature that reads a folder of secrets as one set of variables. See DESIGN.md.
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import type { Environments } from "../../core/services/extensions.ts";
import { onListing } from "../../core/services/requirements.ts";
import { grants } from "../grants/feature.ts";
import { planAcceptance } from "./accept-definitions.ts";
import { describeAsSecret, readAsSecret } from "./as-secret.ts";
import { findDependentEnvironments } from "./dependents.ts";
import { getEnvironment, toGetEnvironment } from "./get-environment.ts";
import { listEnvironments } from "./list-environments.ts";
import { findNeeds } from "./needs.ts";
import { NodeReads, readMetrics } from "./cached-reads.ts";
import { reviewBatch } from "./review-batch.ts";
import { guardWrite, WriteGuard } from "./write-guard.ts";
import { setEnvironmentProtection, toSetProtection } from "./set-protection.ts";

export const environments = defineFeature({
  name: "environments",
  dependents: { environment: findDependentEnvironments },
  needs: [grants],
  calls: ["syncs", "secretKinds"],
  requirements: {
    GetEnvironment: toGetEnvironment,
    ListEnvironments: onListing,
    SetEnvironmentProtection: toSetProtection,
  },
  start({ services }: NodeParts) {
    const reads = new NodeReads(services.clock);
    return {
      handlers: {
        GetEnvironment: getEnvironment(reads),
        ListEnvironments: listEnvironments(reads),
        SetEnvironmentProtection: setEnvironmentProtection,
      },
      hooks: { environments: createEnvironmentHooks(reads) },
      metrics: readMetrics(reads),
    };
  },
});

export function createEnvironmentHooks(reads: NodeReads): Environments {
  const guard = new WriteGuard();
  return {
    acceptanceOf: planAcceptance,
    guardWrite: guardWrite(guard),
    reviewBatch: reviewBatch(guard),
    needsOf: findNeeds,
    readAsSecret: readAsSecret(reads),
    describeAsSecret: describeAsSecret(reads),
  };
}

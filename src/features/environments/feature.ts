// Environments: folders with a definition, which every client reads as one. See DESIGN.md.
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { onListing } from "../../core/services/requirements.ts";
import { acceptanceOf, proposeChecked } from "./accept-definitions.ts";
import { describeAsSecret, readAsSecret } from "./as-secret.ts";
import { getEnvironment, toGetEnvironment } from "./get-environment.ts";
import { listEnvironments } from "./list-environments.ts";
import { needsOf } from "./needs.ts";
import { readMetrics } from "./cached-reads.ts";
import { reviewBatch } from "./review-batch.ts";

export const environmentHandlers = handlersIn({ getEnvironment, listEnvironments });

export const environments = defineFeature({
  name: "environments",
  requirements: { GetEnvironment: toGetEnvironment, ListEnvironments: onListing },
  environments: {
    acceptanceOf,
    proposeChecked,
    reviewBatch,
    needsOf,
    readAsSecret,
    describeAsSecret,
  },
  start: ({ services }: NodeParts) => ({
    handlers: environmentHandlers,
    metrics: readMetrics(services),
  }),
});

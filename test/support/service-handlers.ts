// The handlers that need nothing but the services, for tests that run a dispatcher without a node.
import * as exposures from "../../src/features/incidents/exposures.ts";
import type { Handlers, OperationCall } from "../../src/core/services/operation-call.ts";
import { coreHandlers } from "../../src/core/services/dispatch/handlers.ts";
import { nodeHandlers } from "../../src/core/services/jobs/node-handlers.ts";
import { retirementHandlers } from "../../src/features/retirement/feature.ts";
import { searchHandlers } from "../../src/features/search/feature.ts";
import { getEnvironment } from "../../src/features/environments/get-environment.ts";
import { listEnvironments } from "../../src/features/environments/list-environments.ts";
import { setEnvironmentProtection } from "../../src/features/environments/set-protection.ts";
import { undoHandlers } from "../../src/features/undo/feature.ts";
import { usageHandlers } from "../../src/features/usage/feature.ts";
import { proposalHandlers } from "../../src/features/proposals/handlers.ts";
import { grantHandlers } from "../../src/features/grants/feature.ts";
import { peopleHandlers } from "../../src/features/people/feature.ts";
import { handlersIn } from "../../src/core/services/handlers-in.ts";
import type { ServedParts } from "./service-parts.ts";

/** The dispatcher passes on the parts that it was given. */
const readsOf = ({ deps }: OperationCall) => (deps as ServedParts).environmentReads;

export const serviceHandlers: Handlers = {
  ...coreHandlers,
  ...nodeHandlers,
  ...searchHandlers,
  GetEnvironment: (call, request) => getEnvironment(readsOf(call))(call, request),
  ListEnvironments: (call, request) => listEnvironments(readsOf(call))(call, request),
  SetEnvironmentProtection: setEnvironmentProtection,
  ...undoHandlers,
  ...retirementHandlers,
  ...usageHandlers,
  ...proposalHandlers(),
  ...grantHandlers,
  ...peopleHandlers,
  ...handlersIn(exposures),
};

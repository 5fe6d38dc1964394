// The history of secrets and environments, from which the clients plan an undo. See DESIGN.md.
import { getSecretHistory, listPurgedSecrets } from "./secret-history.ts";
import { environments } from "../environments/feature.ts";
import { getEnvironmentHistory } from "./environment/get-history.ts";
import { getPastEnvironment } from "./environment/get-past.ts";
import { toSeePast } from "./environment/requests.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { type RequirementTable, own, onListing } from "../../core/services/requirements.ts";
import { secretResource, also } from "../../core/services/secrets/requirements.ts";
import { defineFeature } from "../../core/feature/feature.ts";

export const undoHandlers = handlersIn({
  getEnvironmentHistory,
  getPastEnvironment,
  getSecretHistory,
  listPurgedSecrets,
});

const requirements: RequirementTable<keyof typeof undoHandlers> = {
  GetSecretHistory: (scope, request) => {
    const resource = secretResource(scope, request);
    return [own(scope, resource), also(scope, "ListSecretVersionIds", resource)];
  },
  ListPurgedSecrets: onListing,
  GetEnvironmentHistory: toSeePast,
  GetPastEnvironment: toSeePast,
};

export const undo = defineFeature({
  name: "undo",
  dependents: {},
  needs: [environments],
  requirements,
  start: () => ({ handlers: undoHandlers }),
});

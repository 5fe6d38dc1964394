// The history of secrets, from which the command line and the console plan an undo.
import * as secretHistory from "./secret-history.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { type RequirementTable, own, onListing } from "../../core/services/requirements.ts";
import { secretResource, also } from "../../core/services/secrets/requirements.ts";
import { defineFeature } from "../../core/feature/feature.ts";

export const undoHandlers = handlersIn(secretHistory);

const requirements: RequirementTable<keyof typeof undoHandlers> = {
  GetSecretHistory: (scope, request) => {
    const resource = secretResource(scope, request);
    return [own(scope, resource), also(scope, "ListSecretVersionIds", resource)];
  },
  ListPurgedSecrets: onListing,
};

export const undo = defineFeature({
  name: "undo",
  requirements,
  start: () => ({ handlers: undoHandlers }),
});

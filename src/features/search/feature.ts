// Listings and searches of secrets, and reads of all that a search finds.
import * as batchGet from "./batch-get.ts";
import * as browseSecrets from "./browse-secrets.ts";
import * as listSecrets from "./list-secrets.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { type RequirementTable, own, toList, onListing } from "../../core/services/requirements.ts";
import { onSecret } from "../../core/services/secrets/requirements.ts";
import { defineFeature } from "../../core/feature/feature.ts";

export const searchHandlers = handlersIn(batchGet, browseSecrets, listSecrets);

const requirements: RequirementTable<keyof typeof searchHandlers> = {
  // Each secret is then read as GetSecretValue, and a denial is that item's error.
  *BatchGetSecretValue(scope, { filters = [] }) {
    yield own(scope);
    if (filters.length > 0) yield toList(scope);
  },
  ListSecrets: onListing,
  ListSecretVersionIds: onSecret,
  ListDeletedSecrets: onListing,
  ListFolder: onListing,
};

export const search = defineFeature({
  name: "search",
  dependents: {},
  requirements,
  start: () => ({ handlers: searchHandlers }),
});

// Grants on folders, approval rules, access requests and service tokens. The core evaluates what
// they store.
import * as accessRequests from "./access-requests.ts";
import * as approvalRules from "./approval-rules.ts";
import { deleteGrant } from "./delete-grant.ts";
import { putGrant } from "./manage-grants.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { grantRequirements } from "./requirements.ts";
import { accessEvents } from "./access-events.ts";
import { watchAccess } from "./watch-access.ts";
import { grantTables } from "./tables.ts";
import { startGrantSweep } from "./sweep.ts";
import { listCheckedGrants } from "./checked-grants.ts";
import { serviceTokenHandlers } from "./service-tokens/handlers.ts";
import { serviceTokenRequirements } from "./service-tokens/requirements.ts";

export const grantHandlers = {
  ...handlersIn(accessRequests, approvalRules, {
    putGrant,
    deleteGrant,
    listGrants: listCheckedGrants,
  }),
  ...serviceTokenHandlers,
};

export const grants = defineFeature({
  name: "grants",
  dependents: {},
  calls: ["environments", "findSilenced", "holdings"],
  requirements: { ...grantRequirements, ...serviceTokenRequirements },
  tables: grantTables,
  start(node: NodeParts) {
    const sweep = startGrantSweep(node);
    return {
      handlers: grantHandlers,
      hooks: { conditions: [accessEvents], watchAccess },
      close: () => sweep.close(),
    };
  },
});

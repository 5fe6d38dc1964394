// Lists all that belongs to an application, so that a client can retire it. See DESIGN.md.
import { defineFeature } from "../../core/feature/feature.ts";
import { folderResource } from "../../core/services/access/folder-resource.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { own, type RequirementTable } from "../../core/services/requirements.ts";
import { environments } from "../environments/feature.ts";
import { grants } from "../grants/feature.ts";
import { proposals } from "../proposals/feature.ts";
import { planRetirement } from "./plan-retirement.ts";

export const retirementHandlers = handlersIn({ planRetirement });

const requirements: RequirementTable<"PlanRetirement"> = {
  PlanRetirement: (scope, { folder }) => [
    own(scope, folder === undefined ? undefined : folderResource(scope, folder)),
  ],
};

export const retirement = defineFeature({
  name: "retirement",
  needs: [grants, environments, proposals],
  calls: ["secretKinds"],
  requirements,
  start: () => ({ handlers: retirementHandlers }),
});

// Lists all that belongs to an application, so that a client can retire it. See DESIGN.md.
import { defineFeature } from "../../core/feature/feature.ts";
import { folderResource } from "../../core/services/access/folder-resource.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { own, type Requirements } from "../../core/services/requirements.ts";
import { environments } from "../environments/feature.ts";
import { grants } from "../grants/feature.ts";
import { proposals } from "../proposals/feature.ts";
import { finishRetirement } from "./finish-retirement.ts";
import { planRetirement } from "./plan-retirement.ts";

export const retirementHandlers = handlersIn({ planRetirement, finishRetirement });

const onFolder: Requirements<"FinishRetirement"> = (scope, { folder }) => [
  own(scope, folder === undefined ? undefined : folderResource(scope, folder)),
];

export const retirement = defineFeature({
  name: "retirement",
  dependents: {},
  needs: [grants, environments, proposals],
  calls: ["secretKinds"],
  requirements: { PlanRetirement: onFolder, FinishRetirement: onFolder },
  start: () => ({ handlers: retirementHandlers }),
});

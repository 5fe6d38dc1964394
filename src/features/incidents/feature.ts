// Who can read a secret and who did, offboarding, and what stolen keys reveal.
import * as compareVersions from "./compare-versions.ts";
import * as exposures from "./exposures.ts";
import * as offboard from "./offboard.ts";
import * as secretAccess from "./secret-access.ts";
import * as staleReaders from "./stale-readers.ts";
import * as summarizeAudit from "./summarize-audit.ts";
import * as tracePermissions from "./trace-permissions.ts";
import { handlersIn } from "../../core/services/handlers-in.ts";
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { grants } from "../grants/feature.ts";
import { incidentRequirements } from "./requirements.ts";
import { exposureChecks } from "./exposure-check.ts";
import { startRecordingStolenValues } from "./record-stolen-values.ts";
import { proposals } from "../proposals/feature.ts";
import { rotation } from "../rotation/feature.ts";
import { environments } from "../environments/feature.ts";
import { encryption } from "../encryption/feature.ts";
import { undo } from "../undo/feature.ts";

export const incidentHandlers = handlersIn(
  compareVersions,
  exposures,
  offboard,
  secretAccess,
  staleReaders,
  summarizeAudit,
  tracePermissions,
);

export const incidents = defineFeature({
  name: "incidents",
  dependents: {},
  needs: [encryption, environments, grants, proposals, rotation, undo],
  calls: ["holdings", "secretKinds"],
  requirements: incidentRequirements,
  start(node: NodeParts) {
    const job = startRecordingStolenValues(node);
    return { handlers: incidentHandlers, checks: exposureChecks, close: () => job.close() };
  },
});

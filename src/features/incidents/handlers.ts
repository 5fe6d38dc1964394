// These handlers use the requirements of every other operation, so they lie above dispatch/.
import { handlersIn } from "../../core/services/dispatch/handlers.ts";
import * as compareVersions from "./compare-versions.ts";
import * as offboard from "./offboard.ts";
import * as secretAccess from "./secret-access.ts";
import * as summarizeAudit from "./summarize-audit.ts";
import * as tracePermissions from "./trace-permissions.ts";

export const incidentHandlers = handlersIn(
  compareVersions,
  offboard,
  secretAccess,
  summarizeAudit,
  tracePermissions,
);

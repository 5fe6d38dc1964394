// Rotation: the leader changes a credential at its target on a schedule, and stores the new value.
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { environments } from "../environments/feature.ts";
import { rotationRequirements } from "./operations/requirements.ts";
import { rotationTables } from "./operations/tables.ts";
import { rotationConditions, rotationChecks } from "./health.ts";
import { rotationHandlers } from "./operations/handlers.ts";
import { checkHandlers } from "./check-rotation.ts";
import { functionAt } from "./function-at.ts";
import { leaversRotations } from "./leavers-rotations.ts";
import { listScheduled } from "./objection-survey.ts";
import { rotationMetrics } from "./operations/rotation-counts.ts";
import type { ServiceJobDeps } from "../../core/services/background-job.ts";
import type { Log } from "../../core/observability/log.ts";
import { RotationScheduler } from "./rotation-scheduler.ts";
import { rotationRequestId } from "../../core/services/secrets/audit-events.ts";
import type { RotationEvent } from "./run-rotation.ts";

export const rotation = defineFeature({
  name: "rotation",
  dependents: { rotation: listScheduled },
  needs: [environments],
  calls: ["otherRegions"],
  requirements: rotationRequirements,
  tables: rotationTables,
  start(node: NodeParts) {
    const scheduler = startRotations(node, node.log);
    const { functionRules } = node.services;
    return {
      handlers: {
        ...rotationHandlers,
        ...checkHandlers(
          (place) => functionAt(place, functionRules),
          scheduler.noteCheck.bind(scheduler),
        ),
      },
      checks: rotationChecks(scheduler),
      hooks: { conditions: [rotationConditions], holdings: [leaversRotations] },
      provides: { requireLogin: scheduler.logins.requireLogin.bind(scheduler.logins) },
      metrics: rotationMetrics(scheduler),
      health: () => ({ rotations: scheduler.counts }),
      poll: scheduler.poll.bind(scheduler),
      close: () => scheduler.close(),
    };
  },
});

/** Secret rotation, which reports its events to the log and the audit trail. */
function startRotations(deps: ServiceJobDeps, log: Log): RotationScheduler {
  const { services } = deps;
  return new RotationScheduler({
    ...deps,
    functionAt: (place) => functionAt(place, services.functionRules),
    onEvent: (event) => {
      const { name, errorMessage, ...fields } = event;
      const requestID = rotationRequestId(event.SecretId, event);
      services.trail.record(name, fields, { errorMessage, requestID });
      logEvent(log, event);
    },
    // The message is not logged: it may contain anything that a database or its driver returned.
    onInternalError: (error) => {
      const reason = error instanceof Error ? error.name : "a value that is not an Error";
      log.error("A rotation function failed with an internal error", { reason });
    },
  });
}

function logEvent(log: Log, { name, SecretId: secret, errorMessage }: RotationEvent): void {
  if (name === "RotationSucceeded") log.notice("A secret was rotated", { reason: secret });
  if (name === "RotationFailed" || name === "TestRotationFailed") {
    log.warn("A rotation failed", { reason: `${secret}: ${errorMessage ?? ""}` });
  }
}

// The part of a node that rotates secrets while it leads, with what the log and the audit trail
// hear of it.
import { later } from "../base/clock.ts";
import type { Log } from "../observability/log.ts";
import { functionAt } from "../rotation/function-at.ts";
import { RotationUpkeep } from "../rotation/rotation-upkeep.ts";
import type { RotationEvent } from "../rotation/run-rotation.ts";
import { nodeCaller } from "../services/node-caller.ts";
import { rotationRequestId } from "../services/secrets/audit-events.ts";
import type { ServiceParts } from "../services/parts.ts";
import type { Configuration } from "./config/config.ts";

export interface RotationSectionParts {
  readonly configuration: Pick<Configuration, "nodeId">;
  readonly services: ServiceParts;
  readonly log: Log;
  readonly onFatal: (error: unknown) => void;
}

export function startRotations(parts: RotationSectionParts): RotationUpkeep {
  const { services, log, onFatal, configuration } = parts;
  return new RotationUpkeep({
    services,
    caller: (options) => nodeCaller(services, configuration.nodeId, options),
    functionAt: (place) => functionAt(place, services.functionRules),
    later,
    onEvent: (event) => {
      const { name, errorMessage, ...told } = event;
      const requestID = rotationRequestId(event.SecretId, event);
      services.trail.tell(name, told, { errorMessage, requestID });
      logEvent(log, event);
    },
    // Its message may be anything that a database or its driver said.
    onInternalError: (error) => {
      const reason = error instanceof Error ? error.name : "something that is not an error";
      log.error("A rotation function broke off unexpectedly", { reason });
    },
    onFatal,
  });
}

function logEvent(log: Log, { name, SecretId: secret, errorMessage }: RotationEvent): void {
  if (name === "RotationSucceeded") log.notice("A secret was rotated", { reason: secret });
  if (name === "RotationFailed" || name === "TestRotationFailed") {
    log.warn("A rotation was not successful", { reason: `${secret}: ${errorMessage ?? ""}` });
  }
}

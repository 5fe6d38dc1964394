// What answers each operation on how secrets are rotated, but for the check, which needs the
// functions themselves.
import {
  listRotationFunctions,
  registerRotationFunction,
  removeRotationFunction,
} from "./rotation-registry.ts";
import { abandonRotation, retryRotation } from "./rotation-orders.ts";
import { describeRotation, listRotations } from "./rotation-reports.ts";
import type { Handlers } from "../operation-call.ts";

export const rotationHandlers: Handlers = {
  AbandonRotation: abandonRotation,
  DescribeRotation: describeRotation,
  ListRotationFunctions: listRotationFunctions,
  ListRotations: listRotations,
  RegisterRotationFunction: registerRotationFunction,
  RemoveRotationFunction: removeRotationFunction,
  RetryRotation: retryRotation,
};

// What a function elsewhere is told of a step, whichever way it is called.
import type { RotationCall, RotationFunction } from "../functions/rotation-function.ts";
import { withinLimit } from "../functions/time-limit.ts";

export type StepName = "createSecret" | "setSecret" | "testSecret" | "finishSecret";

/** A call with the token by which PutSecretValue tells this rotation from any other. */
export type TokenCall = RotationCall & { readonly rotationToken: string };

/** As long as AWS Lambda gives a function. */
const stepLimitMs = 15 * 60_000;

/** The rotation function that has each step done by `invoke`, in its time. */
export function functionElsewhere(
  name: string,
  invoke: (step: StepName, call: TokenCall) => Promise<void>,
): RotationFunction {
  const inTime =
    (step: StepName) =>
    (call: RotationCall): Promise<void> =>
      withinLimit(call.signal, stepLimitMs, (signal) =>
        invoke(step, { ...call, rotationToken: call.rotationToken ?? "", signal }),
      );
  return {
    name,
    createSecret: inTime("createSecret"),
    setSecret: inTime("setSecret"),
    testSecret: inTime("testSecret"),
    finishSecret: inTime("finishSecret"),
  };
}

// From where a rotation function is to the function itself.
import { functionAddress, type FunctionRules } from "../services/function-address.ts";
import type { FunctionPlace } from "../services/rotation/rotation-functions.ts";
import { checkedAddresses } from "./elsewhere/checked-addresses.ts";
import { invokeGrpc } from "./elsewhere/grpc-function.ts";
import { invokeLambda } from "./elsewhere/lambda-function.ts";
import { functionElsewhere } from "./elsewhere/step-event.ts";
import { builtInFunction } from "./functions/built-in-functions.ts";
import { RotationError, type RotationFunction } from "./functions/rotation-function.ts";

/**
 * Throws `RotationError` for one that this release does not have, or may not call: what was allowed
 * when it was registered may not be any more.
 */
export function functionAt(place: FunctionPlace, rules: FunctionRules): RotationFunction {
  const { name, builtin, url, authorities } = place;
  if (builtin !== undefined) {
    const found = builtInFunction(builtin, rules);
    if (found !== undefined) return found;
    throw new RotationError("misconfigured", `This release has no rotation function ${builtin}.`);
  }
  const address = functionAddress(place, rules);
  if (typeof address === "string") throw new RotationError("misconfigured", address);
  return functionElsewhere(name, async (step, call) => {
    const addresses = await checkedAddresses(address.host, rules);
    await (url === undefined
      ? invokeGrpc({ ...address, addresses, authorities }, step, call)
      : invokeLambda({ url, addresses, authorities }, step, call));
  });
}

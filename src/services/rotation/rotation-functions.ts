// Which rotation function an ARN means: one that was registered, or one that holdfast brings along.
// Both have the ARNs of AWS's Lambda functions, for that is what callers write.
import type { RegionIdentity } from "../../base/arn.ts";
import type { RotationFunction } from "../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import { recordTables, readRecord } from "../../storage/codecs/record-table.ts";
import { callWith, type OperationCall } from "../operation-call.ts";
import type { FunctionRules } from "../function-address.ts";

export function rotationFunctionArn({ region, account }: RegionIdentity, name: string): string {
  return `arn:aws:lambda:${region}:${account}:function:${name}`;
}

/** Where a function is: at an address, or in this program under a name. */
export type FunctionPlace = Omit<RotationFunction, "createdAt">;

export interface KnownFunctions {
  readonly view: Pick<StateView, "record">;
  readonly identity: RegionIdentity;
  readonly functionRules: Pick<FunctionRules, "builtIn">;
}

/** Undefined when there is none. A version or an alias behind the name means the same function. */
export function findRotationFunction(
  { view, identity, functionRules }: KnownFunctions,
  arn: string,
): FunctionPlace | undefined {
  const prefix = rotationFunctionArn(identity, "");
  if (!arn.startsWith(prefix)) return undefined;
  const [name = ""] = arn.slice(prefix.length).split(":");
  // A function registered before a release added a built-in one of that name keeps the name.
  const registered = readRecord(view, recordTables.rotationFunction, name);
  return registered ?? (functionRules.builtIn.includes(name) ? { name, builtin: name } : undefined);
}

/**
 * Replaces the bare name of an existing function with its ARN, in the request and in the condition
 * keys that policies evaluate. Any other string is left for validation to reject.
 */
export function resolveFunctionName<
  Request extends { readonly rotationLambdaArn?: string | undefined },
>(call: OperationCall, request: Request): readonly [OperationCall, Request] {
  const { group, identity, functionRules } = call.deps;
  const rotationLambdaArn = rotationFunctionArn(identity, request.rotationLambdaArn ?? "");
  const known = { view: group.view, identity, functionRules };
  const isName = /^[\w-]{1,64}$/.test(request.rotationLambdaArn ?? "");
  if (!isName || findRotationFunction(known, rotationLambdaArn) === undefined) {
    return [call, request];
  }
  const context = { ...call.context, rotationLambdaArn };
  return [callWith(call, { context }), { ...request, rotationLambdaArn }];
}

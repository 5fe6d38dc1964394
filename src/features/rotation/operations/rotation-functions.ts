// Resolves an ARN to a rotation function, registered or built in. Both kinds have the ARNs of AWS
// Lambda functions, because that is what callers pass.
import type { RegionIdentity } from "../../../base/arn.ts";
import type { RotationFunction } from "../../../generated/record-types.ts";
import type { StateView } from "../../../core/machine/state-view.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import type { FunctionRules } from "../../../core/services/outbound-hosts.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import type { CallerInState } from "../../../core/services/requirements.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { rotatorOf } from "../../../core/services/managed/ownership.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

export function rotationFunctionArn({ region, account }: RegionIdentity, name: string): string {
  return `arn:aws:lambda:${region}:${account}:function:${name}`;
}

/** Where a function runs: at a network address, or in this process as a named built-in. */
export type FunctionPlace = Omit<RotationFunction, "createdAt">;

export interface KnownFunctions {
  readonly view: Pick<StateView, "record">;
  readonly identity: RegionIdentity;
  readonly functionRules: Pick<FunctionRules, "builtIn">;
}

/** Undefined if there is no such function. A version or alias qualifier in the ARN is ignored. */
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

/** The ARN for the bare name of an existing function. Any other string is left for validation. */
export function resolveFunctionName(
  { group, identity, functionRules }: ServiceDeps,
  given: string | undefined,
): string | undefined {
  if (given === undefined || !/^[\w-]{1,64}$/.test(given)) return given;
  const arn = rotationFunctionArn(identity, given);
  return findRotationFunction({ view: group.view, identity, functionRules }, arn) === undefined
    ? given
    : arn;
}

/** The function that a rotation would call: the request's, the secret's, or its service's. */
export function functionToCall(
  call: CallerInState,
  secret: SecretRecord,
  given: string | undefined,
): string | undefined {
  const { functionName } = rotatorOf(call, secret);
  const ofService =
    functionName === undefined ? undefined : rotationFunctionArn(call.deps.identity, functionName);
  return resolveFunctionName(call.deps, given) ?? secret.rotation?.functionArn ?? ofService;
}

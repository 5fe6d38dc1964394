// Whether the user may set up a secret's rotation, and with which functions.
import type { RotationFunctionEntry } from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useCan, useCanAll, useChecks, type Permission } from "../ui/can.ts";

export interface PermittedFunctions {
  readonly mayConfigure: Permission;
  /** Undefined for a user who may not list them. */
  readonly functions: readonly RotationFunctionEntry[] | undefined;
}

/** Without a secret: for any secret at all. */
export function useMayRotate(secretId?: string): Permission {
  return useCanAll([
    ["DescribeRotation", secretId],
    ["RotateSecret", secretId],
    ["lambda:InvokeFunction"],
  ]);
}

export function usePermittedFunctions(secretId: string): PermittedFunctions {
  const mayList = useCan("ListRotationFunctions");
  const mayDescribe = useCan("DescribeRotation", secretId);
  const mayRotate = useMayRotate(secretId);
  const list = useCall("ListRotationFunctions", {}, { enabled: mayList === true });
  const all = list.data?.functions;
  const outcomes = useChecks(
    (all ?? []).map(({ name }) => ["RotateSecret", secretId, { rotationLambdaArn: name }]),
  );
  if (all === undefined || outcomes.includes(undefined)) {
    return {
      mayConfigure: mayList === false || list.isError ? mayRotate : undefined,
      functions: undefined,
    };
  }
  const functions = all.filter((_, at) => outcomes[at]);
  return { mayConfigure: functions.length > 0 && mayDescribe, functions };
}

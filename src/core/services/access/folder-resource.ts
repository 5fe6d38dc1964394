// The resource on which an action for a whole folder is authorized.
import { unmintedArn } from "../../../base/arn.ts";
import { secretOf } from "../../access/grant-scope.ts";
import type { Resource } from "../authorization/resource.ts";
import { type CallerInState, isMet } from "../requirements.ts";
import { policyAction, type OperationName } from "../../../contract/operations.ts";

/**
 * A folder is authorized as the ARN of a secret that has its prefix for a name, without suffix. The
 * denial of one secret names the folder of that name, so it does not reveal that the secret exists.
 */
export function folderResource({ deps }: Pick<CallerInState, "deps">, prefix: string): Resource {
  const name = secretOf(prefix);
  const named = unmintedArn(deps.identity, name ? `${name}/` : prefix).replace(/-\?+$/, "");
  if (name === undefined) return { named, arn: named };
  const arn = deps.group.view.secret(name)?.arn ?? unmintedArn(deps.identity, name);
  return { named, arn, arnIfAbsent: named };
}

/** Whether the caller is allowed the operation's action on a folder. */
export function mayOnFolder(
  call: CallerInState,
  operation: OperationName,
  prefix: string,
): boolean {
  return isMet(call, [{ action: policyAction(operation), resource: folderResource(call, prefix) }]);
}

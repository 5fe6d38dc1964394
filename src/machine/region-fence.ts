// What the place of a secret forbids, checked where every node does the same: a command that was
// planned before another region took over must not come through after it.
import { refuse } from "../contract/errors/errors.ts";
import { isReplica, explicitCopies } from "../secrets/placement.ts";
import type { SecretRecord, SecretTarget } from "../secrets/secret.ts";
import type { CommandKind } from "./command.ts";

/**
 * Refuses `replica_read_only` for a secret that another region decides about, and
 * `secret_has_replicas` for the deletion of one that others have copies of.
 */
export function refusalByPlace(
  secret: SecretRecord | undefined,
  command: SecretTarget & { readonly kind: CommandKind },
): ReturnType<typeof refuse> | undefined {
  // CreateSecret changes no secret that is there, and says so itself.
  if (secret === undefined) return undefined;
  if (secret.arn !== command.arn) return undefined;
  if (command.kind === "create_secret") return undefined;
  if (isReplica(secret)) return refuse("replica_read_only", {});
  const regions = explicitCopies(secret).map(({ region }) => region);
  if (command.kind !== "delete_secret" || regions.length === 0) return undefined;
  return refuse("secret_has_replicas", { name: secret.name, arn: secret.arn, regions });
}

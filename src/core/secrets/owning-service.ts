// Which service manages a secret. As in AWS this is a system tag, which no request can set or
// remove, so it travels with the secret through replication, failover and backups.
import type { SecretRecord } from "./secret.ts";
import { type ProducedKind, producedKinds } from "../../contract/secret-kinds.ts";
import { refuseCall } from "../../contract/errors/errors.ts";

export const owningServiceTag = "aws:secretsmanager:owningService";

export function owningServiceOf({ tags }: Pick<SecretRecord, "tags">): string | undefined {
  return tags?.find(({ key }) => key === owningServiceTag)?.value;
}

/** Undefined for a secret whose versions hold its value. */
export function producedKindOf(secret: Pick<SecretRecord, "tags">): ProducedKind | undefined {
  return producedKinds.get(owningServiceOf(secret));
}

export function hasStoredValue(secret: Pick<SecretRecord, "tags">): boolean {
  return producedKindOf(secret) === undefined;
}

/** Throws the error of the secret's kind. */
export function requireStoredValue(secret: SecretRecord | undefined): void {
  const kind = secret && producedKindOf(secret);
  if (kind !== undefined) throw refuseCall(kind.error, {});
}

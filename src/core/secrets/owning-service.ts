// Which service manages a secret. As in AWS this is a system tag, which no request can set or
// remove, so it travels with the secret through replication, failover and backups.
import type { SecretRecord } from "./secret.ts";
import { leaseService } from "../../contract/leases.ts";

export const owningServiceTag = "aws:secretsmanager:owningService";

export function owningServiceOf({ tags }: Pick<SecretRecord, "tags">): string | undefined {
  return tags?.find(({ key }) => key === owningServiceTag)?.value;
}

export function isLeased(secret: Pick<SecretRecord, "tags">): boolean {
  return owningServiceOf(secret) === leaseService;
}

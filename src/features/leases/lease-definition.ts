// Each version of a leased secret stores its settings, which hold no password. So they are
// replicated, backed up and watched like any value. GetSecretValue never returns them.
import { arnIn, secretRegionIn } from "../../base/arn.ts";
import { textOf } from "../../base/bytes.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { parseLeaseVersion, type LeaseVersion, leaseService } from "../../contract/leases.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import { decryptValue } from "../../core/services/keys/stored-value.ts";
import { owningServiceOf } from "../../core/secrets/owning-service.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { listIndexed } from "../../core/services/walk-secrets.ts";

export interface LeaseDefinition {
  readonly format: 1;
  /** The superuser's secret. Replication rules replicate it too, as for a rotation. */
  readonly masterarn: string;
  readonly databaseRole: string;
  readonly database?: string | undefined;
  readonly periodSeconds: number;
  readonly graceSeconds: number;
  readonly maxHolders: number;
  /** The encoded principal that the superuser's secret is read as. */
  readonly creator: string;
  /** Users that were revoked before their expiry, so that a replica knows them after a failover. */
  readonly revoked?: readonly string[] | undefined;
  /** The time of another region's theft, once the logins from before it have been dropped. */
  readonly clearedForTheft?: number | undefined;
}

export function isLeased(secret: Pick<SecretRecord, "tags">): boolean {
  return owningServiceOf(secret) === leaseService;
}

/** Throws `secret_not_leased`. */
export function currentPeriod(secret: SecretRecord): LeaseVersion {
  const period = isLeased(secret) ? parseLeaseVersion(secret.labels.get(currentLabel)) : undefined;
  if (period === undefined) throw refuseCall("secret_not_leased", {});
  return period;
}

/** `masterarn` is returned as an ARN of this region. Throws `decryption_failed`. */
export function definitionOf(deps: ServiceDeps, secret: SecretRecord): LeaseDefinition {
  const { name, arn, labels } = secret;
  const versionId = labels.get(currentLabel) ?? "";
  const stored = deps.group.view.sealedValue(name, versionId);
  if (stored === undefined || !isLeased(secret)) throw refuseCall("secret_not_leased", {});
  const call = { deps, keyring: requireKeyring(deps.keys) };
  using plaintext = decryptValue(call, { arn, versionId, kind: stored.kind }, stored);
  const definition = JSON.parse(textOf(plaintext.reveal()) ?? "") as LeaseDefinition;
  const { masterarn } = definition;
  const local = arnIn(masterarn, secretRegionIn(masterarn) ?? "", deps.identity.region);
  return { ...definition, masterarn: local };
}

/** Yields the leased secrets, with those that are scheduled for deletion. */
export async function* listLeasedSecrets(view: QueryView): AsyncGenerator<SecretRecord> {
  // A further tag whose value begins like the service's name would repeat a secret.
  const seen = new Set<string>();
  for await (const secret of listIndexed(view, "tag-value", leaseService)) {
    if (isLeased(secret) && secret.versions.size > 0 && !seen.has(secret.name)) yield secret;
    seen.add(secret.name);
  }
}

// A read of a leased secret, on any node.
import { textOf } from "../../base/bytes.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { parseLeaseVersion } from "../../contract/leases.ts";
import type { ResponseOf, RequestOf } from "../../contract/operations.ts";
import type { Lease } from "../../generated/record-types.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { supports } from "../../core/machine/feature-level.ts";
import { findFirstCredential } from "../../core/services/authorization/effective-policies.ts";
import { homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import { chooseVersion, type VersionChoice } from "../../core/secrets/queries/get-secret-value.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { openingMaterial } from "../../core/services/keys/key-of-secret.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { encodePrincipal, storedPrincipal } from "../../core/services/principal-codec.ts";
import { accessEnd, grantsToRead } from "./lease-access.ts";
import { hashOfSecret, holderOf, leaseRecordId, type Holder } from "./lease-names.ts";
import { leaseTables } from "./tables.ts";
import { isLeased } from "./lease-definition.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export interface WantedLogin extends Holder, Pick<Lease, "reader" | "isGranted"> {
  /** When the holder's access expires, if that is before the period's logins do. */
  readonly endsAt?: number | undefined;
}

/** The caller's login for the chosen version's period. Only the first read involves the leader. */
export async function readLease(
  issue: (caller: Caller, request: RequestOf<"IssueLease">) => Promise<void>,
  call: OperationCall,
  secret: SecretRecord,
  choice: VersionChoice,
): Promise<ResponseOf<"GetSecretValue">> {
  const { deps, caller } = call;
  const { arn, name } = secret;
  const { versionId, version, labels, period } = choosePeriod(call, secret, choice);
  // A disabled key stops reads, as for any secret.
  openingMaterial(call, version.keyRef);
  // Each credential has its own login, so that revoking one disturbs no program that has another.
  const credential = supports(deps.group.view, "loginCredentials")
    ? (findFirstCredential(caller.principal, deps.access.known) ?? "")
    : undefined;
  const holder = { ...holderOf(caller.principal), credential };
  const end = accessEnd(deps, caller, secret, period.expiresAt);
  // No expiry ever moves, so a holder whose access is extended gets another login.
  const expiresAt = end ?? period.expiresAt;
  const id = leaseRecordId({ hash: period.hash, expiresAt }, holder);
  const stored = (): Uint8Array | undefined => {
    const lease = readRecord(deps.group.view, leaseTables.lease, id);
    return lease?.state === "active" ? lease.sealedLogin : undefined;
  };
  let sealed = stored();
  if (sealed === undefined) {
    const wanted: WantedLogin = { ...holder, ...accessOf(call, secret, end) };
    await issue(caller, { name, versionId, holder: JSON.stringify(wanted) });
    await deps.group.readBarrier(caller);
    sealed = stored();
  }
  if (sealed === undefined) throw leaseUnavailable("it was revoked meanwhile");
  using login = call.keyring.openField("lease", id, sealed);
  deps.accessNotes.note(secret, versionId);
  const versionStages = labels.length === 0 ? undefined : labels;
  const secretString = textOf(login.reveal());
  return { arn, name, versionId, versionStages, createdDate: version.createdAt, secretString };
}

function accessOf({ deps, caller }: OperationCall, secret: SecretRecord, endsAt?: number) {
  const reader = textOf(encodePrincipal(storedPrincipal(caller.principal), caller));
  return { reader, isGranted: grantsToRead(deps, caller.principal, secret).length > 0, endsAt };
}

function choosePeriod({ deps }: OperationCall, secret: SecretRecord, choice: VersionChoice) {
  const chosen = chooseVersion(secret, choice);
  if (!chosen.ok) throw new RefusedError(chosen.refusal);
  // A replica does not learn of revocations, so it serves no login, not even an earlier one.
  if (isReplica(secret)) throw refuseCall("lease_elsewhere", { region: homeRegionOf(secret) });
  const { versionId, version, labels } = chosen.reply;
  const period = parseLeaseVersion(versionId);
  if (period !== undefined && period.expiresAt > deps.clock.now()) {
    return { versionId, version, labels, period };
  }
  throw labels.includes("AWSCURRENT")
    ? leaseUnavailable(`no new period has begun; see ${quotedCommand("doctor")}`)
    : refuseCall("version_not_found", { versionId });
}

export function leaseUnavailable(reason: string): RefusedError {
  return refuseCall("lease_unavailable", { reason });
}

/** Whether a purge would lose the settings that dropping the secret's users needs. */
export function mayHaveUsers(view: Pick<StateView, "record">, secret: SecretRecord): boolean {
  if (!isLeased(secret) || isReplica(secret) || secret.versions.size === 0) return false;
  const status = readRecord(view, leaseTables.leaseStatus, hashOfSecret(secret.arn));
  return secret.deletion === undefined || status?.clearedFor !== secret.deletion.requestedAt;
}

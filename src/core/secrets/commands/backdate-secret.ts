// Gives an imported secret the dates that it had at its source. Only a batch contains this step.
import type { EpochMs } from "../../../base/ids.ts";
import { accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import { changeTo, identityOf, isTarget } from "../change.ts";
import type { SecretChange, SecretRecord, SecretTarget, VersionId } from "../secret.ts";

export interface BackdateSecret extends SecretTarget {
  readonly kind: "backdate_secret";
  readonly createdAt: EpochMs | undefined;
  readonly changedAt: EpochMs | undefined;
  readonly versions: readonly { readonly versionId: VersionId; readonly createdAt: EpochMs }[];
}

/** A date in the future counts as now. Rejects with `secret_not_found`. */
export function backdateSecret(
  secret: SecretRecord | undefined,
  command: BackdateSecret,
  at: EpochMs,
): Outcome<SecretChange, SecretTarget> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  const past = (date: EpochMs): EpochMs => (date < at ? date : at);
  const dates = new Map(command.versions.map((each) => [each.versionId, past(each.createdAt)]));
  const versions = [...secret.versions]
    .map(([id, each]) => [id, { ...each, createdAt: dates.get(id) ?? each.createdAt }] as const)
    .sort(([, one], [, other]) => one.createdAt - other.createdAt);
  const successor = {
    ...secret,
    createdAt: past(command.createdAt ?? secret.createdAt),
    changedAt: past(command.changedAt ?? secret.changedAt),
    versions: new Map(versions),
  };
  return accept(changeTo(successor), identityOf(secret));
}

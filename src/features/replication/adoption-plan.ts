// These types describe how one secret's orphans are adopted. lost-state.ts makes the plan, and
// operations/orphan-batch.ts carries it out.
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { Change } from "../../core/services/secrets/batch-steps.ts";
import type { Orphan } from "../../generated/record-types.ts";

/** A listed orphan omits its encrypted value, so that a list of thousands takes little memory. */
export type ListedOrphan = Omit<Orphan, "sealedValue"> & { readonly id: string };

/** A value orphan stands for one lost version of a secret. */
export type ValueOrphan = ListedOrphan & { readonly versionId: string };

/** The lost state is a secret as it was just before a failover or a restore replaced it. */
export interface LostState {
  readonly record: SecretRecord;
  readonly policy: string | undefined;
  /** This list has every value orphan of the name, even those that an earlier failover left. */
  readonly values: readonly ValueOrphan[];
}

/** The adoption applies the plan and removes the secret's orphans, unless there is an obstacle. */
export interface AdoptionPlan {
  /** The change is absent if there is nothing to restore. Its new versions are in `versions`. */
  readonly change?: Change;
  /** The adoption decrypts these orphans, and adds each as a version with the given labels. */
  readonly versions?: readonly ValueOrphan[];
  /** If true, the change would replace a later one, so the caller must force it. */
  readonly isChangedSince?: boolean;
  /** The lost policy named the principals that have these unique IDs. */
  readonly principals?: readonly string[] | undefined;
  readonly warnings?: readonly string[];
  /** An obstacle completes the message "NAME is left out, because …". The orphans then stay. */
  readonly obstacle?: string;
}

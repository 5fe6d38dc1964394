// An orphan is a write that a failover or a restore has lost, and that the region retains until an
// operator adopts or discards it. To adopt an orphan is to apply the lost write again.
//
// These types describe the plan for one secret: either all of its orphans are adopted, in at most
// one change, or all of them stay. lost-state.ts makes the plan, and operations/orphan-batch.ts
// carries it out.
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
  /**
   * This is true if the secret has had another change that the lost state does not include. The
   * adoption would overwrite that change, so the caller must list the secret in `forced`.
   */
  readonly isChangedSince?: boolean;
  /**
   * Lists the unique IDs of the principals that the lost resource policy named. The adoption fails
   * if a name in that policy now belongs to a principal with another ID.
   */
  readonly principals?: readonly string[] | undefined;
  readonly warnings?: readonly string[];
  /** An obstacle completes the message "NAME is left out, because …". The orphans then stay. */
  readonly obstacle?: string;
}

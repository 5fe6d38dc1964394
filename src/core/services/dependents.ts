// What a feature contributes to the query in secrets/find-dependents.ts.
import type { QueryView } from "../machine/state-view.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import type { OperationCall } from "./operation-call.ts";

export interface Dependent {
  readonly kind: DependentKind;
  /** Names an environment's folder, a secret or a sync, even if the caller may not see it. */
  readonly name: string;
  /** This sentence says how it depends on the secret, and names only what the caller may see. */
  readonly sentence: string;
  /** Whether it is a protected environment. */
  readonly isProtected?: boolean | undefined;
  /** This is the folder of a sync. */
  readonly environment?: string;
  /** Whether it is a sync that is paused or failing, and so keeps an old value. */
  readonly isStopped?: boolean;
  /** Whether it may still read the secret. A revoked grant leaves its former holder's include. */
  readonly mayRead: () => boolean | Promise<boolean>;
}

/** A finder checks no permission of the caller, and audits no read. */
export type FindDependents = (
  call: OperationCall,
  secrets: ReadonlySet<string>,
) => Promise<readonly Dependent[]>;

/** Lists the secrets that may name a superuser. secrets/superusers.ts finds out which they name. */
type ListLogins = (view: QueryView) => AsyncIterable<SecretRecord>;

export interface DependentFinders {
  readonly environment?: FindDependents;
  readonly sync?: FindDependents;
  readonly rotation?: ListLogins;
  readonly lease?: ListLogins;
}

export type DependentKind = keyof DependentFinders;

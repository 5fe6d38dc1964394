// What the services need of the rest. Assembly hands in the real ones, tests their own.
import type { AuditFields } from "../audit/audit-event.ts";
import type { ServiceEventMembers, ServiceEventName } from "../audit/service-event.ts";
import type { RegionIdentity } from "../base/arn.ts";
import type { Clock } from "../base/clock.ts";
import type { Entropy } from "../base/entropy.ts";
import type { RegionMembership } from "../consensus/membership/region-membership.ts";
import type { RaftGroup } from "../consensus/raft-group.ts";
import { refuseCall } from "../contract/errors/errors.ts";
import type { DraftOf, PublicOperationName, ResponseOf } from "../contract/operations.ts";
import type { Keyring } from "../crypto/keyring.ts";
import type { SecretLimits } from "../secrets/secret.ts";
import type { AccessNotes } from "./access-notes.ts";
import type { AuthorizationParts, Authorize } from "./authorization/authorization.ts";
import type { Caller } from "./authorization/caller.ts";
import type { FunctionRules } from "./function-address.ts";

export interface ServiceParts {
  readonly group: RaftGroup;
  readonly membership: RegionMembership;
  readonly keys: KeyringHolder;
  readonly accessNotes: AccessNotes;
  readonly trail: NodeTrail;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly identity: RegionIdentity;
  readonly limits: ServiceLimits;
  readonly authorize: Authorize;
  /** What it decides on. */
  readonly access: AuthorizationParts;
  /** Which rotation functions there may be. */
  readonly functionRules: FunctionRules;
}

export interface ServiceLimits {
  readonly secret: SecretLimits;
  readonly secretsPerRegion: number;
}

/** The region's keys, once this node could open them. */
export interface KeyringHolder {
  keyring(): Keyring | undefined;
  status(): KeyStatus;
}

export type KeyStatus =
  | { readonly kind: "open" }
  /** The reason is for the operator of the node: nobody else is told. */
  | { readonly kind: "locked"; readonly reason: string };

// The region's keys, for what cannot be done without them.

/** Throws `node_locked`. */
export function requireKeyring(keys: KeyringHolder): Keyring {
  const keyring = keys.keyring();
  if (keyring !== undefined) return keyring;
  throw refuseCall("node_locked", {});
}

// Where the services tell of what nobody outside has asked for: what they do by themselves, and
// what one part of this program asks of them. What callers ask, the wires record.

export interface NodeTrail {
  /** Nobody waits for it. */
  tell(name: ServiceEventName, told?: AuditFields, members?: ServiceEventMembers): void;

  /**
   * Resolves when one record of each is on the disk: before what they tell of is done. Refuses
   * `audit_unavailable`.
   */
  tellFirst(name: ServiceEventName, each: readonly AuditFields[]): Promise<void>;

  /**
   * Carries out an operation that a part of this program asks for, under the same rules as if it
   * had come by a wire.
   */
  recorded<Name extends PublicOperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
    run: (caller: Caller) => Promise<ResponseOf<Name>>,
  ): Promise<ResponseOf<Name>>;
}

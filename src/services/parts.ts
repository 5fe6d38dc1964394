// What the services need of the rest. Assembly hands in the real ones, tests their own.
import type { RegionIdentity } from "../base/arn.ts";
import type { Clock } from "../base/clock.ts";
import type { Entropy } from "../base/entropy.ts";
import type { RaftGroup } from "../consensus/raft-group.ts";
import type { RegionMembership } from "../consensus/membership/region-membership.ts";
import type { Keyring } from "../crypto/keyring.ts";
import type { SecretLimits } from "../secrets/secret.ts";
import type { AccessNotes } from "./access-notes.ts";
import type { AuthorizationParts, Authorize } from "./authorization/authorization.ts";
import type { NodeTrail } from "./node-trail.ts";
import type { FunctionRules } from "./function-address.ts";
import { refuseCall } from "../contract/errors/errors.ts";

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

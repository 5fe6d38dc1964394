// The dependencies of the services. A node passes the real ones, and tests their own.
import type { AuditFields, ServiceEventMembers } from "../audit/audit-event.ts";
import type { RegionIdentity } from "../../base/arn.ts";
import type { Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";
import type { RegionMembership } from "../consensus/membership/region-membership.ts";
import type { NodeId } from "../../base/ids.ts";
import type { ForwardedResponse, ForwardedRequest, RaftGroup } from "../consensus/raft-group.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type {
  DraftOf,
  PublicOperationName,
  ResponseOf,
  OperationName,
} from "../../contract/operations.ts";
import type { Keyring } from "../crypto/keyring.ts";
import type { SecretLimits, SecretRecord, VersionId } from "../secrets/secret.ts";
import type { AuthorizationDeps, Authorize } from "./authorization/authorization.ts";
import type { Caller } from "./authorization/caller.ts";
import type { FunctionRules } from "./outbound-hosts.ts";
import type { Principal } from "../access/principal.ts";
import type { ContextTag } from "../access/access-attributes.ts";
import type { ServiceEventName } from "../../contract/service-events.ts";
import type { Extensions } from "./extensions.ts";

export interface ServiceDeps {
  readonly group: RaftGroup;
  readonly membership: RegionMembership;
  /** Sends a request to one member, which may be this node. Throws `RefusedError`. */
  readonly sendToMember: (node: NodeId, request: ForwardedRequest) => Promise<ForwardedResponse>;
  readonly keys: KeyringHolder;
  readonly accessNotes: {
    note(secret: SecretRecord, versionId: VersionId): void;
    /** The secret with the dates that this node has not reported yet. */
    shown(secret: SecretRecord): SecretRecord;
  };
  readonly callCounts: { count(by: Principal, tags: readonly ContextTag[] | undefined): void };
  readonly extensions: Extensions;
  readonly trail: NodeTrail;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly identity: RegionIdentity;
  /** The region's CA bundle, in PEM. */
  readonly ownCa: () => string;
  readonly limits: ServiceLimits;
  readonly authorize: Authorize;
  /** Set while a request is only simulated: its denials are not recorded. */
  readonly isSimulated?: true;
  /** The operation that is being served. A job has none. */
  readonly operation?: OperationName | undefined;
  /** Set during a request that says how its writes are to be checked against environments. */
  readonly writeOptions?: WriteOptions | undefined;
  /** The state that `authorize` decides on. */
  readonly access: AuthorizationDeps;
  /** Which rotation functions are allowed. */
  readonly functionRules: FunctionRules;
}

export interface ServiceLimits {
  readonly secret: SecretLimits;
  readonly secretsPerRegion: number;
}

/** The region's keys, once this node is unsealed. */
export interface KeyringHolder {
  keyring(): Keyring | undefined;
  status(): KeyStatus;
}

export type KeyStatus =
  | { readonly kind: "open" }
  /** The reason is shown only to the node's operator. */
  | { readonly kind: "locked"; readonly reason: string };

/** Throws `node_locked`. */
export function requireKeyring(keys: KeyringHolder): Keyring {
  const keyring = keys.keyring();
  if (keyring !== undefined) return keyring;
  throw refuseCall("node_locked", {});
}

// The audit log for background work and internal calls. Requests of callers are audited by the call
// pipeline.

export interface NodeTrail {
  /** Does not wait for the record to be durable. */
  record(name: ServiceEventName, fields?: AuditFields, members?: ServiceEventMembers): void;

  /** Resolves when the records are durable; call it before acting. Throws `audit_unavailable`. */
  recordFirst(name: ServiceEventName, each: readonly AuditFields[]): Promise<void>;

  /** Runs an operation for an internal caller, audited as if it had come over a transport. */
  recorded<Name extends PublicOperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
    run: (caller: Caller) => Promise<ResponseOf<Name>>,
  ): Promise<ResponseOf<Name>>;
}

/** Every request that can stop an environment has these two fields. */
export interface WriteOptions {
  readonly rejectBreaks?: boolean;
  readonly overrideProtection?: boolean;
  /** This is present only with `overrideProtection`. An owner passes a required review with it. */
  readonly overrideReason?: string | undefined;
  /** `rejectBreaks` also covers these lists of folders, which have no definition. */
  readonly plainEnvironments?: readonly { readonly folders?: readonly string[] }[] | undefined;
  /** Only ChangeSecrets has these two fields. */
  readonly protectProduction?: boolean | undefined;
  readonly allowedVariables?: readonly string[] | undefined;
  /** PutSecretValue has this field, and has checked that it is the running rotation's token. */
  readonly rotationToken?: string | undefined;
}

export function writeOptionsIn(request: object): WriteOptions | undefined {
  const fields: WriteOptions = request;
  const rejectBreaks = fields.rejectBreaks === true;
  const overrideProtection = fields.overrideProtection === true;
  const { plainEnvironments, protectProduction, allowedVariables, rotationToken } = fields;
  const reason = fields.overrideReason?.trim();
  const hasSwitch = rejectBreaks || overrideProtection || protectProduction;
  if (!hasSwitch && !rotationToken && !allowedVariables?.length) return undefined;
  return {
    rejectBreaks,
    overrideProtection,
    ...(overrideProtection && reason && { overrideReason: reason }),
    plainEnvironments,
    protectProduction,
    allowedVariables,
    rotationToken,
  };
}

// What only its service may do to a managed secret (AWS: "Secrets managed by other AWS services").
// Ownership only restricts: the service and everyone else still need their policies' permission.
import { hasSessionPolicy, type Principal } from "../../access/principal.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { ManagingService, PrincipalRecord } from "../../../generated/record-types.ts";
import {
  owningServiceOf,
  hasStoredValue,
  requireStoredValue,
} from "../../secrets/owning-service.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import type { CallerInState } from "../requirements.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

type Call = Pick<CallerInState, "deps" | "caller">;

const serviceNameForm = /^([a-z][a-z0-9-]{0,63})!/;

function registered({ deps }: Call, name: string): ManagingService | undefined {
  return readRecord(deps.group.view, recordTables.managingService, name);
}

/** Undefined if the principal is deleted or disabled. A new one of the same name does not count. */
export function principalOfService(
  { deps }: Call,
  service: ManagingService | undefined,
): PrincipalRecord | undefined {
  const record = service && deps.access.known.principal(service.principal)?.record;
  return record?.uniqueId === service?.uniqueId && record?.disabled === false ? record : undefined;
}

/**
 * A session with a session policy is not the service: rotations read other secrets with all of the
 * service's permissions, as the secret's value directs.
 */
function isService(caller: Principal, service: ManagingService | undefined): boolean {
  const uniqueId = caller.session?.role.uniqueId ?? caller.userId;
  return service !== undefined && uniqueId === service.uniqueId && !hasSessionPolicy(caller);
}

/** Throws `secret_managed`. The rotation engine calls as a node. */
export function requireOwner(call: Call, secret: SecretRecord): void {
  const name = owningServiceOf(secret);
  const { principal } = call.caller;
  if (name === undefined || principal.kind === "node" || !hasStoredValue(secret)) return;
  const service = registered(call, name);
  if (isService(principal, service)) return;
  const isGone = principalOfService(call, service) === undefined;
  throw refuseCall("secret_managed", { service: name, isGone });
}

/** Throws `secret_managed` if an active service other than the caller manages the secret. */
export function requireOwnerOrNone(call: Call, secret: SecretRecord): void {
  const name = owningServiceOf(secret);
  const service = name === undefined ? undefined : registered(call, name);
  if (principalOfService(call, service) !== undefined) requireOwner(call, secret);
}

/** The owner of a new secret: `SERVICE!` is reserved for it. Throws `secret_name_reserved`. */
export function ownerOfNew(call: Call, secretName: string): string | undefined {
  const name = serviceNameForm.exec(secretName)?.[1];
  const service = name === undefined ? undefined : registered(call, name);
  if (service === undefined) return undefined;
  if (!isService(call.caller.principal, service)) {
    throw refuseCall("secret_name_reserved", { service: service.name });
  }
  return service.name;
}

export interface Rotator {
  /** The principal that invokes the function and reads other secrets. Absent: the caller. */
  readonly principal?: Principal;
  /** The service's function, for a secret that has none yet. */
  readonly functionName?: string | undefined;
}

/** A managed secret rotates as its service, for every caller. Throws `secret_managed`. */
export function rotatorOf(call: Call, secret: SecretRecord): Rotator {
  const name = owningServiceOf(secret);
  if (name === undefined) return {};
  requireStoredValue(secret);
  const service = registered(call, name);
  const functionName = service?.rotationFunction;
  if (isService(call.caller.principal, service)) return { functionName };
  const record = principalOfService(call, service);
  if (record === undefined) throw refuseCall("secret_managed", { service: name, isGone: true });
  const { account } = call.deps.identity;
  return {
    principal: { arn: record.arn, account, kind: "user", userId: record.uniqueId },
    functionName,
  };
}

// What the operations on leased secrets require.
import { unmintedArn } from "../../base/arn.ts";
import type { OperationOf } from "../../contract/operations.ts";
import {
  onRegion,
  own,
  required,
  type Requirement,
  type RequirementTable,
  type Scope,
} from "../../core/services/requirements.ts";
import { definitionOf, isLeased } from "./lease-definition.ts";
import {
  onSecret,
  secretRequirements,
  toChange,
} from "../../core/services/secrets/requirements.ts";

/** Its reader could create the same users, so leases give their creator nothing new. */
function toReadSuperuser(scope: Scope, secretId: string | undefined): Iterable<Requirement> {
  return secretId === undefined
    ? []
    : required(secretRequirements, scope, "GetSecretValue", { secretId });
}

/** A denial shows a resource as its caller named it, and this caller has not. */
function unnamed(requirement: Requirement, arn: string): Requirement {
  if (!("action" in requirement) || requirement.resource?.named !== arn) return requirement;
  const arnIfAbsent = arn.replace(/[^:]*$/, "superuser");
  const resource = { ...requirement.resource, named: "<superuser>", arnIfAbsent };
  return { ...requirement, resource };
}

export const leaseRequirements: RequirementTable<OperationOf<"Leases"> | "IssueLease"> = {
  *CreateLeasedSecret(scope, { name, superuser }) {
    const arn = unmintedArn(scope.deps.identity, name ?? "");
    yield own(scope, name === undefined ? undefined : { named: name, arn, isNew: true });
    yield* required(secretRequirements, scope, "CreateSecret", { name: name ?? "" });
    yield* toReadSuperuser(scope, superuser);
  },
  *UpdateLeasedSecret(scope, request) {
    const { secret } = (yield* toChange(scope, request)) ?? {};
    if (secret === undefined || !isLeased(secret)) return;
    const superuser = request.superuser ?? definitionOf(scope.deps, secret).masterarn;
    for (const each of toReadSuperuser(scope, superuser)) {
      yield request.superuser === undefined ? unnamed(each, superuser) : each;
    }
  },
  ListLeases: onSecret,
  *RevokeLeases(scope, request) {
    yield* toChange(scope, request);
    if (request.forget === true) yield* onSecret({ ...scope, operation: "DeleteSecret" }, request);
  },
  IssueLease: onRegion,
};

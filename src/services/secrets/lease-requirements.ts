// What the operations on leased secrets require.
import { unmintedArn } from "../../base/arn.ts";
import type { OperationOf } from "../../contract/operations.ts";
import { isLeased } from "../../secrets/owning-service.ts";
import {
  onRegion,
  own,
  required,
  type Requirement,
  type RequirementTable,
  type Scope,
} from "../requirements.ts";
import { definitionOf } from "./lease-definition.ts";
import { onSecret, secretRequirements, toChange } from "./requirements.ts";

/** Its reader could create the same users, so leases give their creator nothing new. */
function toReadSuperuser(scope: Scope, secretId: string | undefined): Iterable<Requirement> {
  return secretId === undefined
    ? []
    : required(secretRequirements, scope, "GetSecretValue", { secretId });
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
    yield* toReadSuperuser(scope, request.superuser ?? definitionOf(scope.deps, secret).masterarn);
  },
  ListLeases: onSecret,
  *RevokeLeases(scope, request) {
    yield* toChange(scope, request);
    if (request.forget === true) yield* onSecret({ ...scope, operation: "DeleteSecret" }, request);
  },
  IssueLease: onRegion,
};

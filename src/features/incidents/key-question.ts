// ListSecretAccess also says who may use a key. This file tells such a question from one about a
// secret.
import { operations, type CallName, type RequestOf } from "../../contract/operations.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { operationOf } from "../../core/services/dispatch/simulated-request.ts";
import { invalid } from "../../contract/errors/invalid.ts";

type Query = Partial<Pick<RequestOf<"ListSecretAccess">, "secretId" | "action">>;

/** A key's ID could be a secret's name, so it needs an action of KMS to be taken for a key. */
export function keyAskedAbout({ group }: ServiceDeps, query: Query): string | undefined {
  const { secretId, action = "" } = query;
  if (secretId === undefined) return undefined;
  const isAlias = secretId.startsWith("alias/") && group.view.secret(secretId) === undefined;
  return isAlias || secretId.startsWith("arn:aws:kms:") || /^kms:/i.test(action)
    ? secretId
    : undefined;
}

/** Throws `validation_failed`. */
export function keyOperation(action = "Decrypt"): CallName {
  const operation = operationOf(action.includes(":") ? action : `holdfast:${action}`);
  const row = operation && operations[operation];
  if (operation !== undefined && row?.on === "arn" && row.action.startsWith("kms:")) {
    return operation;
  }
  throw invalid("action", "be an action on one key, such as kms:Encrypt");
}

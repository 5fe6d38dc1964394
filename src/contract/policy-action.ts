// What policies call an operation: `service:Action`.
import {
  isKeyOperation,
  isSecretOperation,
  operations,
  type KeyOperationName,
  type OperationName,
} from "./operations.ts";

/** The names that AWS KMS shares with Secrets Manager, and that one table cannot hold twice. */
const sharedNames: ReadonlyMap<KeyOperationName, string> = new Map<KeyOperationName, string>([
  ["TagKey", "TagResource"],
  ["UntagKey", "UntagResource"],
]);

/** Written once: a text that is put together for each call is hashed anew wherever it is sought. */
const actions = Object.fromEntries(
  Object.keys(operations).map((name) => [name, actionOf(name as OperationName)]),
) as Readonly<Record<OperationName, string>>;

export function policyAction(operation: OperationName): string {
  return actions[operation];
}

function actionOf(operation: OperationName): string {
  // As in the trust policies of AWS.
  if (operation === "AssumeRole") return "sts:AssumeRole";
  if (isSecretOperation(operation)) return `secretsmanager:${operation}`;
  if (isKeyOperation(operation)) return `kms:${sharedNames.get(operation) ?? operation}`;
  return `holdfast:${operation}`;
}

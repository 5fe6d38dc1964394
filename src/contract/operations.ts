// The one table of the operations, and the types that follow from it: those of Secrets Manager,
// those on keys, and ours on the members of a region and on who may do what. Source: the service
// model of AWS, secretsmanager 2017-10-17. The tests hold an extract of it, with every member,
// constraint and required list, and compare.
import { catalogueOperations } from "./catalogue-operations.ts";
import { accessOperations } from "./access-operations.ts";
import { backupOperations } from "./backup-operations.ts";
import { clusterOperations } from "./cluster-operations.ts";
import { governanceOperations } from "./governance-operations.ts";
import { keyOperations } from "./key-operations.ts";
import { nodeOperations } from "./node-operations.ts";
import type { Operation, OperationKind } from "./operation.ts";
import { rotationOperations } from "./rotation-operations.ts";
import { hasSensitive, type DraftStructureOf, type StructureOf } from "./shape.ts";
import { regionOperations } from "./region-operations.ts";
import { valueOperations } from "./value-operations.ts";

const secretOperations = {
  ...valueOperations,
  ...catalogueOperations,
  ...governanceOperations,
} as const satisfies Record<string, Operation>;

export const operations = {
  ...secretOperations,
  ...keyOperations,
  ...clusterOperations,
  ...backupOperations,
  ...rotationOperations,
  ...accessOperations,
  ...regionOperations,
  ...nodeOperations,
} as const satisfies Record<string, Operation>;

export type OperationName = keyof typeof operations;

/** Those that callers have; the others are for nodes only. */
export type PublicOperationName =
  | SecretOperationName
  | KeyOperationName
  | keyof typeof clusterOperations
  | keyof typeof backupOperations
  | keyof typeof regionOperations
  | keyof typeof rotationOperations
  | AccessOperationName;

export type AccessOperationName = keyof typeof accessOperations;

/** The 23 of AWS Secrets Manager. */
export type SecretOperationName = keyof typeof secretOperations;

/** Those of AWS KMS that there are here. */
export type KeyOperationName = keyof typeof keyOperations;

/** A request whose members are present and within the limits of the model. */
export type RequestOf<Name extends OperationName> = Name extends OperationName
  ? StructureOf<(typeof operations)[Name]["input"]>
  : never;

/** A request as it came in: nothing is known but the type of what is there. */
export type DraftOf<Name extends OperationName> = Name extends OperationName
  ? DraftStructureOf<(typeof operations)[Name]["input"]>
  : never;

export type ResponseOf<Name extends OperationName> = Name extends OperationName
  ? StructureOf<(typeof operations)[Name]["output"]>
  : never;

export const secretOperationNames = Object.keys(secretOperations) as readonly SecretOperationName[];
export const keyOperationNames = Object.keys(keyOperations) as readonly KeyOperationName[];
export const clusterOperationNames = Object.keys(
  clusterOperations,
) as readonly (keyof typeof clusterOperations)[];
export const backupOperationNames = Object.keys(
  backupOperations,
) as readonly (keyof typeof backupOperations)[];
export const regionOperationNames = Object.keys(
  regionOperations,
) as readonly (keyof typeof regionOperations)[];

export const rotationOperationNames = Object.keys(
  rotationOperations,
) as readonly (keyof typeof rotationOperations)[];
export const accessOperationNames = Object.keys(accessOperations) as readonly AccessOperationName[];

/** Those that callers have. */
export const publicOperationNames: readonly PublicOperationName[] = [
  ...secretOperationNames,
  ...keyOperationNames,
  ...clusterOperationNames,
  ...backupOperationNames,
  ...regionOperationNames,
  ...rotationOperationNames,
  ...accessOperationNames,
];

/** Every name there is. Sets, so that a name off the wire cannot meet `Object.prototype`. */
const secretNames: ReadonlySet<string> = new Set(secretOperationNames);
const keyNames: ReadonlySet<string> = new Set(keyOperationNames);
const allNames: ReadonlySet<string> = new Set(Object.keys(operations));
const revealingNames: ReadonlySet<string> = new Set(
  Object.entries(operations).flatMap(([name, { output }]) => (hasSensitive(output) ? [name] : [])),
);

/**
 * The operation that `text` names exactly, or nothing. Some are for nodes only: what comes off a
 * public wire is looked up among its own.
 */
export function operationNamed(text: string): OperationName | undefined {
  return allNames.has(text) ? (text as OperationName) : undefined;
}

/** The operation of Secrets Manager that `text` names exactly, or nothing. */
export function secretOperationNamed(text: string): SecretOperationName | undefined {
  return secretNames.has(text) ? (text as SecretOperationName) : undefined;
}

export function isSecretOperation(name: OperationName): name is SecretOperationName {
  return secretNames.has(name);
}

export function isKeyOperation(name: OperationName): name is KeyOperationName {
  return keyNames.has(name);
}

export function operationKind(name: OperationName): OperationKind {
  return operations[name].kind;
}

/** Whether its answer holds a secret: a value, or what somebody can sign in with. */
export function isRevealing(name: OperationName): boolean {
  return revealingNames.has(name);
}

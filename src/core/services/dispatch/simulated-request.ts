// Builds a simulated request from an action, a resource and condition keys. The operation's own
// requirement function then determines which permissions that request needs.
import { secretNameIn } from "../../../base/arn.ts";
import { utf8 } from "../../../base/bytes.ts";
import { awsActions } from "../../../contract/aws-actions.ts";
import { hasBatch } from "../../../contract/batch-limits.ts";
import { decodeConsoleRequest } from "../../../contract/codec.ts";
import { RefusedError, refuseCall } from "../../../contract/errors/errors.ts";
import {
  actionNamed,
  callNames,
  operations,
  publicOperationNamed,
  type CallName,
  type RequestOf,
} from "../../../contract/operations.ts";
import { folderOf } from "../../../contract/references.ts";
import { validateRequest } from "../../../contract/validate-request.ts";
import { entityNamed } from "../entity-names.ts";
import type { ServiceDeps } from "../deps.ts";
import { invalid } from "../../../contract/errors/invalid.ts";

export type AccessQuery = Pick<
  RequestOf<"TestAccess">,
  "action" | "resource" | "context" | "request"
>;

type Fields = Record<string, unknown>;

/** Operations by lower-case name: their action, `holdfast:OPERATION`, and AWS's other names. */
const operationsByAction = new Map<string, CallName>([
  ...awsActions
    .toReversed()
    .map(({ action, operation }) => [action.toLowerCase(), operation] as const),
  ...callNames.map((name) => [`holdfast:${name}`.toLowerCase(), name] as const),
  // If operations share an action, the one named after it wins, or else the first.
  ...callNames.toReversed().map((name) => [operations[name].action.toLowerCase(), name] as const),
  ...callNames
    .filter((name) => operations[name].action.endsWith(`:${name}`))
    .map((name) => [operations[name].action.toLowerCase(), name] as const),
]);
operationsByAction.delete("iam:passrole");

/**
 * Undefined for an action without an operation, such as kms:ReEncryptTo. Throws
 * `validation_failed`.
 */
export function operationOf(action: string): CallName | undefined {
  const operation = operationsByAction.get(action.toLowerCase());
  const isOfOurServices = /^(?:secretsmanager|kms|sts|holdfast|iam):(?!PassRole$)/i.test(action);
  if (operation !== undefined || actionNamed(action) !== undefined || !isOfOurServices) {
    return operation;
  }
  throw invalid("action", "be a known action, such as secretsmanager:GetSecretValue");
}

export interface SimulatedRequest {
  readonly request: Fields;
  /** The supplied condition keys that correspond to no request field, in lower case. */
  readonly keys: ReadonlyMap<string, readonly string[]>;
}

/** The request field that a condition key comes from, and the field's value. */
const fieldsOfKeys: ReadonlyMap<string, (values: readonly string[]) => Fields> = new Map<
  string,
  (values: readonly string[]) => Fields
>([
  [
    "secretsmanager:addreplicaregions",
    (all) => ({ addReplicaRegions: all.map((region) => ({ region })) }),
  ],
  ["secretsmanager:kmskeyarn", ([kmsKeyId]) => ({ kmsKeyId })],
  ["secretsmanager:kmskeyid", ([kmsKeyId]) => ({ kmsKeyId })],
  ["secretsmanager:rotateimmediately", ([value]) => ({ rotateImmediately: value === "true" })],
  ["secretsmanager:rotationlambdaarn", ([rotationLambdaArn]) => ({ rotationLambdaArn })],
  ["secretsmanager:versionid", ([versionId]) => ({ versionId })],
  ["secretsmanager:versionstage", ([versionStage]) => ({ versionStage })],
  ["sts:sourceidentity", ([sourceIdentity]) => ({ sourceIdentity })],
]);

const tagPrefix = /^aws:RequestTag\//i;

/** Throws `validation_failed` and `malformed_request`. */
export function simulatedRequest(
  deps: ServiceDeps,
  operation: CallName | undefined,
  query: AccessQuery,
): SimulatedRequest {
  const { context = [], request: json } = query;
  const keys = new Map<string, readonly string[]>();
  for (const { key, value = "" } of context) {
    keys.set(key.toLowerCase(), [...(keys.get(key.toLowerCase()) ?? []), value]);
  }
  if (operation === undefined) return { request: {}, keys };

  const given = json === undefined ? {} : validFields(operation, json);
  const target = targetField(deps, operation, query.resource ?? "*");
  const clash = Object.keys(target).find(
    (field) => field in given && field !== "changes" && Reflect.get(given, field) !== target[field],
  );
  if (clash !== undefined) {
    throw invalid("request", `not set ${clash} to another value than the resource`);
  }
  const request = {
    ...impliedFields(query.action, operation),
    ...fieldsFromKeys(operation, query, keys),
    ...target,
    ...given,
  };
  return { request, keys };
}

/**
 * Converts condition keys to request fields. Removes those keys from `keys`, so that they do not
 * apply to the other permissions that the request needs.
 */
function fieldsFromKeys(
  operation: CallName,
  { context = [], request }: AccessQuery,
  keys: Map<string, readonly string[]>,
): Fields {
  const tags = context
    .filter(({ key }) => tagPrefix.test(key))
    .map(({ key, value }) => ({ key: key.replace(tagPrefix, ""), value }));
  const derived: Fields = tags.length === 0 ? {} : { tags };
  // If the query has no request, assume that an operation that accepts a secret value has one.
  if (request === undefined) derived["secretString"] = "value";
  for (const [key, values] of keys) {
    const fields = fieldsOfKeys.get(key)?.(values);
    Object.assign(derived, fields);
    if (fields !== undefined || tagPrefix.test(key)) keys.delete(key);
  }
  return Object.fromEntries(
    Object.entries(derived).filter(([field]) => field in operations[operation].input),
  );
}

/** The fields, such as a trust policy, that make a request count as the given AWS action. */
function impliedFields(action: string, operation: CallName): Fields {
  const row = awsActions.find(
    (each) => each.operation === operation && each.action.toLowerCase() === action.toLowerCase(),
  );
  if (row === undefined) return {};
  const { kind, fields: [field] = [] } = row;
  if (field === undefined || field === "member") return { kind };
  const isList = operations[operation].input[field]?.shape.kind === "list";
  return { kind, [field]: isList ? [field === "tags" ? { key: "" } : ""] : "" };
}

/** The request fields that may hold each kind of resource. */
const targetFields: Readonly<Record<string, readonly string[]>> = {
  user: ["principal", "holder", "member"],
  role: ["principal", "holder", "role", "member"],
  group: ["group", "holder"],
  policy: ["policyName"],
  provider: ["provider", "principal"],
  alias: ["aliasName", "keyId", "sourceKeyId"],
};

const otherTargetFields = [
  "keyId",
  "targetKeyId",
  "sourceKeyId",
  "accessKeyId",
  "provider",
  "principal",
  "who",
  "role",
  "group",
  "name",
  "policyName",
];

/** Puts `resource` in its request field. Empty if the operation is always authorized on `*`. */
function targetField(deps: ServiceDeps, operation: CallName, resource: string): Fields {
  const { input, on } = operations[operation];
  if (resource === "*") return {};
  const plain = ["secretId", "id", "proposalId", "member"].find((field) => field in input);
  if (plain !== undefined) return { [plain]: resource };
  if (hasBatch(operation)) {
    return {
      ...("folder" in input && { folder: folderOf(nameIn(resource)) }),
      changes: [{ name: nameIn(resource), action: "put", versions: [{ secretString: "value" }] }],
    };
  }
  if (operations[operation].service === "Grants") return { prefix: nameIn(resource) };
  if (/^Create\w*Secret$/.test(operation)) return { name: nameIn(resource) };
  if (operation === "RecreateSecret") {
    return { name: nameIn(resource), ...(resource.startsWith("arn:") && { arn: resource }) };
  }
  return on === "arn" ? fieldOfKind(deps, operation, resource) : {};
}

function fieldOfKind({ identity }: ServiceDeps, operation: CallName, resource: string): Fields {
  const alias = /^(?:arn:aws:kms:[^/]*:)?(alias\/.*)$/s.exec(resource)?.[1];
  const { kind = alias === undefined ? "" : "alias", name } =
    entityNamed(identity.account, resource) ?? {};
  const field = [...(targetFields[kind] ?? []), ...otherTargetFields].find(
    (each) => each in operations[operation].input,
  );
  if (field === undefined) throw invalid("resource", "be of a kind that the action applies to");
  const values: Fields = {
    aliasName: alias,
    policyName: kind === "policy" ? name : resource,
    name: resource.replace(/^arn:.*:webhook\//, ""),
  };
  return { [field]: values[field] ?? resource };
}

function nameIn(secretId: string): string {
  return secretNameIn(secretId).replace(/-\?{6}$/, "");
}

/** The fields are validated as in the real request, but none is required. */
function validFields(operation: CallName, json: string): object {
  const draft = withoutEmptyLists(decodeConsoleRequest(operation, utf8(json)));
  const unknown = Object.keys(JSON.parse(json) as object).find(
    (field) => !Object.hasOwn(operations[operation].input, field),
  );
  if (unknown !== undefined) {
    throw invalid(
      "request",
      `have only fields of ${operation}: ${Object.keys(operations[operation].input).join(", ")}`,
    );
  }
  const name = publicOperationNamed(operation);
  try {
    if (name !== undefined) validateRequest(name, draft);
  } catch (error) {
    const refusal = error instanceof RefusedError ? error.refusal : undefined;
    if (refusal?.code !== "validation_failed") throw error;
    const violations = refusal.facts.violations.filter(
      (each) => !/^Value null at '\w+'/.test(each),
    );
    if (violations.length > 0) throw refuseCall("validation_failed", { violations });
  }
  return draft;
}

/** Drops empty lists to match gRPC, where an empty list and an absent one are the same. */
function withoutEmptyLists(fields: object): object {
  const cleaned = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.length === 0 ? undefined : value.map(cleaned);
    const isStructure = value instanceof Object && value.constructor === Object;
    return isStructure ? withoutEmptyLists(value) : value;
  };
  const entries = Object.entries(fields).map(([name, value]) => [name, cleaned(value)] as const);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

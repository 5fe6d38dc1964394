// The calls of AWS KMS, each translated to one operation of the Keys or the Encryption service.
import type { ApiErrors } from "../../api/api-request.ts";
import { internalError, wireStatus } from "../../api/wire-status.ts";
import { requestFromJson, responseText } from "../../../contract/codec.ts";
import {
  describeRefusal,
  refuseCall,
  type Refusal,
  type RefusalCode,
} from "../../../contract/errors/errors.ts";
import { jsonLimitsOf, parseGuardedJson } from "../../../contract/guarded-json.ts";
import { pendingWindowDays } from "../../../contract/limits.ts";
import type { OperationOf, ResponseOf } from "../../../contract/operations.ts";
import { digestOf } from "../../crypto/digest.ts";
import { internalErrorMessage, type AwsProtocol, type AwsResponse } from "./aws-json.ts";
import { unsupportedCall } from "./aws-unsupported.ts";
import { symmetricAlgorithm, toDataRequest } from "./kms-parameters.ts";
import { assert } from "../../../base/assert.ts";

type Json = Readonly<Record<string, unknown>>;
type Key = NonNullable<ResponseOf<"DescribeKey">["keyMetadata"]>;

type KmsOperation = OperationOf<"Keys" | "Encryption">;

interface Translation<Name extends KmsOperation = KmsOperation> {
  readonly operation: Name;
  /** The operation's request in AWS JSON. Default: the call's own. */
  request?(json: Json): Json;
  /** Returns an object, or its JSON text. Default: an empty object. */
  response?(response: ResponseOf<Name>, json: Json): Json | string;
}

function as<Name extends KmsOperation>(
  operation: Name,
  translation: Omit<Translation<Name>, "operation"> = {},
): Translation {
  return { operation, ...translation };
}

/** A call that returns a part of DescribeKey's response. */
function ofKey(response: (key: Key) => Json): Translation {
  return as("DescribeKey", { response: ({ keyMetadata = {} }) => response(keyMetadata) });
}

/** An operation of the Encryption service has AWS's own fields, but for those that never vary. */
function withData(operation: OperationOf<"Encryption">, ...algorithms: string[]): Translation {
  const fixed = algorithms.map((name) => `"${name}":"${symmetricAlgorithm}",`).join("");
  return as(operation, {
    request: toDataRequest,
    // Every response has a field, so the text goes on after its opening brace.
    response: (response) => `{${fixed}${responseText(operation, response).slice(1)}`,
  });
}

const policyName = "default";

const translations: Readonly<Record<string, Translation>> = {
  CreateKey: as("CreateKey", {
    request: (json) => withTags(requireSymmetric(json)),
    response: ({ keyMetadata = {} }) => ({ KeyMetadata: metadataOf(keyMetadata) }),
  }),
  Encrypt: withData("Encrypt", "EncryptionAlgorithm"),
  Decrypt: withData("Decrypt", "EncryptionAlgorithm"),
  ReEncrypt: withData("ReEncrypt", "SourceEncryptionAlgorithm", "DestinationEncryptionAlgorithm"),
  GenerateDataKey: withData("GenerateDataKey"),
  GenerateDataKeyWithoutPlaintext: withData("GenerateDataKeyWithoutPlaintext"),
  GenerateRandom: withData("GenerateRandom"),

  DescribeKey: ofKey((key) => ({ KeyMetadata: metadataOf(key) })),
  ListKeys: as("ListKeys", {
    response: ({ keys = [], nextMarker }) => ({
      Keys: keys.filter(exists).map(({ keyId, arn }) => ({ KeyId: keyId, KeyArn: arn })),
      ...page(nextMarker),
    }),
  }),
  UpdateKeyDescription: as("UpdateKeyDescription"),
  EnableKey: as("EnableKey"),
  DisableKey: as("DisableKey"),
  ScheduleKeyDeletion: as("ScheduleKeyDeletion", {
    // AWS schedules the deletion of a key that is in use, and has no parameter to force it.
    request: (json) => ({ ...json, Force: true }),
    response: ({ keyId, deletionDate, keyState }, json) => ({
      KeyId: keyId,
      DeletionDate: seconds(deletionDate),
      KeyState: keyState,
      PendingWindowInDays: json["PendingWindowInDays"] ?? pendingWindowDays.standard,
    }),
  }),
  CancelKeyDeletion: as("CancelKeyDeletion", { response: ({ keyId }) => ({ KeyId: keyId }) }),

  CreateAlias: as("CreateAlias"),
  UpdateAlias: as("UpdateAlias"),
  DeleteAlias: as("DeleteAlias"),
  ListAliases: as("ListAliases", {
    response: ({ aliases = [], nextMarker }) => ({
      Aliases: aliases.map(({ aliasName, aliasArn, targetKeyId }) => {
        return { AliasName: aliasName, AliasArn: aliasArn, TargetKeyId: targetKeyId };
      }),
      ...page(nextMarker),
    }),
  }),

  GetKeyPolicy: as("GetKeyPolicy", {
    request: requireDefaultPolicy,
    response: ({ policy }) => ({ Policy: policy, PolicyName: policyName }),
  }),
  PutKeyPolicy: as("PutKeyPolicy", { request: requireDefaultPolicy }),
  ListKeyPolicies: ofKey(() => ({ PolicyNames: [policyName], ...page() })),
  // Tools such as Ansible list the grants of every key. Holdfast has none of AWS's kind.
  ListGrants: ofKey(() => ({ Grants: [], ...page() })),

  EnableKeyRotation: as("EnableKeyRotation"),
  DisableKeyRotation: as("DisableKeyRotation"),
  RotateKeyOnDemand: as("RotateKeyOnDemand", {
    request: ({ KeyId }) => ({ KeyId }),
    response: ({ keyId }) => ({ KeyId: keyId }),
  }),
  GetKeyRotationStatus: ofKey(({ arn, keyState, rotationPeriodInDays, nextRotationDate }) => ({
    KeyId: arn,
    KeyRotationEnabled: rotationPeriodInDays !== undefined && keyState !== "PendingDeletion",
    RotationPeriodInDays: rotationPeriodInDays,
    NextRotationDate: seconds(nextRotationDate),
  })),
  ListKeyRotations: as("DescribeKey", {
    request: requireKnownMaterial,
    response: ({ keyMetadata = {} }, json) => ({
      Rotations: listRotations(keyMetadata, json["IncludeKeyMaterial"]),
      ...page(),
    }),
  }),

  TagResource: as("TagKey", { request: withTags }),
  UntagResource: as("UntagKey"),
  ListResourceTags: ofKey(({ tags = [] }) => ({
    Tags: tags.map(({ key, value }) => ({ TagKey: key, TagValue: value })),
    ...page(),
  })),
};

const targetPrefix = "TrentService.";

function actionIn(target: unknown): string | undefined {
  const isKms = typeof target === "string" && target.startsWith(targetPrefix);
  return isKms ? target.slice(targetPrefix.length) : undefined;
}

function translationOf(action = ""): Translation | undefined {
  return Object.hasOwn(translations, action) ? translations[action] : undefined;
}

export const kmsProtocol: AwsProtocol = {
  service: "kms",
  matches: (headers) => actionIn(headers["x-amz-target"]) !== undefined,
  operationOf: (headers) => translationOf(actionIn(headers["x-amz-target"]))?.operation,
  decoderFor(headers) {
    const action = actionIn(headers["x-amz-target"]);
    const translation = translationOf(action);
    if (translation === undefined) throw unsupportedCall("kms", action);
    const { operation } = translation;
    return (body) => {
      const json = objectOf(parseGuardedJson(body, jsonLimitsOf(operation)));
      const request = translation.request?.(json) ?? json;
      return {
        operation,
        draft: requestFromJson(operation, request),
        encode: (response) => encode(translation, response, json),
      };
    };
  },
  encodeError,
  errors: { describe: describeError, checkResponse: requireExisting },
};

function requireExisting({ keyMetadata: key }: ResponseOf<"DescribeKey">): void {
  if (key === undefined || exists(key)) return;
  assert(key.keyId !== undefined, "a key has an ID");
  throw refuseCall("kms_key_state", { keyId: key.keyId, state: "Destroyed" });
}

function encode(translation: Translation, response: object, json: Json): AwsResponse {
  const body = translation.response?.(response, json) ?? {};
  return { http: 200, body: typeof body === "string" ? body : JSON.stringify(body) };
}

/** In AWS, a destroyed key no longer exists. */
function exists({ keyState }: Key): boolean {
  return keyState !== "Destroyed";
}

function objectOf(json: unknown): Json {
  if (typeof json === "object" && json !== null && !Array.isArray(json)) return json as Json;
  throw refuseCall("malformed_request", { reason: "An object is expected." });
}

/** The only value that Holdfast supports for each of these key parameters. */
const symmetricKey: Json = {
  KeySpec: "SYMMETRIC_DEFAULT",
  CustomerMasterKeySpec: "SYMMETRIC_DEFAULT",
  KeyUsage: "ENCRYPT_DECRYPT",
  Origin: "AWS_KMS",
  MultiRegion: false,
  CustomKeyStoreId: undefined,
  XksKeyId: undefined,
};

function requireSymmetric(json: Json): Json {
  for (const [parameter, value] of Object.entries(symmetricKey)) {
    if ((json[parameter] ?? value) !== value) {
      throw refuseCall("kms_key_unsupported", { parameter });
    }
  }
  return json;
}

function requireDefaultPolicy(json: Json): Json {
  if ((json["PolicyName"] ?? policyName) === policyName) return json;
  throw refuseCall("validation_failed", { violations: [`PolicyName must be ${policyName}.`] });
}

const allMaterial = "ALL_KEY_MATERIAL";
const onlyRotations = "ROTATIONS_ONLY";

function requireKnownMaterial(json: Json): Json {
  const included = json["IncludeKeyMaterial"] ?? onlyRotations;
  if (included === allMaterial || included === onlyRotations) return json;
  const violation = `IncludeKeyMaterial must be ${allMaterial} or ${onlyRotations}.`;
  throw refuseCall("validation_failed", { violations: [violation] });
}

/** No rotation made a key's first material, so AWS lists it only on request, without a date. */
function listRotations({ arn, versions = [] }: Key, included: unknown): readonly Json[] {
  return versions.flatMap(({ version, creationDate }): Json[] => {
    if (version !== 1) return [{ KeyId: arn, RotationDate: seconds(creationDate) }];
    return included === allMaterial ? [{ KeyId: arn }] : [];
  });
}

function withTags(json: Json): Json {
  const { Tags: tags } = json;
  if (!Array.isArray(tags)) return json;
  const Tags = tags.map(objectOf).map(({ TagKey, TagValue }) => ({ Key: TagKey, Value: TagValue }));
  return { ...json, Tags };
}

function metadataOf(key: Key): Json {
  return {
    AWSAccountId: key.arn?.split(":")[4],
    KeyId: key.keyId,
    Arn: key.arn,
    CreationDate: seconds(key.creationDate),
    Enabled: key.keyState === "Enabled",
    Description: key.description ?? "",
    KeyState: key.keyState,
    DeletionDate: seconds(key.deletionDate),
    KeyManager: key.keyManager,
    CurrentKeyMaterialId:
      key.currentKeyMaterialId ?? materialId(key, key.versions?.at(-1)?.version),
    EncryptionAlgorithms: [symmetricAlgorithm],
    ...symmetricKey,
  };
}

/** A key without material for applications gets an ID that is derived from its secrets' version. */
function materialId({ keyId = "" }: Key, version: number | undefined): string | undefined {
  return version === undefined ? undefined : digestOf(`${keyId} ${version}`);
}

function page(NextMarker?: string): Json {
  return { NextMarker, Truncated: NextMarker !== undefined };
}

function seconds(epochMs: number | undefined): number | undefined {
  return epochMs === undefined ? undefined : epochMs / 1_000;
}

/** Where KMS names an error differently from Secrets Manager. */
const exceptions: Partial<Record<RefusalCode, string>> = {
  kms_key_not_found: "NotFoundException",
  kms_key_elsewhere: "NotFoundException",
  invalid_next_token: "InvalidMarkerException",
  reserved_tag_key: "TagException",
  duplicate_tag_key: "TagException",
  too_many_tags: "TagException",
  identities_elsewhere: "UnsupportedOperationException",
};

const exceptionsOfStates: Readonly<Record<string, string>> = {
  Disabled: "DisabledException",
  Destroyed: "NotFoundException",
};

function encodeError(refusal: Refusal | undefined): AwsResponse {
  const { http } = refusal === undefined ? internalError : wireStatus[refusal.code];
  const { exception, message } = describeError(refusal);
  return { http, body: JSON.stringify({ __type: exception, message }) };
}

function describeError(refusal: Refusal | undefined): ReturnType<ApiErrors["describe"]> {
  const { awsType, http } = refusal === undefined ? internalError : wireStatus[refusal.code];
  const own = refusal && exceptionOf(refusal);
  const exception = own ?? (http === 500 ? "KMSInternalException" : awsType);
  const text = refusal === undefined ? internalErrorMessage : describeRefusal(refusal);
  // Keys and secrets share their errors about tags.
  return { exception, message: own === "TagException" ? text.replace("secret", "key") : text };
}

function exceptionOf(refusal: Refusal): string | undefined {
  if (refusal.code === "kms_key_state") return exceptionsOfStates[refusal.facts.state];
  if (refusal.code === "kms_alias_invalid" && !refusal.facts.alias.startsWith("alias/")) {
    return "ValidationException";
  }
  return exceptions[refusal.code];
}

// The operations on KMS-like keys: names, members and limits are those of AWS KMS (2014-11-01)
// where it has them. Only gRPC has them here.
import { rotationPeriodDays, pendingWindowDays } from "./limits.ts";
import { nextToken, resourcePolicy, tagKey, tags } from "./member-shapes.ts";
import { operation } from "./operation.ts";
import {
  boolean,
  integer,
  listOf,
  optional,
  required,
  structure,
  text,
  timestamp,
} from "./shape.ts";

const keyId = text({ min: 1, max: 2048 });
const aliasName = text({ min: 1, max: 256 });
const description = text({ max: 8192 });
const days = ({ least, most }: { readonly least: number; readonly most: number }) =>
  integer({ min: least, max: most });

const keyMetadata = structure({
  keyId: optional(keyId),
  arn: optional(keyId),
  aliases: optional(listOf(aliasName)),
  description: optional(description),
  keyState: optional(text()),
  keyManager: optional(text()),
  creationDate: optional(timestamp),
  deletionDate: optional(timestamp),
  rotationPeriodInDays: optional(integer()),
  nextRotationDate: optional(timestamp),
  versions: optional(
    listOf(structure({ version: optional(integer()), creationDate: optional(timestamp) })),
  ),
  tags: optional(tags),
  rewrapping: optional(boolean),
});

const ofKey = { keyId: required(keyId) } as const;
const ofAlias = { aliasName: required(aliasName), targetKeyId: required(keyId) } as const;

export const keyOperations = {
  CreateKey: operation(
    "write",
    {
      description: optional(description),
      policy: optional(resourcePolicy),
      tags: optional(tags),
      aliasName: optional(aliasName),
    },
    { keyMetadata: optional(keyMetadata) },
  ),
  DescribeKey: operation("read", ofKey, { keyMetadata: optional(keyMetadata) }),
  ListKeys: operation(
    "read",
    { limit: optional(integer({ min: 1, max: 1_000 })), marker: optional(nextToken) },
    { keys: optional(listOf(keyMetadata)), nextMarker: optional(nextToken) },
  ),
  UpdateKeyDescription: operation("write", { ...ofKey, description: required(description) }, {}),
  TagKey: operation("write", { ...ofKey, tags: required(tags) }, {}),
  UntagKey: operation("write", { ...ofKey, tagKeys: required(listOf(tagKey)) }, {}),
  CreateAlias: operation("write", ofAlias, {}),
  UpdateAlias: operation("write", ofAlias, {}),
  DeleteAlias: operation("write", { aliasName: required(aliasName) }, {}),
  GetKeyPolicy: operation("read", ofKey, { policy: optional(resourcePolicy) }),
  PutKeyPolicy: operation("write", { ...ofKey, policy: required(resourcePolicy) }, {}),
  EnableKey: operation("write", ofKey, {}),
  DisableKey: operation("write", ofKey, {}),
  ScheduleKeyDeletion: operation(
    "write",
    { ...ofKey, pendingWindowInDays: optional(days(pendingWindowDays)), force: optional(boolean) },
    {
      keyId: optional(keyId),
      deletionDate: optional(timestamp),
      keyState: optional(text()),
      secrets: optional(listOf(text())),
    },
  ),
  CancelKeyDeletion: operation("write", ofKey, { keyId: optional(keyId) }),
  RotateKeyOnDemand: operation(
    "write",
    { ...ofKey, destroyRetired: optional(boolean) },
    { keyId: optional(keyId), version: optional(integer()) },
  ),
  EnableKeyRotation: operation(
    "write",
    { ...ofKey, rotationPeriodInDays: optional(days(rotationPeriodDays)) },
    {},
  ),
  DisableKeyRotation: operation("write", ofKey, {}),
} as const;

// The operations on how secrets are rotated. AWS has nothing like them: they are ours, and only
// gRPC has them.
import {
  longSecretName,
  nextToken,
  rotationLambdaArn,
  rotationRules,
  secretArn,
  secretId,
  versionId,
} from "./member-shapes.ts";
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

const functionName = text({ min: 1, max: 64, pattern: "[a-zA-Z0-9_-]+" });
const functionUrl = text({ min: 1, max: 2048 });
const functionAddress = text({ min: 1, max: 512 });
const certificates = text({ min: 1, max: 65_536 });

const summary = structure({
  name: optional(longSecretName),
  arn: optional(secretArn),
  enabled: optional(boolean),
  state: optional(text()),
  step: optional(text()),
  attempts: optional(integer()),
  problem: optional(text()),
  dueDate: optional(timestamp),
  nextRotationDate: optional(timestamp),
  lastRotatedDate: optional(timestamp),
});

const moment = structure({
  date: optional(timestamp),
  attempt: optional(integer()),
  step: optional(text()),
  outcome: optional(text()),
  reason: optional(text()),
});

const timeline = structure({
  versionId: optional(versionId),
  purpose: optional(text()),
  startedDate: optional(timestamp),
  moments: optional(listOf(moment)),
});

const listRotations = operation(
  "read",
  {
    failed: optional(boolean),
    maxResults: optional(integer({ min: 1, max: 100 })),
    nextToken: optional(nextToken),
  },
  { rotations: optional(listOf(summary)), nextToken: optional(nextToken) },
);

const describeRotation = operation(
  "read",
  { secretId: required(secretId) },
  {
    rotation: optional(summary),
    rotationLambdaArn: optional(rotationLambdaArn),
    rotationRules: optional(rotationRules),
    timelines: optional(listOf(timeline)),
  },
);

const checkRotation = operation(
  "lead",
  { secretId: required(secretId), rotationLambdaArn: optional(rotationLambdaArn) },
  {
    passed: optional(boolean),
    findings: optional(
      listOf(structure({ verdict: optional(text()), sentence: optional(text()) })),
    ),
  },
);

const retryRotation = operation(
  "write",
  { secretId: required(secretId) },
  { versionId: optional(versionId) },
);

const abandonRotation = operation(
  "write",
  { secretId: required(secretId) },
  { versionId: optional(versionId) },
);

const registerRotationFunction = operation(
  "write",
  {
    name: required(functionName),
    url: optional(functionUrl),
    grpc: optional(functionAddress),
    builtin: optional(functionName),
    authorities: optional(certificates),
  },
  { arn: optional(rotationLambdaArn) },
);

const listRotationFunctions = operation(
  "read",
  {},
  {
    functions: optional(
      listOf(
        structure({
          name: optional(functionName),
          arn: optional(rotationLambdaArn),
          url: optional(functionUrl),
          grpc: optional(functionAddress),
          builtin: optional(functionName),
        }),
      ),
    ),
  },
);

const removeRotationFunction = operation("write", { name: required(functionName) }, {});

export const rotationOperations = {
  ListRotations: listRotations,
  DescribeRotation: describeRotation,
  CheckRotation: checkRotation,
  RetryRotation: retryRotation,
  AbandonRotation: abandonRotation,
  RegisterRotationFunction: registerRotationFunction,
  ListRotationFunctions: listRotationFunctions,
  RemoveRotationFunction: removeRotationFunction,
} as const;

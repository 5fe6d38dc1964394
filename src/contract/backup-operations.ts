// The operations that bring a secret back from a backup. Only gRPC has them.
import {
  clientRequestToken,
  description,
  kmsKeyId,
  longSecretName,
  secretId,
  secretNamed,
  secretType,
  tags,
} from "./member-shapes.ts";
import { operation } from "./operation.ts";
import { optional, required } from "./shape.ts";

const recreateSecret = operation(
  "write",
  {
    name: required(longSecretName),
    arn: required(secretId, "ARN"),
    clientRequestToken: optional(clientRequestToken),
    description: optional(description),
    kmsKeyId: optional(kmsKeyId),
    tags: optional(tags),
    type: optional(secretType),
  },
  secretNamed,
);

export const backupOperations = { RecreateSecret: recreateSecret } as const;

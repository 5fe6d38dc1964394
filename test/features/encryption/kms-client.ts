// The AWS SDK's client of KMS for a whole node, with an explicit endpoint and no retries.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { KMS } from "@aws-sdk/client-kms";
import type { DevNode } from "../../cli/dev-node.ts";

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Signs as the administrator, unless other credentials are given. */
export function connectToKms(node: DevNode, credentials?: AwsCredentials): KMS {
  const variable = (name: string): string => node.environment[name] ?? assert.fail(name);
  return new KMS({
    endpoint: variable("AWS_ENDPOINT_URL_KMS"),
    region: "us-east-1",
    maxAttempts: 1,
    credentials: credentials ?? {
      accessKeyId: variable("AWS_ACCESS_KEY_ID"),
      secretAccessKey: variable("AWS_SECRET_ACCESS_KEY"),
    },
    requestHandler: {
      httpsAgent: { ca: readFileSync(variable("AWS_CA_BUNDLE")), keepAlive: false },
    },
  });
}

/** Returns "ok", or the name of the exception that the client got. */
export function exceptionOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "ok",
    (error: unknown) => (error as Error).name,
  );
}

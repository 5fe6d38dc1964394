// The variables of an admin.env, for the command line and the AWS SDKs.
import type { AccessKeyPair } from "../../core/crypto/credential-text.ts";

type FirstCredentials = AccessKeyPair & { readonly token: string };

export const trustVariables = ["HOLDFAST_CA_FILE", "AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"];

export function credentialVariables(credentials: FirstCredentials): Record<string, string> {
  return {
    HOLDFAST_TOKEN: credentials.token,
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  };
}

/** Without `caFile`, clients use the system's trust store. */
export function connectionVariables(
  region: string,
  { grpc, https }: { readonly grpc: string; readonly https: string },
  caFile: string | undefined,
): Record<string, string> {
  return {
    HOLDFAST_ENDPOINT: grpc,
    HOLDFAST_REGION: region,
    AWS_ENDPOINT_URL_SECRETS_MANAGER: `https://${https}`,
    AWS_ENDPOINT_URL_STS: `https://${https}`,
    AWS_ENDPOINT_URL_IAM: `https://${https}`,
    AWS_ENDPOINT_URL_KMS: `https://${https}`,
    AWS_REGION: region,
    AWS_DEFAULT_REGION: region,
    ...(caFile !== undefined && Object.fromEntries(trustVariables.map((name) => [name, caFile]))),
  };
}

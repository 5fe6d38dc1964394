// A key program for AWS KMS: Encrypt and Decrypt with a symmetric key, signed with SigV4.
import { Command, Option } from "commander";

import {
  jsonField,
  KeyProgramError,
  runKeyProgram,
  send,
  serviceUrl,
  type KeyService,
  readSetting,
} from "./key-program.ts";
import type { OutboundResponse } from "../../base/outbound-http.ts";
import {
  awsCredentials,
  isMetadataDisabled,
  variablesOf,
  type AwsCredentials,
} from "../../core/aws/credentials.ts";
import { signedHeaders } from "../../core/aws/sign.ts";

interface KmsOptions {
  readonly keyId: string;
  readonly region?: string;
  readonly endpoint?: string;
  readonly caFile?: string;
}

const variable = variablesOf(process.env);

export function runAwsKms(): Promise<number> {
  const command = new Command("holdfast-aws-kms").description(
    "wrap and unwrap a Holdfast unseal key with an AWS KMS key",
  );
  const options = [
    new Option("--key-id <key>", "ARN, id or alias").env("AWS_KMS_KEY_ID").makeOptionMandatory(),
    new Option("--region <name>", "the AWS region, unless the key is an ARN").env("AWS_REGION"),
    new Option("--endpoint <url>", "in place of AWS's").env("AWS_ENDPOINT_URL_KMS"),
    new Option("--ca-file <file>", "the CA bundle to trust").env("AWS_CA_BUNDLE"),
  ];
  for (const option of options) command.addOption(option);
  return runKeyProgram(command, (region) => connect(command.opts<KmsOptions>(), region));
}

async function connect(options: KmsOptions, holdfastRegion: string): Promise<KeyService> {
  const { keyId, caFile } = options;
  const region = awsRegionOf(options);
  const domain = region.startsWith("cn-") ? "amazonaws.com.cn" : "amazonaws.com";
  const url = serviceUrl(
    options.endpoint ?? variable("AWS_ENDPOINT_URL") ?? `https://kms.${region}.${domain}`,
  );
  if (url.pathname !== "/") throw new KeyProgramError("The KMS endpoint must not have a path.");
  const credentials = await credentialsFor(region, caFile);
  const call = async (operation: string, input: object, output: string): Promise<string> => {
    const context = { "holdfast:region": holdfastRegion };
    const body = JSON.stringify({ KeyId: keyId, EncryptionContext: context, ...input });

    const unsigned = {
      "content-type": "application/x-amz-json-1.1",

      "x-amz-target": `TrentService.${operation}`,
    };
    const request = { method: "POST", url, headers: unsigned, body };
    const headers = await signedHeaders(request, credentials, { region, service: "kms" });
    const response = await send(url, { method: "POST", headers, body, caFile });
    const value = jsonField(response.body, output);
    if (response.status === 200 && typeof value === "string") return value;
    throw new KeyProgramError(`kms:${operation} with ${keyId} failed: ${causeOf(response)}`);
  };
  return {
    wrap: (key) => call("Encrypt", { Plaintext: key.toString("base64") }, "CiphertextBlob"),
    unwrap: async (wrapped) =>
      Buffer.from(await call("Decrypt", { CiphertextBlob: wrapped }, "Plaintext"), "base64"),
  };
}

async function credentialsFor(region: string, caFile: string | undefined): Promise<AwsCredentials> {
  if (variable("AWS_ACCESS_KEY_ID")?.startsWith("HFKA") === true) {
    throw new KeyProgramError(
      "AWS_ACCESS_KEY_ID holds an access key of Holdfast, not of AWS. Start the node from a shell that has not sourced a Holdfast env file.",
    );
  }
  const ca = caFile === undefined ? undefined : readSetting(caFile);
  const noInstanceRole = isMetadataDisabled(variable)
    ? "AWS_EC2_METADATA_DISABLED is set"
    : undefined;
  return awsCredentials({ variable, region, ca, noInstanceRole }).catch((error: unknown) => {
    throw new KeyProgramError(`${(error as Error).message}.`);
  });
}

function awsRegionOf({ keyId, region }: KmsOptions): string {
  const found = /^arn:[^:]+:kms:([^:]+):/.exec(keyId)?.[1] ?? region;
  if (found !== undefined && /^[a-z0-9-]+$/.test(found)) return found;
  throw new KeyProgramError("No AWS region. Name the key by its ARN, or give --region.");
}

function causeOf({ status, body }: OutboundResponse): string {
  const [type, ...messages] = ["__type", "message", "Message"].map((name) => jsonField(body, name));
  if (typeof type !== "string") return `status ${status}, and not a response of KMS.`;
  // AWS echoes the canonical request after a wrong signature, and that holds the session token.
  const [message = ""] = (messages.find((each) => typeof each === "string") ?? "").split("\n");
  return `${type.replace(/^.*#/, "")} ${message}`.trim();
}

// A key program for AWS KMS: Encrypt and Decrypt with a symmetric key, signed with SigV4.
import { Command, Option } from "commander";
import { hex, utf8 } from "../../base/bytes.ts";
import {
  canonicalRequest,
  scopeText,
  sha256Hex,
  sign,
  signingKey,
  stringToSign,
  formatSignedTime,
  type Scope,
} from "../../api/auth/signature.ts";
import { awsCredentials, awsEndpoint, type AwsCredentials } from "./aws-credentials.ts";
import {
  jsonField,
  KeyProgramError,
  runKeyProgram,
  send,
  serviceUrl,
  type HttpResponse,
  type KeyService,
} from "./key-program.ts";

interface KmsOptions {
  readonly keyId: string;
  readonly region?: string;
  readonly endpoint?: string;
  readonly caFile?: string;
}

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
  const url = serviceUrl(options.endpoint ?? awsEndpoint("kms", region));
  if (url.pathname !== "/") throw new KeyProgramError("The KMS endpoint must not have a path.");
  const credentials = await awsCredentials({ region, caFile });
  const call = async (operation: string, input: object, output: string): Promise<string> => {
    const context = { "holdfast:region": holdfastRegion };
    const body = JSON.stringify({ KeyId: keyId, EncryptionContext: context, ...input });
    const scope = { time: formatSignedTime(Date.now()), region, service: "kms" };
    const unsigned = {
      "content-type": "application/x-amz-json-1.1",
      host: url.host,
      "x-amz-target": `TrentService.${operation}`,
    };
    const headers = signedHeaders(unsigned, body, { credentials, scope });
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

function awsRegionOf({ keyId, region }: KmsOptions): string {
  const found = /^arn:[^:]+:kms:([^:]+):/.exec(keyId)?.[1] ?? region;
  if (found !== undefined && /^[a-z0-9-]+$/.test(found)) return found;
  throw new KeyProgramError("No AWS region. Name the key by its ARN, or give --region.");
}

function signedHeaders(
  unsigned: Readonly<Record<string, string>>,
  body: string,
  { credentials, scope }: { readonly credentials: AwsCredentials; readonly scope: Scope },
): Record<string, string> {
  const { accessKeyId, secretAccessKey, sessionToken } = credentials;
  const headers = new Map(Object.entries(unsigned)).set("x-amz-date", scope.time);
  if (sessionToken !== undefined) headers.set("x-amz-security-token", sessionToken);
  const names = [...headers.keys()].sort();
  const request = canonicalRequest({ headers, signedHeaders: names, bodySha256: sha256Hex(body) });
  const signature = sign(signingKey(utf8(secretAccessKey), scope), stringToSign(scope, request));
  const credential = `${accessKeyId}/${scopeText(scope)}`;
  return {
    ...Object.fromEntries(headers),
    authorization: `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=${names.join(";")}, Signature=${hex(signature)}`,
  };
}

function causeOf({ status, body }: HttpResponse): string {
  const [type, ...messages] = ["__type", "message", "Message"].map((name) => jsonField(body, name));
  if (typeof type !== "string") return `status ${status}, and not a response of KMS.`;
  // AWS echoes the canonical request after a wrong signature, and that holds the session token.
  const [message = ""] = (messages.find((each) => typeof each === "string") ?? "").split("\n");
  return `${type.replace(/^.*#/, "")} ${message}`.trim();
}

// AWS credentials from the sources that a server has, in the order of AWS's SDKs: the environment,
// the shared credentials file, a web identity (EKS), the container endpoint (ECS, EKS Pod Identity)
// and the instance role (EC2, IMDSv2).
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import {
  jsonField,
  KeyProgramError,
  readSetting,
  send,
  serviceUrl,
  type HttpResponse,
} from "./key-program.ts";

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
}

export interface AwsSettings {
  readonly region: string;
  readonly caFile?: string | undefined;
}

/** The link-local addresses at which ECS and EKS serve credentials over plain HTTP. */
const containerHosts = ["169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"];
const metadataTimeoutMs = 2_000;

export async function awsCredentials(settings: AwsSettings): Promise<AwsCredentials> {
  const found =
    fromEnvironment() ?? fromFile() ?? (await fromWebIdentity(settings)) ?? (await fromContainer());
  if (found !== undefined) return found;
  const missing = "No AWS credentials in the environment or the shared credentials file";
  if (variable("AWS_EC2_METADATA_DISABLED")?.toLowerCase() === "true") {
    throw new KeyProgramError(`${missing}, and AWS_EC2_METADATA_DISABLED is set.`);
  }
  const endpoint = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") ?? "http://169.254.169.254";
  return instanceCredentials(endpoint).catch((error: unknown) => {
    throw new KeyProgramError(`${missing}, and no instance role. ${(error as Error).message}`);
  });
}

/** A service's endpoint: from the variables that the SDKs read, or AWS's own. */
export function awsEndpoint(service: "kms" | "sts", region: string): string {
  const domain = region.startsWith("cn-") ? "amazonaws.com.cn" : "amazonaws.com";
  return (
    variable(`AWS_ENDPOINT_URL_${service.toUpperCase()}`) ??
    variable("AWS_ENDPOINT_URL") ??
    `https://${service}.${region}.${domain}`
  );
}

function variable(name: string): string | undefined {
  const value = process.env[name]?.trim();
  return value === "" ? undefined : value;
}

function credentialsOf(id: unknown, secret: unknown, token: unknown): AwsCredentials | undefined {
  if (typeof id !== "string" || typeof secret !== "string") return undefined;
  const sessionToken = typeof token === "string" ? token : undefined;
  return { accessKeyId: id, secretAccessKey: secret, sessionToken };
}

function fromEnvironment(): AwsCredentials | undefined {
  const id = variable("AWS_ACCESS_KEY_ID");
  if (id?.startsWith("HFKA") === true) {
    throw new KeyProgramError(
      "AWS_ACCESS_KEY_ID holds an access key of Holdfast, not of AWS. Start the node from a shell that has not sourced a Holdfast env file.",
    );
  }
  return credentialsOf(id, variable("AWS_SECRET_ACCESS_KEY"), variable("AWS_SESSION_TOKEN"));
}

function fromFile(): AwsCredentials | undefined {
  const file = variable("AWS_SHARED_CREDENTIALS_FILE") ?? join(homedir(), ".aws/credentials");
  const profile = variable("AWS_PROFILE");
  const lines = existsSync(file) ? readSetting(file).split("\n") : [];
  const values = sectionOf(lines, profile ?? "default");
  const found = credentialsOf(
    values.get("aws_access_key_id"),
    values.get("aws_secret_access_key"),
    values.get("aws_session_token"),
  );
  if (found !== undefined || profile === undefined) return found;
  throw new KeyProgramError(`${file} has no access key for the profile "${profile}".`);
}

function sectionOf(lines: readonly string[], name: string): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  let section: string | undefined;
  for (const line of lines) {
    section = /^\s*\[(.*?)\]/.exec(line)?.[1]?.trim() ?? section;
    const [, key = "", value = ""] = /^\s*(\w+)\s*=\s*(\S+)/.exec(line) ?? [];
    if (section === name) values.set(key.toLowerCase(), value);
  }
  return values;
}

async function fromWebIdentity({
  region,
  caFile,
}: AwsSettings): Promise<AwsCredentials | undefined> {
  const [tokenFile, role] = [variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN")];
  if (tokenFile === undefined || role === undefined) return undefined;
  const form = new URLSearchParams({
    Action: "AssumeRoleWithWebIdentity",
    Version: "2011-06-15",
    RoleArn: role,
    RoleSessionName: variable("AWS_ROLE_SESSION_NAME") ?? "holdfast",
    WebIdentityToken: readSetting(tokenFile),
  });
  const { status, body } = await send(serviceUrl(awsEndpoint("sts", region)), {
    method: "POST",
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: form.toString(),
    caFile,
  });
  const element = (name: string): string | undefined =>
    new RegExp(`<${name}>([^<]*)</${name}>`).exec(body)?.[1]?.trim();
  const [id, secret, token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map(element);
  const found = credentialsOf(id, secret, token);
  if (found !== undefined) return found;
  throw new KeyProgramError(
    `Cannot assume ${role} (${element("Code") ?? status}): ${element("Message") ?? "no credentials"}`,
  );
}

async function fromContainer(): Promise<AwsCredentials | undefined> {
  const path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  const address =
    path === undefined
      ? variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")
      : `http://169.254.170.2${path}`;
  if (address === undefined) return undefined;
  const isLinkLocal = URL.canParse(address) && containerHosts.includes(new URL(address).hostname);
  const url = isLinkLocal ? new URL(address) : serviceUrl(address);
  const tokenFile = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
  const authorization =
    tokenFile === undefined
      ? variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")
      : readSetting(tokenFile);
  const headers = authorization === undefined ? {} : { authorization };
  return credentialsIn(await send(url, { method: "GET", headers }), url);
}

export async function instanceCredentials(endpoint: string): Promise<AwsCredentials> {
  const timeoutMs = metadataTimeoutMs;
  const tokenUrl = new URL("/latest/api/token", endpoint);
  const lifetime = { "x-aws-ec2-metadata-token-ttl-seconds": "60" };
  const token = await send(tokenUrl, { method: "PUT", headers: lifetime, timeoutMs });
  const headers = { "x-aws-ec2-metadata-token": bodyOf(token, tokenUrl) };
  const rolesUrl = new URL("/latest/meta-data/iam/security-credentials/", endpoint);
  const roles = await send(rolesUrl, { method: "GET", headers, timeoutMs });
  const url = new URL(`${rolesUrl.href}${bodyOf(roles, rolesUrl)}`);
  return credentialsIn(await send(url, { method: "GET", headers, timeoutMs }), url);
}

function bodyOf({ status, body }: HttpResponse, url: URL): string {
  if (status === 200) return body.trim();
  throw new KeyProgramError(`${url.origin} returned ${status} instead of credentials.`);
}

function credentialsIn(response: HttpResponse, url: URL): AwsCredentials {
  const body = bodyOf(response, url);
  const [id, secret, token] = ["AccessKeyId", "SecretAccessKey", "Token"].map((name) =>
    jsonField(body, name),
  );
  const found = credentialsOf(id, secret, token);
  if (found !== undefined) return found;
  throw new KeyProgramError(`The response of ${url.origin} holds no credentials.`);
}

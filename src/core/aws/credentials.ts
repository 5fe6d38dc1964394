// AWS credentials for S3 and for the KMS key program, in the order of AWS's SDKs: the environment,
// a profile, a web identity (EKS), the container endpoint (ECS, EKS Pod Identity) and the instance
// role. All but plain keys come from AWS's own providers, which load on first use.
import { readFileSync, statSync, type Stats } from "node:fs";
import { devNull, homedir } from "node:os";
import { OutboundAgent } from "../../base/outbound-http.ts";
import { disputedLine } from "./profile-lines.ts";
import { decodeText, maxFileBytes, readFailure } from "../../base/text-file.ts";

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  readonly expiration?: Date | undefined;
}

export interface CredentialSources {
  /** The first of these variables that is not empty. */
  readonly variable: (...names: readonly string[]) => string | undefined;
  /** A shared credentials file that is the only source. */
  readonly file?: string | undefined;
  /** For the calls to STS. */
  readonly region: string;
  readonly ca: string | undefined;
  /** Why the instance role is not to be used, if so. */
  readonly noInstanceRole: string | undefined;
}

/** Its message holds no credential. */
export class CredentialsError extends Error {
  override readonly name = "CredentialsError";
}

const timeoutMs = 5_000;
const profileVariables = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"];

export function variablesOf(
  environment: Readonly<Record<string, string | undefined>>,
): CredentialSources["variable"] {
  return (...names) =>
    names.map((name) => environment[name]?.trim() ?? "").find((value) => value !== "");
}

/** Rejects with `CredentialsError`. Files are read again each time, so that keys can be rotated. */
export async function awsCredentials(sources: CredentialSources): Promise<AwsCredentials> {
  const { variable, file } = sources;
  try {
    const found =
      (file === undefined ? keysIn(variable) : undefined) ??
      (await fromProfile(sources)) ??
      (await fromWebIdentity(sources)) ??
      (await fromContainer(sources));
    return found ?? (await fromInstance(sources));
  } catch (cause) {
    if (cause instanceof CredentialsError) throw cause;
    const [reason = ""] = (cause as Error).message.split("\n");
    throw new CredentialsError(`Cannot get AWS credentials: ${reason.slice(0, 300)}`, { cause });
  }
}

function keysIn(variable: CredentialSources["variable"]): AwsCredentials | undefined {
  const [accessKeyId, secretAccessKey] = [
    variable("AWS_ACCESS_KEY_ID"),
    variable("AWS_SECRET_ACCESS_KEY"),
  ];
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey, sessionToken: variable("AWS_SESSION_TOKEN") };
}

function clientConfig({ region, ca }: CredentialSources): {
  region: string;
  maxAttempts: number;
  requestHandler: object;
} {
  const timeouts = {
    connectionTimeout: timeoutMs,
    requestTimeout: timeoutMs,
    throwOnRequestTimeout: true,
  };
  return {
    region,
    maxAttempts: 2,
    requestHandler: {
      httpsAgent: new OutboundAgent({ ca }, { timeoutMs: timeoutMs - 500 }),
      ...timeouts,
    },
  };
}

type ProfileSources = Pick<CredentialSources, "variable" | "file">;

/**
 * Hands the SDK the text of each file, because it takes neither UTF-16 nor keys in upper case,
 * which AWS's command line does. A file that was named is the only source.
 */
async function profileFiles({ variable, file }: ProfileSources) {
  const home = variable("HOME") ?? homedir();
  const pathOf = (name: string, usual: string): string =>
    (variable(name) ?? `~/.aws/${usual}`).replace(/^~(?=\/)/, () => home);
  const named = file ?? pathOf("AWS_SHARED_CREDENTIALS_FILE", "credentials");
  // The SDK would take an unusable file for empty, and wait for a pipe.
  const isRead = file !== undefined || (named !== devNull && statOf(named) !== undefined);
  const config = pathOf("AWS_CONFIG_FILE", "config");
  const files = {
    profile: variable(...profileVariables) ?? "default",
    filepath: isRead ? named : devNull,
    configFilepath: file === undefined && statOf(config)?.isFile() === true ? config : devNull,
    ignoreCache: true,
  };
  const paths = [files.filepath, files.configFilepath].filter((path) => path !== devNull);
  if (paths.length === 0) return { named, files, profile: undefined };
  const { externalDataInterceptor, parseKnownFiles } = await import("@smithy/core/config");
  const texts = paths.map((path) => {
    const text = readSmallFile(path).replace(/^[ \t]*\w+[ \t]*=/gm, (key) => key.toLowerCase());
    externalDataInterceptor.interceptFile(path, text);
    return text;
  });
  const profiles = await parseKnownFiles(files);
  const used = new Set([files.profile]);
  for (const name of used) used.add(profiles[name]?.["source_profile"] ?? name);
  for (const [at, text] of texts.entries()) {
    const line = disputedLine(text, (name) => used.has(name));
    if (line === undefined) continue;
    throw new CredentialsError(
      `AWS's tools disagree on line ${line} of ${paths[at]}. Write [NAME] or KEY = VALUE there, with nothing around it`,
    );
  }
  return { named, files, profile: profiles[files.profile] };
}

/** As AWS's SDK finds them in the profile, also in its `services` section. */
export async function profileLocation(
  sources: ProfileSources,
): Promise<{ readonly region?: string | undefined; readonly endpoint?: string | undefined }> {
  const { files, profile } = await profileFiles(sources);
  if (profile === undefined) return {};
  const { loadSharedConfigFiles, NODE_REGION_CONFIG_OPTIONS } = await import("@smithy/core/config");
  const { configFile } = await loadSharedConfigFiles(files);
  const ofS3 = configFile[`services.${profile["services"]}`]?.["s3.endpoint_url"];
  return {
    region: NODE_REGION_CONFIG_OPTIONS.configFileSelector(profile),
    endpoint: ofS3 ?? profile["endpoint_url"],
  };
}

/** A profile with one of these has credentials, or else is an error. */
const credentialSettings = /^(aws_access_key_id|role_arn|credential_process|sso_|login_session)/;

/** A file that was named must have credentials, and a profile that was named must exist. */
async function fromProfile(sources: CredentialSources): Promise<AwsCredentials | undefined> {
  const { variable, file } = sources;
  const { named, files, profile } = await profileFiles(sources);
  if (Object.keys(profile ?? {}).some((key) => credentialSettings.test(key))) {
    const { fromIni } = await import("@aws-sdk/credential-provider-ini");
    return fromIni({ ...files, clientConfig: clientConfig(sources) })();
  }
  const isNamed = (file ?? (profile ? undefined : variable(...profileVariables))) !== undefined;
  if (!isNamed) return undefined;
  throw new CredentialsError(`${named} has no access key for the profile "${files.profile}"`);
}

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

/** Regular files only: a pipe would block. Throws `CredentialsError`. */
export function readSmallFile(path: string): string {
  let reason = "not a regular file of at most 1 MiB";
  try {
    const stats = statSync(path);
    if (stats.isFile() && stats.size <= maxFileBytes.settings) {
      return decodeText(readFileSync(path));
    }
  } catch (error) {
    reason = readFailure(error);
  }
  throw new CredentialsError(`cannot read ${path} (${reason})`);
}

async function fromWebIdentity(sources: CredentialSources): Promise<AwsCredentials | undefined> {
  const { variable } = sources;
  const [tokenFile, roleArn] = [variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN")];
  if (tokenFile === undefined || roleArn === undefined) return undefined;
  const { fromWebToken } = await import("@aws-sdk/credential-provider-web-identity");
  return fromWebToken({
    roleArn,
    webIdentityToken: readSmallFile(tokenFile).trim(),
    roleSessionName: variable("AWS_ROLE_SESSION_NAME") ?? "holdfast",
    clientConfig: clientConfig(sources),
  })();
}

async function fromContainer({ variable }: CredentialSources): Promise<AwsCredentials | undefined> {
  const [path, url] = ["RELATIVE", "FULL"].map((kind) =>
    variable(`AWS_CONTAINER_CREDENTIALS_${kind}_URI`),
  );
  if ((path ?? url) === undefined) return undefined;
  const { fromHttp } = await import("@aws-sdk/credential-provider-http");
  const location =
    path === undefined
      ? { awsContainerCredentialsFullUri: url ?? "" }
      : { awsContainerCredentialsRelativeUri: path };
  const tokenFile = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
  // AWS's provider would keep a final line feed, which no header may have.
  const token = tokenFile && {
    awsContainerAuthorizationToken: readSmallFile(tokenFile).trim(),
    awsContainerAuthorizationTokenFile: "",
  };
  return fromHttp({ ...location, ...token, timeout: timeoutMs, maxRetries: 1 })();
}

async function fromInstance({ noInstanceRole }: CredentialSources): Promise<AwsCredentials> {
  const missing = "No AWS credentials in the environment or the shared credentials file";
  if (noInstanceRole !== undefined) throw new CredentialsError(`${missing}, and ${noInstanceRole}`);
  const { fromInstanceMetadata } = await import("@smithy/credential-provider-imds");
  return fromInstanceMetadata({ timeout: 2_000, ec2MetadataV1Disabled: true })().catch(
    (cause: unknown) => {
      throw new CredentialsError(`${missing}, and no instance role`, { cause });
    },
  );
}

export function isMetadataDisabled(variable: CredentialSources["variable"]): boolean {
  return variable("AWS_EC2_METADATA_DISABLED")?.toLowerCase() === "true";
}

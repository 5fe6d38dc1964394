// Where S3 is and who calls it: the `backup` section first, then the variables and files of the AWS
// CLI. There is no lookup over the network, so no instance metadata service is ever contacted.
import { readFile, stat } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { decodeText, readFailure } from "../../base/text-file.ts";
import type { BackupSettings } from "../config/backup-section.ts";
import { StoreError } from "./backup-store.ts";

export type S3Settings = Pick<BackupSettings, "endpoint" | "region" | "credentialsFile" | "caFile">;

export interface S3Access {
  /** Absent: Amazon S3. */
  readonly endpoint: URL | undefined;
  readonly region: string;
  readonly ca: string | undefined;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
}

export type Environment = Readonly<Record<string, string | undefined>>;

type Credentials = Pick<S3Access, "accessKeyId" | "secretAccessKey" | "sessionToken">;
type Variable = (...names: readonly string[]) => string | undefined;

const maxFileBytes = 1024 * 1024;

/** Throws `StoreError`. */
export async function resolveS3Access(
  settings: S3Settings,
  environment: Environment,
): Promise<S3Access> {
  const usable = withoutOwnVariables(environment);
  const variable: Variable = (...names) =>
    names.map((name) => usable[name]?.trim() ?? "").find((value) => value !== "");
  const caFile = settings.caFile ?? variable("AWS_CA_BUNDLE");
  return {
    endpoint: endpointOf(settings.endpoint ?? variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")),
    region: settings.region ?? variable("AWS_REGION", "AWS_DEFAULT_REGION") ?? "us-east-1",
    ca: caFile === undefined ? undefined : await readSmallFile(caFile, "the CA bundle"),
    ...(await credentialsOf(settings.credentialsFile, variable)),
  };
}

/** A shell that has loaded admin.env has `AWS_` variables that are for Holdfast, not for S3. */
function withoutOwnVariables(environment: Environment): Environment {
  const isOwnKey = environment["AWS_ACCESS_KEY_ID"]?.startsWith("HFKA") === true;
  const isOwnCa = environment["AWS_CA_BUNDLE"] === environment["HOLDFAST_CA_FILE"];
  return {
    ...environment,
    ...(isOwnKey && { AWS_ACCESS_KEY_ID: undefined }),
    ...(isOwnCa && { AWS_CA_BUNDLE: undefined }),
  };
}

function endpointOf(text: string | undefined): URL | undefined {
  if (text === undefined) return undefined;
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) return new URL(text);
  throw new StoreError("the S3 endpoint must be a URL that begins with https:// or http://");
}

async function credentialsOf(file: string | undefined, variable: Variable): Promise<Credentials> {
  const ofVariables = credentialsIn(variable);
  if (file === undefined && ofVariables !== undefined) return ofVariables;
  const home = variable("HOME") ?? homedir();
  const path = file ?? variable("AWS_SHARED_CREDENTIALS_FILE") ?? join(home, ".aws/credentials");
  const profile = variable("AWS_PROFILE") ?? "default";
  const text = await readSmallFile(
    path,
    file === undefined
      ? "S3 credentials: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not both set for S3 (those of admin.env do not count), and there is no usable"
      : "the S3 credentials file",
  );
  const keys = profileIn(text, profile);
  const ofFile = credentialsIn((name) => keys.get(name));
  if (ofFile !== undefined) return ofFile;
  throw new StoreError(
    `${path} has no aws_access_key_id and aws_secret_access_key under [${profile}]`,
  );
}

/** A credentials file uses the names of the variables, in lower case. */
function credentialsIn(lookUp: (name: string) => string | undefined): Credentials | undefined {
  const [accessKeyId, secretAccessKey] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(
    (name) => lookUp(name),
  );
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey, sessionToken: lookUp("AWS_SESSION_TOKEN") };
}

/** The keys of one section of an INI file, in upper case. */
function profileIn(text: string, profile: string): ReadonlyMap<string, string> {
  const keys = new Map<string, string>();
  let section: string | undefined;
  for (const line of text.split("\n").map((each) => each.trim())) {
    section = /^\[([^\]]*)\]/.exec(line)?.[1]?.trim() ?? section;
    const [, key, value] = /^(\w+)\s*=\s*(\S+)/.exec(line) ?? [];
    if (section === profile && key && value) keys.set(key.toUpperCase(), value);
  }
  return keys;
}

/** Regular files only: they are read again for every backup, and a pipe would block. */
async function readSmallFile(path: string, what: string): Promise<string> {
  let reason = "not a regular file of at most 1 MiB";
  try {
    const stats = await stat(path);
    if (stats.isFile() && stats.size <= maxFileBytes) return decodeText(await readFile(path));
  } catch (error) {
    reason = readFailure(error);
  }
  throw new StoreError(`cannot read ${what} ${path} (${reason})`);
}

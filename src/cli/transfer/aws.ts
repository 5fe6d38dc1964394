// AWS Secrets Manager, through the AWS SDK and its usual settings. Loaded only when it is named.

import { isDeepStrictEqual } from "node:util";
import {
  SecretsManager,
  type DescribeSecretResponse,
  type SecretListEntry,
  type SecretVersionsListEntry,
} from "@aws-sdk/client-secrets-manager";
import { showProgress } from "../../base/progress.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import { readSetting } from "../../client/environment.ts";
import { forEach, Pacer, requestTimeoutMs, type Retry } from "./pacer.ts";
import {
  Contents,
  currentOf,
  failing,
  hasTags,
  maxVersions,
  requireWithinLimits,
  TransferError,
  valueFrom,
  type Comparison,
  type Destination,
  type Secret,
  type Version,
  type Write,
  withFittingTags,
  changedSincePlan,
  type Fitted,
} from "./secrets.ts";
import { identify } from "./aws-identity.ts";
import type { Entry } from "../../base/import-plan.ts";
import type { End } from "../core/ends.ts";
import { OutboundAgent } from "../../base/outbound-http.ts";
import { parsePrefix } from "../../contract/name-prefix.ts";
import { pagesOf } from "../../contract/pages.ts";

interface SdkError extends Error {
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
}

/** Most quotas are 50 requests a second, for the whole account. This takes a fifth. */
const defaultRate = 10;
/** These have quotas of 10,000 a second and more. */
const cheapOperations = ["GetSecretValue", "DescribeSecret"];
const cheapFactor = 20;
const maxTags = 50;
/** Only AWS itself can set such a tag; Holdfast rejects it too. */
const systemTag = /^aws:/i;
/** Errors that concern one secret, and not the whole transfer. */
const ownErrors = /^(AccessDenied|DecryptionFailure|InvalidRequest|ResourceNotFound)/;

class AwsError extends TransferError {
  readonly type: string;

  constructor(operation: string, { name, message }: SdkError) {
    // Other messages can quote a request or a response.
    const isSafe = /^(Error|ProxyError|CredentialsProviderError|TimeoutError|AccessDenied.*)$/.test(
      name,
    );
    super(
      `${operation} at AWS failed: ${isSafe ? message : name}`,
      "Check AWS_REGION, AWS_PROFILE or the credentials, and their permissions.",
    );
    this.type = name;
  }
}

export class Aws implements Destination, Disposable {
  readonly #sdk: SecretsManager;
  readonly #requestHandler: object;
  readonly #rate: number;
  /** Each operation has a quota of its own. */
  readonly #pacers = new Map<string, Pacer>();

  constructor(rate = defaultRate) {
    const bundle = process.env["AWS_CA_BUNDLE"] ?? "";
    const ca =
      bundle === "" ? undefined : readSetting("AWS_CA_BUNDLE", bundle, maxFileBytes.certificates);
    this.#rate = rate;
    this.#requestHandler = {
      httpsAgent: new OutboundAgent({ keepAlive: true, ca }),
      connectionTimeout: requestTimeoutMs,
      socketTimeout: requestTimeoutMs,
      requestTimeout: requestTimeoutMs,
      throwOnRequestTimeout: true,
    };
    this.#sdk = new SecretsManager({ maxAttempts: 1, requestHandler: this.#requestHandler });
  }

  /** Throws `TransferError` if the SDK's settings lead to the Holdfast with `ownId`. */
  async end(ownId: string | undefined): Promise<End> {
    const found = await this.#call("ListSecrets", (sdk) => identify(sdk, this.#requestHandler));
    if (found.id === undefined || found.id !== ownId) return found.end;
    throw new TransferError(
      `Nothing was written: aws: is ${found.end.Location}, which is this same Holdfast cluster`,
      "Unset AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_SECRETS_MANAGER and the other AWS_ variables that admin.env sets.",
    );
  }

  [Symbol.dispose](): void {
    this.#sdk.destroy();
  }

  async #call<Response>(
    operation: string,
    request: (sdk: SecretsManager) => Promise<Response>,
  ): Promise<Response> {
    const rate = this.#rate * (cheapOperations.includes(operation) ? cheapFactor : 1);
    const pacer = this.#pacers.get(operation) ?? new Pacer(rate, retryOf);
    this.#pacers.set(operation, pacer);
    try {
      return await pacer.send(() => request(this.#sdk));
    } catch (error) {
      throw new AwsError(operation, error as SdkError);
    }
  }

  /** Names are `prefix` and the whole name at AWS. */
  async read(
    filter: string,
    prefix: string,
    parts: { readonly history: boolean; readonly policies: boolean },
  ): Promise<Contents> {
    const listed = await this.#list(filter);
    using progress = showProgress("Reading", listed.length);
    const contents = new Contents();
    await forEach(listed, async ({ ARN: SecretId, Name = "" }) => {
      const name = prefix + Name;
      try {
        // A listing can be five minutes old.
        const found = await this.#call("DescribeSecret", (sdk) => sdk.describeSecret({ SecretId }));
        const reason = reasonToSkip(found);
        if (reason !== undefined) contents.report("skip", name, reason);
        else {
          const versions = await this.#versions(found, parts, (note) => {
            contents.report("note", name, note);
          });
          const policy = parts.policies ? await this.#policy(SecretId) : undefined;
          contents.add({ name, versions, policy, ...metadataOf(found) });
          for (const note of notesOn(found)) contents.report("note", name, note);
        }
      } catch (error) {
        contents.report("invalid", name, ownMessage(error));
      }
      progress.advance();
    });
    return contents;
  }

  /** `location` names one secret, or is a prefix. */
  async #list(location: string): Promise<SecretListEntry[]> {
    const filter = location.replace(/\*$/, "");
    const Filters = /^[^!]/.test(filter) ? [{ Key: "name" as const, Values: [filter] }] : undefined;
    const listed = new Map<string | undefined, SecretListEntry>();
    const fetchPage = (NextToken: string | undefined) => {
      const request = { Filters, NextToken, MaxResults: 100, IncludePlannedDeletion: true };
      return this.#call("ListSecrets", (sdk) => sdk.listSecrets(request));
    };
    for await (const page of pagesOf(fetchPage, "NextToken")) {
      for (const entry of page.SecretList ?? []) listed.set(entry.ARN, entry);
      requireWithinLimits(listed.size);
    }
    const prefix = parsePrefix(location);
    return [...listed.values()].filter(({ Name }) => Name === location || Name?.startsWith(prefix));
  }

  async #policy(SecretId: string | undefined): Promise<string | undefined> {
    const found = await this.#call("GetResourcePolicy", (sdk) =>
      sdk.getResourcePolicy({ SecretId }),
    );
    return found.ResourcePolicy;
  }

  async #versions(
    { ARN: SecretId, VersionIdsToStages = {} }: DescribeSecretResponse,
    { history }: { readonly history: boolean },
    note: (text: string) => void,
  ): Promise<Version[]> {
    const listed: SecretVersionsListEntry[] = history
      ? await this.#listVersions(SecretId)
      : Object.entries(VersionIdsToStages)
          .map(([VersionId, VersionStages]) => ({ VersionId, VersionStages }))
          .filter(({ VersionStages }) => VersionStages.includes("AWSCURRENT"));
    if (listed.length > maxVersions) note(`only ${maxVersions} of its versions are imported`);
    const versions: Version[] = [];
    for (const { VersionId, VersionStages: labels = [] } of listed.slice(0, maxVersions)) {
      const found = await unlessAbsent(
        this.#call("GetSecretValue", (sdk) => sdk.getSecretValue({ SecretId, VersionId })),
      );
      // A rotation labels its version before that has a value.
      if (found === undefined) note(`version ${VersionId ?? ""} has no value and is left out`);
      else {
        const value = valueFrom(found.SecretString, found.SecretBinary);
        versions.push({ id: VersionId, value, labels, createdAt: found.CreatedDate?.getTime() });
      }
    }
    return versions.sort((one, other) => (one.createdAt ?? 0) - (other.createdAt ?? 0));
  }

  /** Labelled versions first, then the newest. */
  async #listVersions(SecretId: string | undefined): Promise<SecretVersionsListEntry[]> {
    const listed: SecretVersionsListEntry[] = [];
    const fetchPage = (NextToken: string | undefined) => {
      const request = { SecretId, NextToken, MaxResults: 100, IncludeDeprecated: true };
      return this.#call("ListSecretVersionIds", (sdk) => sdk.listSecretVersionIds(request));
    };
    for await (const page of pagesOf(fetchPage, "NextToken")) {
      listed.push(...(page.Versions ?? []));
      requireWithinLimits(listed.length);
    }
    const rank = ({ VersionStages = [], CreatedDate }: SecretVersionsListEntry): number =>
      VersionStages.length > 0 ? Number.MAX_SAFE_INTEGER : (CreatedDate?.getTime() ?? 0);
    return listed.sort((one, other) => rank(other) - rank(one));
  }

  fit(secret: Secret): Promise<Fitted> {
    const isValid = (text: string): boolean => /^[\p{L}\p{Z}\p{N}_.:/=+@-]*$/u.test(text);
    return Promise.resolve(
      withFittingTags(secret, maxTags, (key, value) => isValid(key) && isValid(value)),
    );
  }

  /** AWS has no dry run. */
  check(writes: readonly Write[]): Promise<readonly Entry[]> {
    const detail = "AWS cannot check in advance that you may create, update and tag secrets";
    return Promise.resolve(writes.length === 0 ? [] : [{ action: "note", name: "aws:", detail }]);
  }

  async compare(secret: Secret): Promise<Comparison> {
    if (secret.name.includes("!")) {
      return { state: "invalid", reason: 'AWS reserves names with a "!"' };
    }
    const request = { SecretId: secret.name };
    try {
      const found = await unlessAbsent(
        this.#call("DescribeSecret", (sdk) => sdk.describeSecret(request)),
      );
      if (found === undefined) return { state: "absent" };
      const reason = reasonToSkip(found);
      if (reason !== undefined) return { state: "invalid", reason: `at AWS, ${reason}` };
      const stored = await unlessAbsent(
        this.#call("GetSecretValue", (sdk) => sdk.getSecretValue(request)),
      );
      const value = stored && valueFrom(stored.SecretString, stored.SecretBinary);
      const differences = failing({
        value: isDeepStrictEqual(value, currentOf(secret)?.value),
        tags: hasTags(metadataOf(found).tags, secret.tags),
        description: [undefined, found.Description].includes(secret.description),
      });
      const { VersionId: version, CreatedDate } = stored ?? {};
      return { state: "present", differences, version, value, writtenAt: CreatedDate?.getTime() };
    } catch (error) {
      return { state: "invalid", reason: ownMessage(error) };
    }
  }

  async write(writes: readonly Write[], onProgress: (done: number) => void): Promise<void> {
    let done = 0;
    await forEach(writes, async (write) => {
      await this.#write(write).catch((error: unknown) => {
        if (!(error instanceof AwsError)) throw error;
        throw new TransferError(`Secret "${write.secret.name}": ${error.message}`, error.hint);
      });
      onProgress((done += 1));
    });
  }

  /** AWS has no conditional write, and the plan may have waited at a prompt. */
  async #requireVersion(SecretId: string, expected: string | undefined): Promise<void> {
    const current = await unlessAbsent(
      this.#call("GetSecretValue", (sdk) => sdk.getSecretValue({ SecretId })),
    );
    if (current?.VersionId !== expected) throw changedSincePlan(SecretId);
  }

  async #write({ secret, found }: Write): Promise<void> {
    const { name: SecretId, description: Description } = secret;
    const { id, value = "" } = currentOf(secret) ?? {};
    const content = typeof value === "string" ? { SecretString: value } : { SecretBinary: value };
    const tags = Object.entries(secret.tags ?? {}).map(([Key, Value]) => ({ Key, Value }));
    if (found.state !== "present") {
      const Tags = tags.length === 0 ? undefined : tags;
      const request = { Name: SecretId, ClientRequestToken: id, Description, Tags, ...content };
      await this.#call("CreateSecret", (sdk) => sdk.createSecret(request));
      return;
    }
    await this.#requireVersion(SecretId, found.version);
    // A new ID: AWS ignores one that it already has, and would leave AWSCURRENT where it is.
    const version = found.differences.includes("value") && {
      ClientRequestToken: crypto.randomUUID(),
      ...content,
    };
    const request = { SecretId, Description, ...version };
    if (found.differences.some((part) => part !== "tags")) {
      await this.#call("UpdateSecret", (sdk) => sdk.updateSecret(request));
    }
    if (found.differences.includes("tags")) {
      await this.#call("TagResource", (sdk) => sdk.tagResource({ SecretId, Tags: tags }));
    }
  }
}

function retryOf(error: unknown): Retry {
  const { name, code = "", $metadata } = error as SdkError;
  const status = $metadata?.httpStatusCode ?? 0;
  if (name === "ThrottlingException" || status === 429) return { isThrottled: true };
  const isTransient = /^(ECONN|EPIPE|ETIMEDOUT|EAI_AGAIN)/.test(code) || name === "TimeoutError";
  return isTransient || status >= 500 ? { isThrottled: false } : undefined;
}

/** Throws any error that does not concern one secret alone. */
function ownMessage(error: unknown): string {
  if (error instanceof AwsError && ownErrors.test(error.type)) return error.message;
  throw error;
}

async function unlessAbsent<Response>(call: Promise<Response>): Promise<Response | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof AwsError && error.type === "ResourceNotFoundException") return undefined;
    throw error;
  }
}

function reasonToSkip(found: DescribeSecretResponse): string | undefined {
  const region = found.ARN?.split(":")[3];
  if (found.DeletedDate !== undefined) return "it is scheduled for deletion";
  const primary = found.PrimaryRegion;
  return primary === undefined || primary === region ? undefined : `it is a replica of ${primary}`;
}

function metadataOf(found: DescribeSecretResponse): Omit<Secret, "name" | "versions"> {
  const tags = (found.Tags ?? [])
    .filter(({ Key = "" }) => !systemTag.test(Key))
    .map(({ Key = "", Value = "" }) => [Key, Value] as const);
  return {
    arn: found.ARN,
    type: found.Type,
    description: found.Description === "" ? undefined : found.Description,
    tags: tags.length === 0 ? undefined : Object.fromEntries(tags),
    createdAt: found.CreatedDate?.getTime(),
    changedAt: found.LastChangedDate?.getTime(),
  };
}

function notesOn(found: DescribeSecretResponse): string[] {
  const { RotationEnabled, OwningService, KmsKeyId, ReplicationStatus = [], Tags = [] } = found;
  return [
    RotationEnabled === true && "AWS rotates it; here its rotation is off",
    OwningService !== undefined && `the AWS service ${OwningService} manages it and may change it`,
    KmsKeyId !== undefined && `its KMS key stays at AWS; here it gets --kms-key or the default key`,
    Tags.some(({ Key = "" }) => systemTag.test(Key)) && "its aws: tags are left out",
    ReplicationStatus.length > 0 && "its replicas are not recreated",
  ].filter((note) => note !== false);
}

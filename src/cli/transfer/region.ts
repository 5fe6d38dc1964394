// Holdfast's end of a transfer: the destination of an import, and the source of an export.
import { autoMark, plainTag } from "../../contract/sensitive.ts";
import { randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { limitProblem, type Entry } from "../../base/import-plan.ts";
import { showProgress } from "../../base/progress.ts";
import type { HoldfastClient, ReplyFrom } from "../../client/client.ts";
import { leasedFailure, secretsUnder, userTags } from "../changes/read-secrets.ts";
import { splitIntoBatches, type Change, creationsIn } from "../core/batches.ts";
import { isCallError, unlessDenied } from "../core/errors.ts";
import type { FileFormat } from "./files.ts";
import { forEach } from "./pacer.ts";
import {
  Contents,
  currentLabel,
  currentOf,
  failing,
  hasTags,
  TransferError,
  valueFrom,
  type Comparison,
  type Destination,
  type Secret,
  type Version,
  type Write,
  withFittingTags,
  type Fitted,
} from "./secrets.ts";
import { judgePolicy, type Verdict } from "./policies.ts";
import { byName } from "../../base/objects.ts";
import { parseLeaseVersion } from "../../contract/leases.ts";
import { isLeased, leasedReason } from "../../contract/skip-leased.ts";
import {
  definitionTag,
  isMarkedAsDefinition,
  definitionSources,
} from "../../contract/environment-definition.ts";
import { secretLabel } from "../../contract/errors/error-row.ts";
import type { Command } from "commander";
import { dryRunBatch, mergeEffects } from "../changes/check.ts";
import { passHazards } from "../core/hazards.ts";
import type { Consent } from "../../contract/consent.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { hazard } from "../../contract/hazards.ts";
import { Writer } from "../changes/writer.ts";
import { findHazards } from "../../features/environments/shared/effect-hazards.ts";

type Stored = ReplyFrom<"GetSecretValue">;
type Metadata = Pick<
  ReplyFrom<"DescribeSecret">,
  "name" | "description" | "tags" | "owningService"
>;

const suffixLength = 6;
/** The default of the quota `tagsPerSecret`. */
const maxTags = 50;
/** Each rejection costs another dry run of its batch. */
const maxRejections = 200;

export class RegionDestination implements Destination {
  readonly #client: HoldfastClient;
  readonly #kmsKeyId: string | undefined;
  readonly #self: Command;
  readonly #verdicts = new Map<string, Promise<Verdict>>();
  readonly #effects: (BatchEffect | undefined)[] = [];
  #consent: Consent | undefined;

  constructor(client: HoldfastClient, kmsKeyId: string | undefined, self: Command) {
    this.#self = self;
    this.#client = client;
    this.#kmsKeyId = kmsKeyId;
  }

  async fit(whole: Secret): Promise<Fitted> {
    const { secret, notes } = withDefinitionTag(withFittingTags(whole, maxTags, isValidTag));
    const { policy } = secret;
    if (policy === undefined) return { secret, notes };
    const verdict = this.#verdicts.get(policy) ?? judgePolicy(this.#client, policy);
    this.#verdicts.set(policy, verdict);
    const { isKept, note } = await verdict;
    return {
      secret: isKept ? secret : { ...secret, policy: undefined },
      notes: note === undefined ? notes : [...notes, note],
    };
  }

  async compare(secret: Secret): Promise<Comparison> {
    const reason = limitProblem(secret);
    if (reason !== undefined) return { state: "invalid", reason };
    try {
      return await this.#compare(secret);
    } catch (error) {
      const code = isCallError(error) ? error.code : undefined;
      if (code === "secret_not_found") return { state: "absent" };
      if (code !== "secret_deleted") {
        return { state: "invalid", reason: rejectionOf(error), isDenied: code === "access_denied" };
      }
      return { state: "invalid", reason: 'it is scheduled for deletion; see "secret restore"' };
    }
  }

  async #compare(secret: Secret): Promise<Comparison> {
    const current = await storedVersion(this.#client, secret.name, undefined);
    const wanted = currentOf(secret);
    const checks = { value: wanted === undefined || hasValue(current, wanted) };
    // The file may be staging's, and the destination production.
    if (!checks.value && definitionSources(secret.name, current?.secretString) !== undefined) {
      return {
        state: "invalid",
        reason: 'it would change what an environment inherits; see "env update"',
      };
    }
    const differences = failing({
      ...checks,
      ...(await this.#versionChecks(secret, current)),
      ...(await this.#metadataChecks(secret)),
    });
    // A long history takes several batches, and the last one has the policy.
    const isPartial =
      wanted?.id !== undefined &&
      wanted.id === current?.versionId &&
      differences.includes("versions") &&
      differences.every((part) => part === "versions" || part === "policy");
    const described = checks.value
      ? undefined
      : await unlessDenied(this.#client.describeSecret({ secretId: secret.name }));
    const isRotated = described?.rotationEnabled;
    return { state: "present", differences, isPartial, isRotated, ...storedState(current) };
  }

  async #versionChecks(secret: Secret, current?: Stored): Promise<Record<string, boolean>> {
    const checks = { versions: true, labels: true };
    for (const version of secret.versions.filter(({ id }) => id !== undefined)) {
      const isCurrent = version.id === current?.versionId;
      const found = isCurrent
        ? current
        : await storedVersion(this.#client, secret.name, version.id);
      checks.versions &&= hasValue(found, version);
      checks.labels &&= version.labels.every((label) => found?.versionStages.includes(label));
    }
    return checks;
  }

  async #metadataChecks(secret: Secret): Promise<Record<string, boolean>> {
    const { name: secretId, arn, tags, description, policy, createdAt } = secret;
    if ((arn ?? tags ?? description) === undefined) return {};
    const found = await this.#client.describeSecret({ secretId });
    const stored = policy === undefined ? {} : await this.#client.getResourcePolicy({ secretId });
    return {
      tags: hasTags(tagsOf(found), tags),
      description: description === undefined || description === found.description,
      policy: policy === stored.resourcePolicy,
      ARN: arn === undefined || suffixOf(arn) === suffixOf(found.arn),
      // The server replaces a future date with its current time.
      dates: createdAt === undefined || (found.createdDate ?? 0) <= createdAt,
    };
  }

  /** A dry run of every batch, without the secrets that it rejects. Throws for a hazard. */
  async check(writes: readonly Write[]): Promise<readonly Entry[]> {
    using progress = showProgress("Checking", writes.length);
    const entries: Entry[] = [];
    const arns = new Map<string | undefined, string | undefined>();
    const seen = new Set<string>();
    let creations = 0;
    const batches = splitIntoBatches(writes.map((write) => this.#changeOf(write)));
    for (const batch of batches) {
      // The later parts of a long history need the secret that the first part creates.
      const changes = batch.filter(({ name }) => !seen.has(name));
      const results = await this.#dryRun(changes, creations, entries);
      for (const { name, arn } of results) arns.set(name, arn);
      creations += creationsIn(results);
      for (const { name } of changes) seen.add(name);
      progress.update(seen.size);
    }
    const replaced = writes
      .filter(({ found }) => found.state === "present" && found.isRotated)
      .map(({ secret }) => hazard("rotated_login_replaced", secret));
    const hazards = findHazards(mergeEffects(this.#effects), [], replaced);
    this.#consent = await passHazards(hazards, this.#self);
    const moved = writes.filter(
      ({ secret: { name, arn } }) => arn !== undefined && (arns.get(name) ?? arn) !== arn,
    );
    const { name, arn = "" } = moved[0]?.secret ?? {};
    if (name === undefined) return entries;
    const others = moved.length > 1 ? `; ${moved.length - 1} more ARNs change` : "";
    const detail = `its ARN changes from ${arn} to ${arns.get(name) ?? ""}${others}`;
    return [...entries, { action: "note", name, detail }];
  }

  async #dryRun(
    batch: readonly Change[],
    earlierCreations: number,
    rejected: Entry[],
  ): Promise<ReplyFrom<"ChangeSecrets">["results"]> {
    for (let changes = batch; changes.length > 0;) {
      try {
        const { results, effect } = await dryRunBatch(this.#client, { changes, earlierCreations });
        this.#effects.push(effect);
        return results;
      } catch (error) {
        if (!isCallError(error)) throw error;
        const { message, denial, secretName } = error;
        if (denial?.action === "holdfast:RecreateSecret") {
          throw new TransferError(message, "It keeps dates and ARNs; --current-only does without.");
        }
        const { name } = changes.find((change) => change.name === secretName) ?? {};
        if (name === undefined || rejected.length >= maxRejections) throw error;
        rejected.push({ action: "invalid", name, detail: message.replace(secretLabel(name), "") });
        changes = changes.filter((change) => change.name !== name);
      }
    }
    return [];
  }

  async write(writes: readonly Write[], onProgress: (done: number) => void): Promise<void> {
    const changes = writes.map((write) => this.#changeOf(write));
    const writer = new Writer(this.#client, this.#self, this.#consent);
    await writer.apply(changes, onProgress);
  }

  #changeOf({ secret, found }: Write): Change {
    const { name, description, type, policy: resourcePolicy, changedAt } = secret;
    const tags = secret.tags && Object.entries(secret.tags).map(([key, value]) => ({ key, value }));
    const versions = secret.versions.map(newVersion);
    const common = { name, description, tags, resourcePolicy, versions };
    if (found.state !== "present") {
      const dates = { createdDate: secret.createdAt, lastChangedDate: changedAt };
      const own = { type, kmsKeyId: this.#kmsKeyId, arnSuffix: suffixOf(secret.arn) };
      return { action: "create", ...common, ...dates, ...own };
    }
    const hasNewVersions = found.differences.some((part) => /value|versions|labels/.test(part));
    // The mark of the present value must not turn a new one into a setting.
    const isUnmarked = (found.mark ?? autoMark) !== autoMark && !secret.tags?.[plainTag];
    return {
      action: "update",
      ...common,
      removeTagKeys: hasNewVersions && isUnmarked ? [plainTag] : undefined,
      versions: hasNewVersions ? versions : [],
      expectedVersionId: found.version ?? "",
      lastChangedDate: found.isPartial === true ? changedAt : undefined,
    };
  }
}

/** A file has no tags, and without its tag an exported definition would become variables. */
function withDefinitionTag({ secret, notes }: Fitted): Fitted {
  const sources = definitionSources(secret.name, currentOf(secret)?.value);
  if (sources === undefined) return { secret, notes };
  const reads = sources.length === 0 ? "" : ` that reads ${sources.join(", ")}`;
  return {
    secret: { ...secret, tags: { [definitionTag]: "true", ...secret.tags } },
    notes: [...notes, `it defines an environment${reads}`],
  };
}

function storedState(
  current: Stored | undefined,
): Pick<Comparison & { state: "present" }, "version" | "value" | "writtenAt" | "mark"> {
  if (current === undefined) return {};
  const value = valueFrom(current.secretString, current.secretBinary);
  return { version: current.versionId, value, writtenAt: current.createdDate, mark: current.plain };
}

function isValidTag(key: string, value: string): boolean {
  return /^(?!aws:).{1,128}$/isu.test(key) && /^.{0,256}$/su.test(value);
}

function newVersion(version: Version): NonNullable<Change["versions"]>[number] {
  const { id = randomUUID(), value, labels, createdAt } = version;
  return {
    versionId: id,
    versionStages: labels,
    createdDate: createdAt,
    ...(typeof value === "string" ? { secretString: value } : { secretBinary: value }),
  };
}

/** The message of an error that concerns one secret. Any other error is thrown. */
function rejectionOf(error: unknown): string {
  const own = /^(AccessDenied|Decryption|InvalidRequest)/;
  if (isCallError(error) && own.test(error.awsType)) return error.message;
  throw error;
}

/** The current one without `versionId`. Undefined if the secret exists and the version does not. */
async function storedVersion(
  client: HoldfastClient,
  secretId: string,
  versionId: string | undefined,
): Promise<Stored | undefined> {
  try {
    return await client.getSecretValue({ secretId, versionId });
  } catch (error) {
    const isAbsent = isCallError(error) && error.awsType === "ResourceNotFoundException";
    if (isAbsent && error.code !== "secret_not_found") return undefined;
    throw error;
  }
}

function hasValue(stored: Stored | undefined, { value }: Version): boolean {
  if (stored === undefined) return false;
  return isDeepStrictEqual(valueFrom(stored.secretString, stored.secretBinary), value);
}

function suffixOf(arn: string | undefined): string | undefined {
  return arn?.slice(-suffixLength);
}

function tagsOf(metadata: Metadata): Secret["tags"] {
  const tags = userTags(metadata.tags);
  if (tags.length === 0) return undefined;
  return Object.fromEntries(tags.map(({ key = "", value = "" }) => [key, value]));
}

/** The current value, description and tags of one secret, or of all whose names have a prefix. */
export async function readRegion(
  client: HoldfastClient,
  { from, prefix = "" }: { readonly from?: string; readonly prefix?: string | undefined },
  format?: FileFormat,
): Promise<Contents> {
  // A program would take a definition in these formats for a variable.
  const isForProgram = format === "env" || format === "kubernetes";
  const contents = new Contents();
  const listed: readonly Metadata[] =
    from === undefined
      ? (await secretsUnder(client, prefix)).filter(
          (each) => each.deletedDate === undefined && !(isForProgram && isMarkedAsDefinition(each)),
        )
      : [await metadataOf(client, from, contents)];
  if (from !== undefined && isLeased(listed[0])) throw leasedFailure(from);
  using progress = showProgress("Reading", listed.length);
  await forEach(listed, async (metadata) => {
    const { name = "", description } = metadata;
    const stored = isLeased(metadata)
      ? undefined
      : await storedVersion(client, name, undefined).catch(rejectionOf);
    if (stored === undefined) {
      contents.report("skip", name, isLeased(metadata) ? leasedReason : "it has no value");
    } else if (typeof stored === "string") contents.report("invalid", name, stored);
    else {
      const value = valueFrom(stored.secretString, stored.secretBinary);
      const { versionId: id, createdDate: createdAt } = stored;
      const versions = [{ id, value, labels: [currentLabel], createdAt }];
      contents.add({ name, description, tags: tagsOf(metadata), versions });
    }
    progress.advance();
  });
  contents.secrets.sort(byName);
  return contents;
}

/** Reading its value is enough to export a secret. */
async function metadataOf(
  client: HoldfastClient,
  secretId: string,
  contents: Contents,
): Promise<Metadata> {
  try {
    return await client.describeSecret({ secretId });
  } catch (error) {
    if (!isCallError(error) || error.code !== "access_denied") throw error;
    const { name = "", versionId } = await client.getSecretValue({ secretId });
    if (parseLeaseVersion(versionId) !== undefined) throw leasedFailure(name);
    contents.report(
      "note",
      name,
      "you may not describe it, so any tags and description are left out",
    );
    return { name, tags: [] };
  }
}

// The plan for putting one secret from a backup into the running region. Every step is an API call
// made with the caller's own token, so it is authorized and audited like any other. The plan comes
// from the region's present state: a run that was interrupted is finished by running it again.
import { arnIn, secretRegionIn } from "../../base/arn.ts";
import type { BackedUpSecret, BackedUpVersion } from "../../contract/local/offline-order.ts";
import type { HoldfastClient, ReplyFrom } from "../../client/client.ts";
import { userTags } from "../changes/read-secrets.ts";
import { allPages } from "../core/connection.ts";
import { isCallError, UsageError } from "../core/errors.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { hazard, type Hazard } from "../../contract/hazards.ts";
import { markIn, plainTag } from "../../contract/sensitive.ts";
import type { Writer } from "../changes/writer.ts";
import { findKey } from "./used-keys.ts";

export interface RestoreStep {
  readonly description: string;
  readonly run: (writer: Writer) => Promise<unknown>;
}

export interface RestorePlan {
  /** Of the secret that the steps change or create. */
  readonly arn: string;
  readonly steps: readonly RestoreStep[];
  /** What the operator should know, or still has to do. */
  readonly notes: readonly string[];
  readonly hazards?: readonly Hazard[];
}

export interface RestoreChoices {
  /** Replaces the key of a secret that is recreated. */
  readonly kmsKey?: string;
  /** `false` leaves out the resource policy of a secret that is recreated. */
  readonly policy?: boolean;
}

type LiveSecret = ReplyFrom<"DescribeSecret">;

const current = "AWSCURRENT";

export function valueOf({
  value,
}: BackedUpVersion): { readonly secretString: string } | { readonly secretBinary: Uint8Array } {
  if ("text" in value) return { secretString: value.text };
  return { secretBinary: Buffer.from(value.base64, "base64") };
}

/** Changes nothing. Throws `UsageError` for a secret that must not be restored here. */
export async function planRestore(
  client: HoldfastClient,
  secret: BackedUpSecret,
  choices: RestoreChoices,
): Promise<RestorePlan> {
  const { region = "", clusterId = "" } = await client.clusterStatus();
  const live = await client.describeSecret({ secretId: secret.name }).catch((error: unknown) => {
    if (isCallError(error) && error.code === "secret_not_found") return undefined;
    throw error;
  });
  const arn = arnIn(secret.arn, secret.backup.region, region);
  requireSameSecret({ ...secret, arn }, live, region);
  const plan =
    live !== undefined && hasContent(live)
      ? await planRollback(client, { ...secret, arn }, live)
      : await planRecreation(client, { ...(await adapted(client, secret, region)), live, choices });
  if (clusterId === secret.backup.clusterId) return plan;
  const note = `The backup is of cluster ${secret.backup.clusterId} in ${secret.backup.region}; this is cluster ${clusterId} in ${region}.`;
  return { ...plan, notes: [...plan.notes, note] };
}

function hasContent({ versionIdsToStages, deletedDate }: LiveSecret): boolean {
  return Object.keys(versionIdsToStages).length > 0 || deletedDate !== undefined;
}

function rejected(reason: string): UsageError {
  return new UsageError(
    `Cannot restore the secret: ${reason}. Nothing was changed; ${quotedCommand("backup extract")} ` +
      "prints its value",
  );
}

function requireSameSecret(
  { arn, primaryRegion }: BackedUpSecret,
  live: LiveSecret | undefined,
  region: string,
): void {
  // Its owner and its policy may be different, and would get the old value.
  if (live !== undefined && live.arn !== arn) {
    throw rejected(`another secret, ${live.arn}, has its name`);
  }
  const primary = (live === undefined ? primaryRegion : live.primaryRegion) ?? region;
  if (primary === region) return;
  throw rejected(
    `it is a replica; restore it in its primary region, ${primary}, or fail over first`,
  );
}

/** The secret as `region` can recreate it from a backup of its own, or of a linked region. */
async function adapted(
  client: HoldfastClient,
  secret: BackedUpSecret,
  region: string,
): Promise<Pick<Recreation, "secret" | "notes" | "hazards">> {
  const { backup, arn, settings, resourcePolicy } = secret;
  const from = backup.region;
  if (from === region) return { secret, notes: [] };
  const { regions } = await client.listRegions({});
  if (!regions.some((each) => each.region === from)) {
    throw rejected(`the backup is of ${from}, which is not linked with this region, ${region}`);
  }
  const kmsKeyId = settings.kmsKeyId && arnIn(settings.kmsKeyId, from, region);
  const keyed = { ...secret, settings: { ...settings, kmsKeyId } };
  const { standsInFor } = await client.listProtection({});
  if (standsInFor.includes(from)) {
    const note = `${region} serves it in place of ${from}, and a failback takes it there.`;
    return { secret: keyed, notes: [note] };
  }
  // A Deny that named the old ARN would no longer apply.
  const policy = resourcePolicy?.replaceAll(
    `:secretsmanager:${from}:`,
    `:secretsmanager:${region}:`,
  );
  return {
    secret: { ...keyed, arn: arnIn(arn, from, region), resourcePolicy: policy },
    notes: [],
    hazards: [hazard("denials_left_behind", { name: secret.name, from })],
  };
}

interface Recreation extends Pick<RestorePlan, "notes" | "hazards"> {
  readonly secret: BackedUpSecret;
  /** Present when an earlier run stopped before the first value. */
  readonly live: LiveSecret | undefined;
  readonly choices: RestoreChoices;
}

/** The policy goes in before any value, so none is ever readable without its Deny statements. */
async function planRecreation(
  client: HoldfastClient,
  { secret, live, choices, notes, hazards = [] }: Recreation,
): Promise<RestorePlan> {
  const { name, arn, settings, resourcePolicy, versions } = secret;
  const steps: RestoreStep[] = [];
  if (live === undefined) {
    const kmsKeyId = choices.kmsKey ?? settings.kmsKeyId;
    const own = userTags(settings.tags);
    const tags = own.length === 0 ? undefined : own;
    const where = secretRegionIn(arn) === secret.backup.region ? "its old" : "a new";
    const keyName = kmsKeyId && ((await findKey(client, kmsKeyId))?.aliases[0] ?? kmsKeyId);
    steps.push({
      description: `Create it under ${where} ARN, with ${settingsText({ kmsKeyId: keyName, tags })}`,
      run: (writer) => writer.send("recreateSecret", { ...settings, name, arn, kmsKeyId, tags }),
    });
  }
  if (
    resourcePolicy !== undefined &&
    choices.policy !== false &&
    !(await hasPolicy(client, live))
  ) {
    steps.push({
      description: `Attach its resource policy: ${resourcePolicy.replace(/\s+/g, " ")}`,
      run: () => client.putResourcePolicy({ secretId: arn, resourcePolicy }),
    });
  }
  // A secret's first version becomes AWSCURRENT whatever its labels are.
  const ordered = [...versions].sort((one, other) => +isCurrent(other) - +isCurrent(one));
  steps.push(...ordered.map((version) => putStep(arn, version)));
  return { arn, steps, notes: [...notes, ...notRestored(secret)], hazards };
}

async function hasPolicy(client: HoldfastClient, live: LiveSecret | undefined): Promise<boolean> {
  if (live?.arn === undefined) return false;
  return (await client.getResourcePolicy({ secretId: live.arn })).resourcePolicy !== undefined;
}

function settingsText({ kmsKeyId, tags = [] }: BackedUpSecret["settings"]): string {
  const tagText = tags.map(({ key, value }) => `${key}=${value}`).join(", ");
  const key = kmsKeyId === undefined || kmsKeyId === "" ? "the default key" : `key ${kmsKeyId}`;
  return `${key} and ${tagText === "" ? "no tags" : `tags ${tagText}`}`;
}

function notRestored({ name, rotationFunction, replicaRegions }: BackedUpSecret): string[] {
  const notes: string[] = [];
  if (rotationFunction !== undefined) {
    notes.push(
      `Rotation stays off, and the password may have changed since the backup. Test it with ` +
        `${quotedCommand("rotation check", name, { function: rotationFunction })}, then turn it on with ` +
        `${quotedCommand("secret rotate")}.`,
    );
  }
  if (replicaRegions.length > 0) {
    notes.push(`Its replicas in ${replicaRegions.join(", ")} are not recreated.`);
  }
  return notes;
}

/** Only the value goes back: an old policy or old tags could undo a revocation. */
async function planRollback(
  client: HoldfastClient,
  { arn: secretId, name, versions, backup, settings }: BackedUpSecret,
  live: LiveSecret,
): Promise<RestorePlan> {
  const steps: RestoreStep[] = [];
  const notes = ["The secret exists, so its policy, tags, key and rotation stay as they are."];
  if (live.deletedDate !== undefined) {
    const run = (writer: Writer) => writer.send("restoreSecret", { secretId });
    steps.push({ description: "Cancel its scheduled deletion", run });
  }
  const wanted = versions.find(isCurrent);
  const stages = await stagesByVersion(client, secretId);
  const [holder] = [...stages].find(([, labels]) => labels.includes(current)) ?? [];
  if (wanted === undefined || wanted.versionId === holder) return { arn: secretId, steps, notes };
  const mark = markIn(live.tags);
  if (mark !== undefined && mark !== markIn(settings.tags)) {
    const run = (writer: Writer) => writer.send("untagResource", { secretId, tagKeys: [plainTag] });
    steps.push({ description: "Mark it as a secret, as it was in the backup", run });
  }
  const move = { moveToVersionId: wanted.versionId, removeFromVersionId: holder };
  steps.push(
    stages.has(wanted.versionId)
      ? {
          description: `Move ${current} back to version ${wanted.versionId}`,
          run: (writer) =>
            writer.send("updateSecretVersionStage", { secretId, versionStage: current, ...move }),
        }
      : putStep(secretId, { ...wanted, stages: [current] }),
  );
  if (holder !== undefined) notes.push(`The current version, ${holder}, becomes AWSPREVIOUS.`);
  const isOutdated = (live.lastRotatedDate ?? 0) > backup.createdAt;
  const hazards = isOutdated ? [hazard("rotated_login_replaced", { name })] : [];
  return { arn: secretId, steps, notes, hazards };
}

async function stagesByVersion(
  client: HoldfastClient,
  secretId: string,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const { versions } = await allPages("versions", (nextToken) =>
    client.listSecretVersionIds({ secretId, includeDeprecated: true, nextToken }),
  );
  return new Map(versions.map(({ versionId = "", versionStages }) => [versionId, versionStages]));
}

function putStep(secretId: string, version: BackedUpVersion): RestoreStep {
  const { versionId: clientRequestToken, stages: versionStages } = version;
  return {
    description: `Store version ${clientRequestToken} as ${versionStages.join(", ")}`,
    run: (writer) =>
      writer.send("putSecretValue", {
        secretId,
        clientRequestToken,
        versionStages,
        ...valueOf(version),
      }),
  };
}

function isCurrent({ stages }: BackedUpVersion): boolean {
  return stages.includes(current);
}

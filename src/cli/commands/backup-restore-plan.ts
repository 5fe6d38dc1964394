// The plan for putting one secret from a backup into the running region. Every step is an API call
// made with the caller's own token, so it is authorized and audited like any other. The plan comes
// from the region's present state: a run that was interrupted is finished by running it again.
import type { BackedUpSecret, BackedUpVersion } from "../../contract/local/offline-order.ts";
import type { HoldfastClient, ReplyFrom } from "../../client/client.ts";
import { userTags } from "../changes/read-secrets.ts";
import { allPages } from "../core/connection.ts";
import { isCallError, UsageError } from "../core/errors.ts";

export interface RestoreStep {
  readonly description: string;
  readonly run: () => Promise<unknown>;
}

export interface RestorePlan {
  readonly steps: readonly RestoreStep[];
  /** What the operator should know, or still has to do. */
  readonly notes: readonly string[];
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
  const { region, clusterId = "" } = await client.clusterStatus();
  const live = await client.describeSecret({ secretId: secret.name }).catch((error: unknown) => {
    if (isCallError(error) && error.code === "secret_not_found") return undefined;
    throw error;
  });
  requireSameSecret(secret, live, region);
  const isEmpty = Object.keys(live?.versionIdsToStages ?? {}).length === 0;
  const plan =
    live === undefined || (isEmpty && live.deletedDate === undefined)
      ? await planRecreation(client, { secret, live, choices })
      : await planRollback(client, secret, live);
  if (clusterId === secret.backup.clusterId) return plan;
  const note = `The backup is of cluster ${secret.backup.clusterId}; this is cluster ${clusterId}.`;
  return { ...plan, notes: [...plan.notes, note] };
}

function requireSameSecret(
  { backup, arn, primaryRegion }: BackedUpSecret,
  live: LiveSecret | undefined,
  region = "",
): void {
  const refuse = (reason: string): never => {
    throw new UsageError(
      `Cannot restore the secret: ${reason}. Nothing was changed; "holdfast backup extract" ` +
        "prints its value",
    );
  };
  if (backup.region !== region) refuse(`the backup is of ${backup.region}, and this is ${region}`);
  // Its owner and its policy may be different, and would get the old value.
  if (live !== undefined && live.arn !== arn) refuse(`another secret, ${live.arn}, has its name`);
  const primary = (live === undefined ? primaryRegion : live.primaryRegion) ?? region;
  if (primary !== region) refuse(`it is a replica; restore it in its primary region, ${primary}`);
}

interface Recreation {
  readonly secret: BackedUpSecret;
  /** Present when an earlier run stopped before the first value. */
  readonly live: LiveSecret | undefined;
  readonly choices: RestoreChoices;
}

/** The policy goes in before any value, so none is ever readable without its Deny statements. */
async function planRecreation(
  client: HoldfastClient,
  { secret, live, choices }: Recreation,
): Promise<RestorePlan> {
  const { name, arn, settings, resourcePolicy, versions } = secret;
  const steps: RestoreStep[] = [];
  if (live === undefined) {
    const kmsKeyId = choices.kmsKey ?? settings.kmsKeyId;
    const own = userTags(settings.tags);
    const tags = own.length === 0 ? undefined : own;
    steps.push({
      description: `Create it under its old ARN, with ${settingsText({ kmsKeyId, tags })}`,
      run: () => client.recreateSecret({ ...settings, name, arn, kmsKeyId, tags }),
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
  steps.push(...ordered.map((version) => putStep(client, arn, version)));
  return { steps, notes: notRestored(secret) };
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
        `"holdfast rotation check ${name} --function ${rotationFunction}", then turn it on with ` +
        `"holdfast secret rotate".`,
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
  { arn: secretId, versions, backup }: BackedUpSecret,
  live: LiveSecret,
): Promise<RestorePlan> {
  const steps: RestoreStep[] = [];
  const notes = ["The secret exists, so its policy, tags, key and rotation stay as they are."];
  if (live.deletedDate !== undefined) {
    const run = () => client.restoreSecret({ secretId });
    steps.push({ description: "Cancel its scheduled deletion", run });
  }
  const wanted = versions.find(isCurrent);
  const stages = await stagesByVersion(client, secretId);
  const [holder] = [...stages].find(([, labels]) => labels.includes(current)) ?? [];
  if (wanted === undefined || wanted.versionId === holder) return { steps, notes };
  const move = { moveToVersionId: wanted.versionId, removeFromVersionId: holder };
  steps.push(
    stages.has(wanted.versionId)
      ? {
          description: `Move ${current} back to version ${wanted.versionId}`,
          run: () => client.updateSecretVersionStage({ secretId, versionStage: current, ...move }),
        }
      : putStep(client, secretId, { ...wanted, stages: [current] }),
  );
  if (holder !== undefined) notes.push(`The current version, ${holder}, becomes AWSPREVIOUS.`);
  if ((live.lastRotatedDate ?? 0) > backup.createdAt) {
    notes.push("WARNING: it was rotated after the backup. The old value may no longer log in.");
  }
  return { steps, notes };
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

function putStep(client: HoldfastClient, secretId: string, version: BackedUpVersion): RestoreStep {
  const { versionId: clientRequestToken, stages: versionStages } = version;
  return {
    description: `Store version ${clientRequestToken} as ${versionStages.join(", ")}`,
    run: () =>
      client.putSecretValue({ secretId, clientRequestToken, versionStages, ...valueOf(version) }),
  };
}

function isCurrent({ stages }: BackedUpVersion): boolean {
  return stages.includes(current);
}

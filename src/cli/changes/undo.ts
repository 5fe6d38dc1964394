// `holdfast secret history`, `secret rollback` and `holdfast restore`. An old value comes back as a
// new version, read and written with the caller's own rights.
import type { Command } from "commander";
import type { HoldfastClient, ReplyFrom } from "../../client/client.ts";
import type { Change } from "../core/batches.ts";
import { allPages } from "../core/connection.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { isoDate, isStructured, printWarning, reply, type Output } from "../core/output.ts";
import { EarlierValues } from "./earlier-values.ts";
import { applyPlan, type ApplyPlanOptions, type PlanItem } from "./plan.ts";
import {
  forEachSecret,
  isSameValue,
  labelsOf,
  readProblem,
  secretsUnder,
  type ListedSecret,
} from "./read-secrets.ts";
import { byName } from "../../base/objects.ts";

export interface RollbackOptions extends ApplyPlanOptions {
  readonly to?: string;
  readonly at?: number;
}

export interface RestoreOptions extends ApplyPlanOptions {
  readonly prefix: string;
  readonly at: number;
  readonly skipRotated?: true;
  readonly deleteNew?: true;
}

type History = ReplyFrom<"GetSecretHistory">;
type Rotated = Pick<ListedSecret, "name" | "rotationEnabled" | "lastRotatedDate">;

const current = "AWSCURRENT";

export async function history(
  client: HoldfastClient,
  secretId: string,
  self: Command,
): Promise<Output> {
  const response = await client.getSecretHistory({ secretId });
  if (isStructured(self)) return reply("GetSecretHistoryResponse", response);
  if (response.completeSince !== undefined) {
    printWarning(`Changes before ${isoDate(response.completeSince)} may be missing.`, self);
  }
  const Entries = response.entries.map(
    ({ date = 0, principal, person, changes, versionIds, labels, tagKeys, isMerged }) => ({
      Date: isoDate(date),
      Principal:
        (person === undefined ? "" : `${person} as `) +
        (principal?.replace(/^arn:aws:\w+::\d+:/, "") ?? "unknown"),
      Changes: changes.join(", ") + (isMerged === true ? " (merged)" : ""),
      Details: [
        ...versionIds.map(
          (id) => `version ${id}${response.versionIds.includes(id) ? "" : " (pruned)"}`,
        ),
        ...labels
          // A new value always moves these two labels, so list only other moves.
          .filter(
            ({ label = "" }) =>
              versionIds.length !== 1 || ![current, "AWSPREVIOUS"].includes(label),
          )
          .map(
            ({ label, toVersionId }) =>
              `${label} ${toVersionId === undefined ? "removed" : `to ${toVersionId}`}`,
          ),
        ...tagKeys.map((key) => `tag ${key}`),
      ],
    }),
  );
  return { json: { Entries }, columns: ["Entries", "Date", "Principal", "Changes", "Details"] };
}

export async function rollback(
  client: HoldfastClient,
  secretId: string,
  options: RollbackOptions,
  self: Command,
): Promise<Output> {
  const secret = await client.describeSecret({ secretId });
  const { name = "", arn = "" } = secret;
  const labels = labelsOf(secret.versionIdsToStages);
  const past = await client.getSecretHistory({ secretId: arn, at: options.at });
  const values = new EarlierValues(client, past, labels);
  const versionId = options.to ?? (await earlierVersion(past, values));
  if (!past.versionIds.includes(versionId)) {
    throw cannotRollBack(past, `it has no version ${versionId}`);
  }
  const expectedVersionId = labels.get(current) ?? "";
  const value = await values.read(versionId);
  if (isSameValue(value, await values.read(expectedVersionId))) {
    return applyPlan(client, [], options, self);
  }
  const rotated = rotationWarning({ ...secret, name });
  const repeated = options.to === undefined ? await values.repeatWarning(versionId) : undefined;
  const change = { name, action: "update", expectedVersionId, versions: [value] };
  const detail = `the value of version ${versionId}${estimateNote(past)}`;
  const warning = joined(repeated, rotated);
  const item = { name, action: "restore", detail, change, warning } as const;
  // A script may roll back and forth on purpose, and cannot respond to a prompt.
  const prompts = (process.stdin.isTTY ? warning : rotated) !== undefined;
  return applyPlan(client, [item], prompts ? options : { ...options, yes: true }, self);
}

async function earlierVersion(past: History, values: EarlierValues): Promise<string> {
  const { stateAt } = past;
  if (stateAt?.unknownReason !== undefined) {
    throw cannotRollBack(past, unknown(stateAt.unknownReason));
  }
  const versionId = stateAt === undefined ? await values.lastDifferent() : stateAt.labels[current];
  if (versionId !== undefined) return versionId;
  const why =
    stateAt === undefined ? "no earlier value is known that differs" : "it has no earlier value";
  throw cannotRollBack(past, why);
}

function cannotRollBack({ name = "" }: History, why: string): CommandFailure {
  return new CommandFailure(
    "version_not_found",
    `Cannot roll back ${name}: ${why}`,
    `Run "holdfast secret history ${name}" to see its versions, and choose one with --to.`,
  );
}

function unknown(reason: string): string {
  return `its state at that time is unknown, because ${reason}`;
}

function joined(...warnings: readonly (string | undefined)[]): string | undefined {
  return warnings.filter((warning) => warning !== undefined).join(" ") || undefined;
}

function estimateNote({ stateAt }: History): string {
  return stateAt?.isEstimate === true ? " (inferred from the dates of the versions)" : "";
}

function rotationWarning({ name, rotationEnabled, lastRotatedDate }: Rotated): string | undefined {
  if (rotationEnabled !== true && lastRotatedDate === undefined) return undefined;
  return `${name} is rotated. Its database or service is not changed, and may no longer accept the old password.`;
}

export async function restore(
  client: HoldfastClient,
  options: RestoreOptions,
  self: Command,
): Promise<Output> {
  // An unset shell variable must not select every secret.
  if (options.prefix === "") throw new UsageError('--prefix is empty: use "*" for all secrets');
  const prefix = options.prefix.replace(/\*$/, "");
  const { region } = await client.status();
  const secrets = await secretsUnder(client, prefix);
  const { purgedSecrets } = await allPages("purgedSecrets", (nextToken) =>
    client.listPurgedSecrets({ prefix, nextToken }),
  );
  if (secrets.length + purgedSecrets.length === 0) {
    throw new CommandFailure(
      "secret_not_found",
      `No secret's name starts with ${prefix}`,
      'Run "holdfast secret list" to see the secrets.',
    );
  }
  const lost = purgedSecrets
    .filter(
      ({ createdDate = 0, deletedDate = 0 }) =>
        createdDate <= options.at && options.at < deletedDate,
    )
    .map(({ name = "", deletedDate = 0 }): PlanItem => ({
      name,
      action: "cannot",
      detail: `deleted permanently (${isoDate(deletedDate)}); try "holdfast backup restore-secret"`,
    }));
  const planned = await forEachSecret(secrets, async (secret): Promise<readonly PlanItem[]> => {
    const { name, primaryRegion = region, owningService } = secret;
    if (owningService !== undefined) {
      return [{ name, action: "keep", detail: `managed by ${owningService}` }];
    }
    if (primaryRegion !== region) {
      return [{ name, action: "keep", detail: `a replica; restore it in ${primaryRegion}` }];
    }
    return planSecret(client, secret, options).catch((error: unknown) => [
      { name, action: "cannot", detail: readProblem(error) },
    ]);
  });
  const output = await applyPlan(client, [...planned.flat(), ...lost].sort(byName), options, self);
  return { ...output, json: { At: isoDate(options.at), ...output.json } };
}

async function planSecret(
  client: HoldfastClient,
  secret: ListedSecret,
  options: RestoreOptions,
): Promise<readonly PlanItem[]> {
  const { name, arn } = secret;
  const past = await client.getSecretHistory({ secretId: arn ?? name, at: options.at });
  const { existed, unknownReason } = past.stateAt ?? {};
  if (unknownReason !== undefined) {
    const detail = `${unknown(unknownReason)}; use "holdfast secret rollback --to"`;
    return [{ name, action: "cannot", detail }];
  }
  if (existed !== true) return planNewer(secret, options);
  const missing = missingValue(secret, past);
  if (missing !== undefined) return [missing];
  return [...(await planReturn(client, secret, past, options)), ...leftOut(name, past, options.at)];
}

function missingValue(
  { name, secretVersionsToStages }: ListedSecret,
  { stateAt, versionIds }: History,
): PlanItem | undefined {
  const then = stateAt?.labels[current];
  const hasValue = labelsOf(secretVersionsToStages).has(current);
  if (then === undefined ? !hasValue : versionIds.includes(then)) return undefined;
  return then !== undefined || stateAt?.isEstimate === true
    ? { name, action: "cannot", detail: "its value at that time is no longer stored" }
    : { name, action: "keep", detail: "it had no value at that time" };
}

function planNewer(
  { name, deletedDate, lastChangedDate }: ListedSecret,
  { deleteNew }: RestoreOptions,
): readonly PlanItem[] {
  const detail = "it did not exist at that time";
  if (deletedDate !== undefined) return [];
  if (deleteNew !== true) return [{ name, action: "keep", detail }];
  const change = { name, action: "delete", expectedLastChangedDate: lastChangedDate };
  return [{ name, action: "delete", detail: `${detail}; recoverable for 30 days`, change }];
}

async function planReturn(
  client: HoldfastClient,
  secret: ListedSecret,
  past: History,
  { skipRotated }: RestoreOptions,
): Promise<readonly PlanItem[]> {
  const { name } = secret;
  const isDeleted = secret.deletedDate !== undefined;
  const { versions, labels, repeated } = await valueAndLabels(client, secret, past);
  const changesValue = versions.length > 0 || labels.some(({ label }) => label === current);
  const implied = changesValue ? [current, "AWSPREVIOUS"] : [];
  const moved = labels.map(({ label }) => label).filter((label) => !implied.includes(label));
  const parts = Object.entries({
    "cancel the deletion": isDeleted,
    [`value${estimateNote(past)}`]: changesValue,
    [`labels ${moved.join(", ")}`]: moved.length > 0,
  }).flatMap(([part, isNeeded]) => (isNeeded ? [part] : []));
  if (parts.length === 0) return [];
  const rotated = changesValue ? rotationWarning(secret) : undefined;
  if (rotated !== undefined && skipRotated === true) {
    return [{ name, action: "keep", detail: "it is rotated" }];
  }
  const change: Change = {
    name,
    action: "update",
    expectedVersionId: labelsOf(secret.secretVersionsToStages).get(current) ?? "",
    expectedLastChangedDate: secret.lastChangedDate,
    restore: isDeleted,
    versions,
    labels,
  };
  return [
    {
      name,
      action: "restore",
      detail: parts.join("; "),
      change,
      warning: joined(repeated, rotated),
    },
  ];
}

/** A deleted secret cannot be read, so its labels return to the old versions instead. */
async function valueAndLabels(client: HoldfastClient, secret: ListedSecret, past: History) {
  const now = labelsOf(secret.secretVersionsToStages);
  const then = new Map(Object.entries(past.stateAt?.labels ?? {}));
  const [oldId = "", nowId = ""] = [then.get(current), now.get(current)];
  if (oldId === nowId || secret.deletedDate !== undefined) {
    return { versions: [], labels: labelMoves(past, now, then) };
  }
  const values = new EarlierValues(client, past, now);
  const [value, present] = await Promise.all([values.read(oldId), values.read(nowId)]);
  // The present version stands for the old one if it has its value, as after an earlier restore.
  const versionId = isSameValue(value, present) ? nowId : crypto.randomUUID();
  const wanted = new Map([...then].map(([label, id]) => [label, id === oldId ? versionId : id]));
  const kept = { ...past, versionIds: [...past.versionIds, versionId] };
  if (versionId === nowId) return { versions: [], labels: labelMoves(kept, now, wanted) };
  const written = new Map([...now, [current, versionId], ["AWSPREVIOUS", nowId]]);
  const repeated = await values.repeatWarning(oldId);
  return {
    versions: [{ ...value, versionId }],
    labels: labelMoves(kept, written, wanted),
    repeated,
  };
}

/** AWSPENDING belongs to rotation. An estimate knows nothing of labels other than AWSCURRENT. */
function labelMoves(
  { stateAt, versionIds }: History,
  now: ReadonlyMap<string, string>,
  wanted: ReadonlyMap<string, string>,
): readonly { readonly label: string; readonly versionId: string | undefined }[] {
  const labels =
    stateAt?.isEstimate === true
      ? [...wanted.keys()]
      : [...new Set([...now.keys(), ...wanted.keys()])];
  // Moving AWSCURRENT displaces AWSPREVIOUS, even if that is where it belongs.
  const isDisplaced = (label: string): boolean =>
    label === "AWSPREVIOUS" && now.get(current) !== wanted.get(current);
  return labels
    .filter(
      (label) =>
        label !== "AWSPENDING" && (now.get(label) !== wanted.get(label) || isDisplaced(label)),
    )
    .sort()
    .map((label) => ({ label, versionId: wanted.get(label) }))
    .filter(({ versionId }) => versionId === undefined || versionIds.includes(versionId));
}

const settings = ["description", "tags", "policy", "key", "type", "rotation"];

/** Plan items for what cannot be restored: labels of pruned versions, and changed settings. */
function leftOut(
  name: string,
  { stateAt, versionIds, entries }: History,
  at: number,
): readonly PlanItem[] {
  const items: PlanItem[] = Object.entries(stateAt?.labels ?? {})
    .filter(([label, id]) => label !== "AWSPENDING" && !versionIds.includes(id))
    .map(([label]) => ({
      name,
      action: "cannot",
      detail: `the version that had the label ${label} is no longer stored`,
    }));
  const later = entries.filter(({ date = 0 }) => date > at).flatMap(({ changes }) => changes);
  const changed = settings.filter((setting) => later.includes(setting));
  const detail = `changed since, and not restored: ${changed.join(", ")}`;
  return changed.length === 0 ? items : [...items, { name, action: "keep", detail }];
}

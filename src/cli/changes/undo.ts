// `holdfast secret history`, `secret rollback`, `undo --secret` and `restore --prefix`. An old
// value comes back as a new version, read and written with the caller's own rights.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { isLeased } from "../../contract/skip-leased.ts";
import { EarlierValues } from "../../features/undo/shared/earlier-values.ts";
import { describeObstacles } from "../../features/undo/shared/obstacle-text.ts";
import {
  isUndoable,
  planGoingBack,
  toJustBefore,
  type PlanSource,
} from "../../features/undo/shared/planner.ts";
import { isRotated, unknown, type RestoreItem } from "../../features/undo/shared/secret-plan.ts";
import type { DescribeSecretResponse } from "../../generated/public-contract.ts";
import type { History, UndoSource } from "../../features/undo/shared/values.ts";
import { hazard } from "../../contract/hazards.ts";
import { labelsOf } from "../../contract/version-labels.ts";
import { allPages } from "../core/connection.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { isoDate, isStructured, printWarning, reply, type Output } from "../core/output.ts";
import { applyOrProposePlan, type ApplyPlanOptions } from "./plan.ts";
import { forEachSecret, leasedFailure, readProblem, secretsUnder } from "./read-secrets.ts";
import { warnIfPartial } from "../core/partial-list.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { prefixAdvice } from "../../contract/name-prefix.ts";
import { definedFolder, isMarkedAsDefinition } from "../../contract/environment-definition.ts";

export interface RollbackOptions extends ApplyPlanOptions {
  readonly to?: string;
  readonly at?: number;
}

export interface RestoreOptions extends ApplyPlanOptions {
  readonly prefix: string;
  readonly at: number;
  readonly deleteNew?: true;
  /** These are the environments that an older project file lists. */
  readonly folderLists?: readonly (readonly string[])[];
}

const current = "AWSCURRENT";

function sourceOf(client: HoldfastClient): UndoSource {
  return {
    history: (secretId, at) => client.getSecretHistory({ secretId, at }),
    value: (secretId, versionId) => client.getSecretValue({ secretId, versionId }),
    problem: readProblem,
  };
}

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
    ({ date = 0, principal, changes, versionIds, labels, tagKeys, isMerged, ...by }) => ({
      Date: isoDate(date),
      Principal:
        (by.proposedBy === undefined ? "" : `${by.proposedBy}, approved by `) +
        (by.person === undefined ? "" : `${by.personName ?? by.person} as `) +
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
      ChangeId: by.changeId,
    }),
  );
  const columns = ["Entries", "Date", "Principal", "Changes", "Details", "ChangeId"] as const;
  return { json: { Entries }, columns };
}

export async function rollback(
  client: HoldfastClient,
  secretId: string,
  options: RollbackOptions,
  self: Command,
): Promise<Output> {
  const secret = await describeStored(client, secretId);
  const { name = "", arn = "" } = secret;
  const labels = labelsOf(secret.versionIdsToStages);
  const past = await client.getSecretHistory({ secretId: arn, at: options.at });
  if (isRotated(secret) && options.to === undefined) {
    throw cannotRollBack(past, "it is rotated, so an earlier password may no longer work");
  }
  const values = new EarlierValues(sourceOf(client), past, labels);
  const versionId = options.to ?? (await earlierVersion(past, values));
  if (!past.versionIds.includes(versionId)) {
    throw cannotRollBack(past, `it has no version ${versionId}`);
  }
  const source = { ...toSource(client, secret), value: (_: string, id: string) => values.read(id) };
  const items = await planGoingBack(source, { versionId, stateAt: past.stateAt });
  const isChosen = (options.to ?? options.at) !== undefined;
  const isRepeated = items.length > 0 && !isChosen && (await values.isRolledBack());
  const repetition = isRepeated ? hazard("rollback_repeated", { name }) : undefined;
  const plan = items.map((item) => ({ ...item, hazard: repetition }));
  return applyOrProposePlan(client, plan, { ...options, yes: true }, self);
}

/** `holdfast undo --secret` takes an ID from the history of one secret. */
export async function undoOfSecret(
  client: HoldfastClient,
  changeId: string,
  options: ApplyPlanOptions & { readonly secret: string },
  self: Command,
): Promise<Output> {
  const secret = await client.describeSecret({ secretId: options.secret });
  const { name = "", arn } = secret;
  const { entries } = await client.getSecretHistory({ secretId: String(arn) });
  const entry = entries.find((each) => each.changeId === changeId);
  if (entry === undefined) {
    const hint = `Run ${quotedCommand("secret history", name)} to see its changes.`;
    throw new CommandFailure("change_not_found", `${name} has no change ${changeId}`, hint);
  }
  if (!isUndoable(entry)) throw notUndoable();
  const destination = toJustBefore(entry);
  const items = await planGoingBack(toSource(client, secret), destination, new Set([name]));
  const output = await applyOrProposePlan(client, items, { ...options, at: destination.at }, self);
  return { ...output, json: { ChangeId: changeId, ...output.json } };
}

export function notUndoable(): CommandFailure {
  return new CommandFailure(
    "change_not_undoable",
    "Nothing was changed: an undo brings back only values and definitions, and no rotated password",
    `Set a note, an expiry date or the mark of a setting again with ${quotedCommand("set", "NAME", { keepValue: true })}, and anything else by its own command.`,
  );
}

/** A plan for one secret needs no permission to list secrets. */
function toSource(client: HoldfastClient, secret: DescribeSecretResponse): PlanSource {
  const { name = "", versionIdsToStages: secretVersionsToStages } = secret;
  const secrets = [{ ...secret, name, secretVersionsToStages }];
  return { ...sourceOf(client), secrets, purged: [], forEach: forEachSecret };
}

async function describeStored(client: HoldfastClient, secretId: string) {
  const secret = await client.describeSecret({ secretId });
  if (isLeased(secret)) throw leasedFailure(secretId);
  if (secret.deletedDate === undefined) return secret;
  throw new CommandFailure(
    "secret_deleted",
    `Cannot roll back ${secret.name}: it is scheduled for deletion`,
    `Run ${quotedCommand("secret restore", secretId)} to cancel the deletion.`,
  );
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
    `Run ${quotedCommand("secret history", name)} to see its versions, and choose one with --to.`,
  );
}

export async function restore(
  client: HoldfastClient,
  options: RestoreOptions,
  self: Command,
): Promise<Output> {
  const { prefix } = options;
  const source = await openFolder(client, prefix);
  const { secrets, purged } = source;
  const isPartial = await warnIfPartial(client, prefix, self);
  if (secrets.length + purged.length === 0) {
    throw new CommandFailure(
      "secret_not_found",
      `No secret's name starts with ${prefix}`,
      `${prefixAdvice} Run ${quotedCommand("secret list")} to see the secrets.`,
    );
  }
  const items = await planGoingBack(source, options);
  warnOfNewer(items, self);
  await warnOfInherited(client, secrets, options, self);
  const output = await applyOrProposePlan(client, items, options, self);
  const json = { At: isoDate(options.at), ...output.json };
  return { ...output, json, isFailure: isPartial || output.isFailure === true };
}

export async function openFolder(client: HoldfastClient, prefix: string): Promise<PlanSource> {
  const secrets = await secretsUnder(client, prefix);
  const { purgedSecrets: purged } = await allPages("purgedSecrets", (nextToken) =>
    client.listPurgedSecrets({ prefix, nextToken }),
  );
  return { ...sourceOf(client), secrets, purged, forEach: forEachSecret };
}

export function warnOfNewer(items: readonly RestoreItem[], self: Command): void {
  if (!items.some(({ isNewer }) => isNewer)) return;
  printWarning("Newer secrets stay in effect. Add --delete-new to delete them.", self);
}

/** Names the changes outside the prefix that keep its environments from being as they were. */
async function warnOfInherited(
  client: HoldfastClient,
  secrets: PlanSource["secrets"],
  { prefix, at, deleteNew, folderLists = [] }: RestoreOptions,
  self: Command,
): Promise<void> {
  if (prefix === "") return;
  const defined = secrets
    .filter(isMarkedAsDefinition)
    .flatMap(({ name }) => definedFolder(name) ?? []);
  const targets = [
    ...defined.map((name) => ({ home: name, target: { name } })),
    ...folderLists.map((folders) => ({ home: String(folders.at(-1)), target: { folders } })),
  ];
  for (const { home, target } of targets.filter((each) => each.home.startsWith(prefix))) {
    try {
      const past = await client.getPastEnvironment({ ...target, at, view: "restore", deleteNew });
      const outside = past.obstacles.filter(({ secret }) => secret?.startsWith(prefix) !== true);
      for (const each of describeObstacles(outside, home)) printWarning(each, self);
    } catch (error) {
      if (!isCallError(error)) throw error;
      printWarning(`What ${home} inherits was not checked: ${error.message}`, self);
    }
  }
}

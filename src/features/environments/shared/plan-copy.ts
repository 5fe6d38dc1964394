// Plans a new application or environment that is like an existing one, for the command line and the
// console. Nothing here writes to the server.
//
// For example, `billing/` is to be like `api/`:
// 1. `planCopy` lists the definitions, shares, grants, approval rules and protection that `api/`
//    has and `billing/` lacks. It copies no value, token, sync or webhook.
// 2. The client shows the plan, and saves `changes` as it saves any other batch.
// 3. `applyCopy` makes the rest, one ordinary call at a time.
//
// The server authorizes each of those calls, so nobody gives by a copy what they could not give
// directly. A plan has only what is missing, so an interrupted or partial copy can be repeated.
import { folderOfReaders } from "../../../base/share-holders.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";
import {
  definitionName,
  definitionText,
  parseDefinition,
  type Definition,
} from "../../../contract/environment-definition.ts";
import { listMissingAccess, type Candidate } from "./copy-access.ts";
import { isCopied, rename, type CopyFolders } from "./copy-folders.ts";
import { describeStep, omit, omitOuterRule, type CopyStep, type Omission } from "./copy-steps.ts";
import { planFirstDefinitions } from "./plan-definition.ts";
import { fetchEnvironments, type Change } from "./read-definitions.ts";
import { listVisibleSyncs } from "./visible-syncs.ts";
import { assert } from "../../../base/assert.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

export interface CopyPlan {
  /** These are the new environments, by folder. `changes` is the batch that defines them. */
  readonly definitions: ReadonlyMap<string, Definition>;
  readonly changes: readonly Change[];
  readonly steps: readonly CopyStep[];
  readonly omissions: readonly Omission[];
}

/** Adds to the definition that the copy's own folder gets from the original. */
export type DefinitionExtender = (copied: Definition) => Promise<Definition>;

/** Returns a message instead if there can be no copy. */
export async function planCopy(
  client: ApiClient,
  folders: CopyFolders,
  extend?: DefinitionExtender,
): Promise<CopyPlan | string> {
  const { original, copy } = folders;
  if (original.startsWith(copy) || copy.startsWith(original)) {
    return `${copy} cannot be like ${original}, because one contains the other.`;
  }
  const originals = await fetchEnvironments(client, { prefix: original });
  if (originals.size === 0) return `${original} has no defined environment that you may see.`;
  const present = await fetchEnvironments(client, { prefix: copy });
  const definitions = new Map<string, Definition>();
  const protections: Candidate[] = [];
  const undeclared: Omission[] = [];
  const unlike = new Map<string, Omission>();
  for (const [folder, { definition, isProtected }] of originals) {
    if (!isCopied(folders, folder)) continue;
    const prefix = rename(folders, folder);
    if (isProtected && present.get(prefix)?.isProtected !== true) {
      protections.push({ step: { kind: "protection", prefix } });
    }
    const { uses, ...renamedSources } = renameSources(folders, definition);
    const copied = { ...renamedSources, uses: [] };
    const wanted = extend && prefix === copy ? await extend(copied) : copied;
    const existing = present.get(prefix)?.definition;
    undeclared.push(...omitUses(prefix, uses, existing));
    if (existing !== undefined) {
      const omission = omitSources(prefix, wanted, existing);
      if (omission !== undefined) unlike.set(prefix, omission);
      continue;
    }
    const renamed = parseDefinition(prefix, definitionText(wanted));
    if (typeof renamed === "string") return `Cannot define ${prefix}: ${renamed}.`;
    definitions.set(prefix, renamed);
  }
  const changes = await planFirstDefinitions(client, definitions);
  if (typeof changes === "string") return changes;

  const { candidates, isPartial } = await listMissingAccess(client, folders);
  // The original's shares would open sources that such an environment does not use.
  const needed = candidates.filter(({ step }) => {
    const readers = step.kind === "grant" ? folderOfReaders(step.request.holder) : undefined;
    return readers === undefined || !unlike.has(readers);
  });
  const { steps, omissions } = await selectSteps(client, [...needed, ...protections]);
  return {
    definitions,
    changes,
    steps,
    omissions: [
      ...unlike.values(),
      ...undeclared,
      ...omissions,
      ...(await omitSyncs(client, folders)),
      ...(isPartial ? omitUnseen(original) : []),
    ],
  };
}

/** Returns one line for each thing that the plan would make. */
export function describeCopy({
  definitions,
  steps,
}: Omit<CopyPlan, "changes" | "omissions">): string[] {
  const environments = Array.from(definitions, ([folder, { include }]) =>
    include.length > 0
      ? `the environment ${folder}, which includes ${include.join(", ")}`
      : `the environment ${folder}`,
  );
  return [...environments, ...steps.map(describeStep)];
}

function renameSources(folders: CopyFolders, definition: Definition): Definition {
  const renameAll = (names: readonly string[]): string[] => [
    ...new Set(names.map((name) => rename(folders, name))),
  ];
  return {
    ...definition,
    include: renameAll(definition.include),
    uses: renameAll(definition.uses),
  };
}

/** A value that the copy already has or inherits could refer to such a secret. */
function omitUses(prefix: string, uses: readonly string[], existing?: Definition): Omission[] {
  const use = uses.filter((each) => existing?.uses.includes(each) !== true);
  if (use.length === 0) return [];
  return [
    {
      subject: `the use of ${use.join(", ")} by ${prefix}`,
      reason: "It would open that value to everyone who may write the copy.",
      command: commandLine("env update", prefix, { use }),
      needsAdministrator: false,
    },
  ];
}

/** Returns undefined if an environment that exists already has all of the original's includes. */
function omitSources(
  prefix: string,
  wanted: Definition,
  existing: Definition,
): Omission | undefined {
  const include = wanted.include.filter((each) => !existing.include.includes(each));
  if (include.length === 0) return undefined;
  return {
    subject: `the sources and shares of ${prefix}`,
    reason: "That environment exists already, with another definition.",
    command: commandLine("env update", prefix, { include, share: true }),
    needsAdministrator: false,
  };
}

/** Leaves out a sync whose counterpart the copy already has. */
async function omitSyncs(client: ApiClient, folders: CopyFolders): Promise<readonly Omission[]> {
  const syncs = await listVisibleSyncs(client, { prefix: folders.original });
  if (syncs.length === 0) return [];
  const present = await listVisibleSyncs(client, { prefix: folders.copy });
  return syncs.flatMap(({ name, prefix, destination }) => {
    assert(name !== undefined && prefix !== undefined, "a listed sync has a name and a folder");
    const environment = rename(folders, prefix);
    const exists = present.some((each) => each.prefix === environment && each.name === name);
    if (exists || !isCopied(folders, prefix)) return [];
    return {
      subject: `the sync ${name} of ${prefix} to ${destination}`,
      reason:
        "A new sync needs its own credential. To use the same destination, delete the old sync and add --adopt.",
      command: commandLine("sync create", name, { environment, to: "DESTINATION" }),
      needsAdministrator: false,
    };
  });
}

function omitUnseen(original: string): readonly Omission[] {
  const subject = `any other grants, shares and approval rules of ${original}`;
  return [{ subject, reason: "You may not list all of them.", needsAdministrator: true }];
}

async function selectSteps(
  client: ApiClient,
  candidates: readonly Candidate[],
): Promise<Pick<CopyPlan, "steps" | "omissions">> {
  const steps: CopyStep[] = [];
  const omitted: CopyStep[] = [];
  const omissions: Omission[] = [];
  for (const { step, obstacle } of candidates) {
    const omission = obstacle
      ? omit(step, obstacle)
      : (omitOuterRule(step, omitted) ?? (await omitIfDenied(client, step)));
    if (omission === undefined) {
      steps.push(step);
    } else {
      omitted.push(step);
      omissions.push(omission);
    }
  }
  return { steps, omissions };
}

/** Checks a step in advance, because a denied call is audited and could raise an alarm. */
async function omitIfDenied(client: ApiClient, step: CopyStep): Promise<Omission | undefined> {
  const check =
    step.kind === "protection"
      ? { action: "holdfast:PutGrant", resource: definitionName(step.prefix) }
      : {
          action: step.kind === "rule" ? "holdfast:PutApprovalRule" : "holdfast:PutGrant",
          request: JSON.stringify(step.request),
        };
  const { allowed } = await client.checkPermissions({ checks: [check] });
  if (allowed[0] === true) return undefined;
  return omit(step, { reason: "You may not give it.", needsAdministrator: true });
}

// An orphan is an unreplicated write that was retained after a failover. This file selects orphans
// by prefix, and can discard the selected orphans. orphan-batch.ts uses the same selection to adopt
// orphans, which means to apply their writes after all.
//
// ListOrphans shows orphans in groups, usually one for each environment, and an operator decides on
// each group. A prefix therefore never selects a group that is nested under it: `shop/` selects the
// orphans of `shop/TOKEN`, but not those of the environment `shop/prod/`.
//
// The caller needs the same permissions as if it had named each selected orphan by its ID. One
// denial rejects the whole request.
import { without } from "../../../base/objects.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import { folderOf } from "../../../contract/references.ts";
import { contentsOf } from "../../../core/services/all-records.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { enforce, type Requirement, required } from "../../../core/services/requirements.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import type { Orphan } from "../../../generated/record-types.ts";
import { environmentAround } from "../../proposals/api.ts";
import type { ListedOrphan } from "../adoption-plan.ts";
import { orphanRequirements } from "./orphan-requirements.ts";

const { orphan: table } = recordTables;
/** One request selects at most this many orphans, as docs/reference/limits.md says. */
const maxOrphans = 10_000;
const discardedPerEntry = 500;

/**
 * An orphan's group is the innermost environment that contains its secret. Outside an environment
 * the group is the secret's folder, and a secret without a folder is a group of its own.
 */
export function groupOfOrphan(call: OperationCall, name: string): string {
  return environmentAround(call, name) ?? (folderOf(name) || name);
}

/**
 * Returns the orphans that the prefixes select, and authorizes the operation on each. Throws
 * `orphan_not_found`, `too_many_orphans`, and the error of a denial.
 */
export async function selectOrphans(
  call: OperationCall,
  operation: "AdoptOrphan" | "DiscardOrphan",
  prefixes: readonly string[],
): Promise<readonly ListedOrphan[]> {
  const listRequirements = required<typeof operation, Promise<Iterable<Requirement>>>;
  const found = new Map<string, ListedOrphan>();
  for (const idPrefix of prefixes.flatMap(toIdPrefixes)) {
    for await (const [orphan, id] of contentsOf(call.deps.group.view, table, idPrefix)) {
      const group = groupOfOrphan(call, orphan.name);
      const isInNestedGroup = group !== idPrefix && group.startsWith(idPrefix);
      if (isInNestedGroup) continue;
      found.set(id, { ...without(orphan, "sealedValue"), id });
      if (found.size > maxOrphans) throw refuseCall("too_many_orphans", { limit: maxOrphans });
      enforce(call, await listRequirements(orphanRequirements, call, operation, { id }));
    }
  }
  if (found.size === 0) throw refuseCall("orphan_not_found", {});
  return [...found.values()];
}

/**
 * An orphan's ID begins with its secret's name and a space. The prefix `shop/prod` selects the
 * secret `shop/prod` and the folder `shop/prod/`, but must not select `shop/production/`.
 */
function toIdPrefixes(prefix: string): readonly string[] {
  return prefix.endsWith("/") ? [prefix] : [`${prefix} `, `${prefix}/`];
}

/**
 * Finds the unselected orphans that were probably written in one batch with a selected orphan,
 * because they have the same author and time. The result names their groups. For a group that is
 * already partly selected, it names the remaining secrets instead.
 */
export async function findRelated(
  call: OperationCall,
  selected: readonly ListedOrphan[],
): Promise<string[]> {
  const batchKey = ({ writtenAt, writtenBy }: Orphan): string => `${writtenAt} ${writtenBy}`;
  const batches = new Set(selected.map(batchKey));
  const names = new Set(selected.map(({ name }) => name));
  const groups = new Set(Array.from(names, (name) => groupOfOrphan(call, name)));
  const related = new Set<string>();
  for await (const [orphan] of contentsOf(call.deps.group.view, table)) {
    if (!batches.has(batchKey(orphan)) || names.has(orphan.name)) continue;
    const group = groupOfOrphan(call, orphan.name);
    related.add(groups.has(group) ? orphan.name : group);
  }
  return [...related];
}

/** Handles DiscardOrphan with prefixes. A large deletion takes several log entries. */
export async function discardFolders(
  call: OperationCall,
  { prefixes = [], dryRun }: RequestOf<"DiscardOrphan">,
): Promise<ResponseOf<"DiscardOrphan">> {
  const orphans = await selectOrphans(call, "DiscardOrphan", prefixes);
  const related = await findRelated(call, orphans);
  const names = [...new Set(orphans.map(({ name }) => name))];
  if (dryRun === true) return { names, related };

  // Delete the orphaned values first. The orphaned settings hold the policy and tags that restrict
  // who may read those values, so the settings must survive an interrupted deletion.
  const values = orphans.filter((each) => !each.settings);
  const settings = orphans.filter((each) => each.settings);
  const remaining = [...values, ...settings];
  while (remaining.length > 0) {
    const next = remaining.splice(0, discardedPerEntry);
    await changeRecords(call, (records) => {
      for (const { id } of next) records.remove(table, id);
    });
  }
  return { names, related };
}

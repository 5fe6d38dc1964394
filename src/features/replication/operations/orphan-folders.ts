// Adopts or discards all the orphans of some folders. An adoption is one batch, which also removes
// the orphans, so an environment gets its lost state completely or not at all.
import { invalidChange, environmentAround } from "../../proposals/api.ts";
import { requireBatchSize } from "../../../contract/batch.ts";
import { enforce, type Requirement, required } from "../../../core/services/requirements.ts";
import type { RequestOf, ResponseOf } from "../../../contract/operations.ts";
import {
  type AuthorizedCall,
  type OperationCall,
  propose,
} from "../../../core/services/operation-call.ts";
import { type LostState, lostStateOf, type ListedOrphan } from "../lost-state.ts";
import { pinnedBatch, planAll } from "../../../core/services/secrets/batch-change.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { orphanRequirements } from "./orphan-requirements.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import {
  PlannedRecords,
  planUntilApplied,
  changeRecords,
} from "../../../core/services/change-records.ts";
import {
  exposedValueWrites,
  recordExposed,
  type WrittenValue,
} from "../../../core/services/exposure/exposed-values.ts";
import { changedSince } from "../shared/orphan-groups.ts";
import { folderOf } from "../../../contract/references.ts";
import { activeRegion } from "../../../core/services/regions/new-secrets.ts";
import type { Orphan } from "../../../generated/record-types.ts";
import { without } from "../../../base/objects.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { decryptOrphan, needOrphan } from "./read-orphan.ts";
import { textOf } from "../../../base/bytes.ts";
import { contentsOf } from "../../../core/services/all-records.ts";
import type { PlannedSecret } from "../../../core/services/extensions.ts";
import { effectOf, checkBatch } from "../../environments/api.ts";

const { orphan: table } = recordTables;
/** Listed in docs/reference/limits.md. */
const maxOrphans = 10_000;
const discardedPerEntry = 500;

type Adoption = ResponseOf<"AdoptOrphan">;

/** What an operator decides on: the innermost environment, or else the folder or the name. */
export function groupOfOrphan(call: OperationCall, name: string): string {
  return environmentAround(call, name) ?? (folderOf(name) || name);
}

/** Authorizes the operation on each orphan. Throws `orphan_not_found` and `too_many_orphans`. */
async function orphansIn(
  call: OperationCall,
  operation: "AdoptOrphan" | "DiscardOrphan",
  prefixes: readonly string[],
): Promise<readonly ListedOrphan[]> {
  const found = new Map<string, ListedOrphan>();
  // `shop/prod` must not select `shop/production/`. In an ID, a space ends the name.
  const starts = prefixes.flatMap((each) => (each.endsWith("/") ? each : [`${each} `, `${each}/`]));
  for (const start of starts) {
    for await (const [orphan, id] of contentsOf(call.deps.group.view, table, start)) {
      // An inner group is another decision.
      const group = groupOfOrphan(call, orphan.name);
      if (group !== start && group.startsWith(start)) continue;
      found.set(id, { ...without(orphan, "sealedValue"), id });
      if (found.size > maxOrphans) throw refuseCall("too_many_orphans", { limit: maxOrphans });
      const needs = required<typeof operation, Promise<Iterable<Requirement>>>;
      enforce(call, await needs(orphanRequirements, call, operation, { id }));
    }
  }
  if (found.size === 0) throw refuseCall("orphan_not_found", {});
  return [...found.values()];
}

/** The rest of the lost batches: other groups, or secrets of a group that is selected in part. */
async function relatedTo(call: OperationCall, own: readonly ListedOrphan[]): Promise<string[]> {
  const stampOf = ({ writtenAt, writtenBy }: Orphan): string => `${writtenAt} ${writtenBy}`;
  const stamps = new Set(own.map(stampOf));
  const names = new Set(own.map(({ name }) => name));
  const groups = new Set(Array.from(names, (name) => groupOfOrphan(call, name)));
  const related = new Set<string>();
  for await (const [orphan] of contentsOf(call.deps.group.view, table)) {
    if (!stamps.has(stampOf(orphan)) || names.has(orphan.name)) continue;
    const group = groupOfOrphan(call, orphan.name);
    related.add(groups.has(group) ? orphan.name : group);
  }
  return [...related];
}

export async function discardFolders(
  call: OperationCall,
  { prefixes = [], dryRun }: RequestOf<"DiscardOrphan">,
): Promise<ResponseOf<"DiscardOrphan">> {
  const orphans = await orphansIn(call, "DiscardOrphan", prefixes);
  const related = await relatedTo(call, orphans);
  // The settings protect the values, so they go last.
  const left = orphans.toSorted((one, other) => Number(!other.settings) - Number(!one.settings));
  while (dryRun !== true && left.length > 0) {
    const next = left.splice(0, discardedPerEntry);
    await changeRecords(call, (records) => {
      for (const { id } of next) records.remove(table, id);
    });
  }
  return { names: [...new Set(orphans.map(({ name }) => name))], related };
}

/** A dry run reports a later change and a break. Otherwise they are errors. */
export function adoptFolders(
  call: AuthorizedCall,
  { prefixes = [], forced = [], dryRun }: RequestOf<"AdoptOrphan">,
): Promise<Adoption> {
  const { group, entropy } = call.deps;
  return planUntilApplied(call, async () => {
    const active = activeRegion(group.view);
    const orphans = await orphansIn(call, "AdoptOrphan", prefixes);
    const states = await statesOf(call, orphans);
    const report = { ...reportOf(states), related: await relatedTo(call, orphans) };
    const names = changedSince(report.changes).filter((name) => !forced.includes(name));
    if (names.length > 0 && !dryRun) throw refuseCall("orphans_changed_since", { names });
    using batch = batchOf(call, [...states.values()]);
    const draft = { clientRequestToken: entropy.uuid(), changes: batch.changes };
    const planned = await planAll(call, draft.changes, draft.clientRequestToken);
    const secrets = new Map(planned.map(({ batched, secret }) => [batched.name, secret]));
    for (const [name, { after }] of secrets) requireSamePrincipals(states.get(name), after);
    if (dryRun === true) {
      const options = { lists: [], author: "proposer" } as const;
      return { ...report, effect: await effectOf(call, secrets, options) };
    }
    await checkBatch(call, secrets, []);
    await recordExposed(call, batch.exposedIn(secrets));
    const records = new PlannedRecords(group.view);
    for (const { id } of orphans.filter(({ name }) => !states.get(name)?.obstacle)) {
      if (records.get(table, id) === undefined) throw refuseCall("records_changed", {});
      records.remove(table, id);
    }
    if (activeRegion(group.view) !== active) throw refuseCall("records_changed", {});
    const command = pinnedBatch(planned, `${draft.clientRequestToken} adoption`, records);
    await call.deps.trail.recorded("ChangeSecrets", call.caller, draft, async () => {
      await propose(call, command);
      return { results: planned.map(({ result }) => result) };
    });
    for (const event of planned.flatMap(({ events }) => events)) call.deps.trail.record(...event);
    return report;
  });
}

async function statesOf(
  { deps }: OperationCall,
  orphans: readonly ListedOrphan[],
): Promise<ReadonlyMap<string, LostState>> {
  const states = new Map<string, LostState>();
  const byName = new Map<string, ListedOrphan[]>(orphans.map(({ name }) => [name, []]));
  for (const each of orphans) byName.get(each.name)?.push(each);
  for (const [name, own] of byName) {
    const expectedLastChangedDate = deps.group.view.secret(name)?.changedAt;
    const { change, ...state } = await lostStateOf(deps, name, own);
    states.set(name, {
      ...state,
      ...(change && { change: { ...change, expectedLastChangedDate } }),
    });
  }
  return states;
}

function reportOf(states: ReadonlyMap<string, LostState>) {
  const all = [...states];
  return {
    changes: all.flatMap(([name, { change, isChangedSince }]) =>
      change ? { name, kind: change.action, changedSince: isChangedSince } : [],
    ),
    left: all.flatMap(([name, { obstacle }]) => (obstacle ? name : [])),
    warnings: all.flatMap(([name, { obstacle, warnings = [] }]) =>
      obstacle
        ? `${name} is left out, because ${obstacle}. Adopt or delete its orphans by their IDs.`
        : warnings,
    ),
  };
}

/** Adds the decrypted values to the changes. Throws `batch_too_large`. */
function batchOf(call: OperationCall, states: readonly LostState[]) {
  const { group, entropy } = call.deps;
  const values: (Omit<WrittenValue, "secret"> & { name: string })[] = [];
  const versionOf = ({
    id,
    name,
    versionId: lost = "",
    labels,
    writtenAt,
    binary,
  }: ListedOrphan) => {
    // A retry of the lost request may have used the same version ID.
    const versionId = group.view.secret(name)?.versions.has(lost) ? entropy.uuid() : lost;
    const plaintext = decryptOrphan(call, needOrphan(call, id));
    values.push({ name, versionId, plaintext, writtenAt });
    const bytes = plaintext.reveal();
    const value = binary ? { secretBinary: bytes } : { secretString: textOf(bytes) };
    return { versionId, versionStages: labels, ...value };
  };
  const wipe = (): void => {
    for (const { plaintext } of values) plaintext[Symbol.dispose]();
  };
  try {
    requireBatchSize({ changes: states.flatMap(({ change }) => change ?? []) });
    const changes = states.flatMap(({ change, versions }) =>
      change ? { ...change, versions: versions?.map(versionOf) } : [],
    );
    requireBatchSize({ changes });
    const exposedIn = (secrets: ReadonlyMap<string, PlannedSecret>) =>
      values.flatMap((value) => {
        const secret = secrets.get(value.name)?.after;
        return secret ? exposedValueWrites(call.deps, { ...value, secret }) : [];
      });
    return { changes, exposedIn, [Symbol.dispose]: wipe };
  } catch (error) {
    wipe();
    throw error;
  }
}

/** Putting a policy resolves its names again, and a later holder of one must gain nothing. */
function requireSamePrincipals({ change, principals }: LostState = {}, after?: SecretRecord): void {
  const isNew = (id: string): boolean => principals?.includes(id) === false;
  if (!change?.resourcePolicy || !after?.policyPrincipals?.some(isNew)) return;
  throw invalidChange(
    change.name,
    "Its lost policy names a principal that has been replaced since. Adopt or delete its orphans by their IDs first.",
  );
}

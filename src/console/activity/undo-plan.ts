// What undoing a batch, or restoring a folder, would do. The planner is that of `holdfast restore`.
import { pagesOf } from "../../contract/pages.ts";
import { byName } from "../../base/objects.ts";
import {
  planPurged,
  planRestore,
  type RestoreItem,
  type RestoreTarget,
} from "../../features/undo/shared/restore-plan.ts";
import type { UndoSource } from "../../features/undo/shared/values.ts";
import type {
  EnvironmentChange,
  PurgedSecret,
  SecretListEntry,
} from "../../generated/public-contract.ts";
import { ApiError, call } from "../api.ts";
import { allowedAmong, can, type Check } from "../ui/can.ts";
import { readValue } from "../values/reveal.ts";
import { listingOf, type Batch } from "./batches.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import {
  describeDifferences,
  planEnvironmentRestore,
  planUndo,
  type FolderSource,
} from "../../features/undo/shared/environment-plans.ts";

/** A batch is known from the histories of secrets, and a change from that of an environment. */
export type Scope =
  | { readonly kind: "folder" | "environment" }
  | { readonly kind: "batch"; readonly batch: Batch }
  | {
      readonly kind: "change";
      readonly change: EnvironmentChange;
      readonly names: ReadonlySet<string>;
    };

export interface Planned {
  readonly items: readonly RestoreItem[];
  readonly warnings: readonly string[];
}

interface Undo extends RestoreTarget {
  readonly folder: string;
  /** Only the secrets that it changed. */
  readonly batch: Batch | undefined;
}

/** Of one batch. */
const maxSecrets = 500;
/** Enough for their permission checks to share a request. The browser queues the other calls. */
const concurrency = 20;

class NotPermitted extends Error {}

const source: UndoSource = {
  history: async (secretId, at) => {
    if (!(await can("GetSecretHistory", secretId))) {
      throw new NotPermitted("you may not see its history");
    }
    return call("GetSecretHistory", { secretId, at });
  },
  value: async (secretId, versionId) => {
    if (!(await can("GetSecretValue", secretId, { versionId }))) {
      throw new NotPermitted("you may not read it");
    }
    return readValue(secretId, versionId);
  },
  problem: (error) => {
    const isOfSecret = error instanceof ApiError && [400, 403, 404, 409].includes(error.status);
    if (isOfSecret || error instanceof NotPermitted) return error.message;
    throw error;
  },
};

/** For a batch, only the secrets that have changed since, which come first. */
async function secretsOf(
  { folder, at }: Pick<Undo, "folder" | "at">,
  shown: ReadonlySet<string | undefined> | undefined,
): Promise<SecretListEntry[]> {
  const request = {
    ...listingOf(folder),
    includeDefinitions: true,
    sortBy: "last-changed-date",
    sortOrder: "desc",
  };
  const isCandidate = ({ name, lastChangedDate = 0 }: SecretListEntry): boolean =>
    shown === undefined || lastChangedDate > at || shown.has(name);
  const secrets: SecretListEntry[] = [];
  for await (const page of pagesOf((nextToken) => call("ListSecrets", { ...request, nextToken }))) {
    secrets.push(...page.secretList.filter(isCandidate));
    if (secrets.length > maxSecrets) {
      throw new Error(
        `This concerns over ${maxSecrets} secrets. Choose a folder further down, or use ${quotedCommand("restore")}.`,
      );
    }
    if (!page.secretList.every(isCandidate)) break;
  }
  return secrets;
}

async function purgedOf({ folder: prefix, batch }: Undo): Promise<PurgedSecret[]> {
  const purged: PurgedSecret[] = [];
  for await (const page of pagesOf((nextToken) =>
    call("ListPurgedSecrets", { prefix, nextToken }),
  )) {
    purged.push(...page.purgedSecrets);
  }
  return purged.filter(({ deletedDate }) => batch === undefined || deletedDate === batch.date);
}

/** A change that would be denied must not fail the others of its batch. */
async function ifPermitted(item: RestoreItem): Promise<RestoreItem> {
  const { name, change } = item;
  if (change === undefined) return item;
  const { action, restore, versions = [], labels = [] } = change;
  const checks = labels.map(({ label }): Check => [
    "UpdateSecretVersionStage",
    name,
    { versionStage: label },
  ]);
  if (action === "delete") checks.push(["DeleteSecret", name]);
  if (restore === true) checks.push(["RestoreSecret", name]);
  if (versions.length > 0) checks.push(["PutSecretValue", name]);
  const outcomes = await Promise.all(checks.map((each) => can(...each)));
  return outcomes.every(Boolean)
    ? item
    : { name, action: "cannot", detail: `you may not ${item.action} it` };
}

async function planOne(listed: SecretListEntry, undo: Undo): Promise<readonly RestoreItem[]> {
  const secret = { ...listed, name: listed.name ?? "" };
  const { batch } = undo;
  if (batch === undefined) return planRestore(source, secret, undo);
  const past = await source.history(secret.name, undo.at);
  const isOfBatch = past.entries.some(
    ({ date, principal }) => date === batch.date && principal === batch.principal,
  );
  if (!isOfBatch) return [];
  const known = { ...source, history: () => Promise.resolve(past) };
  return planRestore(known, secret, { ...undo, undoneAt: batch.date });
}

/** Reads the values that would change. */
export async function planScope(scope: Scope, target: Omit<Undo, "batch">): Promise<Planned> {
  if (scope.kind === "folder" || scope.kind === "batch") {
    const batch = scope.kind === "batch" ? scope.batch : undefined;
    return { items: await planSecrets({ ...target, batch }), warnings: [] };
  }
  const names = scope.kind === "change" ? scope.names : undefined;
  const folderSource: FolderSource = {
    ...source,
    secrets: (await secretsOf(target, names)).map((each) => ({ ...each, name: String(each.name) })),
    purged: await purgedOf({ ...target, batch: undefined }),
    forEach,
  };
  const { items, warnings } =
    scope.kind === "change"
      ? { items: await planUndo(folderSource, scope.change, { ...target, ...scope }), warnings: [] }
      : await planEnvironment(folderSource, target);
  return { items: await Promise.all(items.map(ifPermitted)), warnings };
}

async function planEnvironment(
  folderSource: FolderSource,
  target: Omit<Undo, "batch">,
): Promise<Planned> {
  const { folder: name, at, deleteNew } = target;
  const past = await call("GetPastEnvironment", { name, at, view: "restore", deleteNew });
  const items = await planEnvironmentRestore(folderSource, past, target);
  return { items, warnings: describeDifferences(past, name) };
}

async function forEach<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<readonly Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += concurrency) {
    results.push(...(await Promise.all(items.slice(at, at + concurrency).map(work))));
  }
  return results;
}

async function planSecrets(undo: Undo): Promise<readonly RestoreItem[]> {
  const shown = undo.batch && new Set(undo.batch.changes.map(({ history }) => history.name));
  const listed = (await secretsOf(undo, shown)).filter(({ name = "" }) =>
    name.startsWith(undo.folder),
  );
  // Whether a batch changed a secret is known only from its history.
  const known =
    undo.batch &&
    (await allowedAmong(
      "GetSecretHistory",
      listed.map(({ name = "" }) => name),
    ));
  const secrets = listed.filter(({ name = "" }) => known?.has(name) ?? true);
  const planned = await forEach(secrets, (secret) => planOne(secret, undo));
  const items = await Promise.all(planned.flat().map(ifPermitted));
  return [...planPurged(await purgedOf(undo), undo.at), ...items].sort(byName);
}

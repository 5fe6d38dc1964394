// Gives the planner of `holdfast undo` and `holdfast restore` what it needs in the console.
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { pagesOf } from "../../contract/pages.ts";
import { describeDifferences } from "../../features/undo/shared/obstacle-text.ts";
import { planGoingBack } from "../../features/undo/shared/planner.ts";
import type { ListedSecret, RestoreItem, ToTime } from "../../features/undo/shared/secret-plan.ts";
import type { UndoSource } from "../../features/undo/shared/values.ts";
import type { EnvironmentChange, PurgedSecret } from "../../generated/public-contract.ts";
import { ApiError, call } from "../api.ts";
import { allowedAmong, can, type Check } from "../ui/can.ts";
import { readValue } from "../values/reveal.ts";
import { listingOf } from "./batches.ts";

export type Scope =
  | { readonly kind: "folder" | "environment" }
  | { readonly kind: "deletion"; readonly at: number }
  | { readonly kind: "version"; readonly secret: ListedSecret; readonly versionId: string }
  | {
      readonly kind: "change";
      readonly change: Pick<EnvironmentChange, "changeId" | "date">;
      /** Without these, the plan has each secret of the folder whose history has the change. */
      readonly names?: ReadonlySet<string>;
    };

export interface Planned {
  readonly items: readonly RestoreItem[];
  readonly warnings: readonly string[];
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

/** A change needs only the secrets that have changed since, which the listing has first. */
async function listSecrets(folder: string, { at, changeId }: ToTime): Promise<ListedSecret[]> {
  const request = {
    ...listingOf(folder),
    includeDefinitions: true,
    sortBy: "last-changed-date",
    sortOrder: "desc",
  };
  const secrets: ListedSecret[] = [];
  for await (const page of pagesOf((nextToken) => call("ListSecrets", { ...request, nextToken }))) {
    const recent = page.secretList.filter((it) => !changeId || Number(it.lastChangedDate) > at);
    secrets.push(...recent.map((each) => ({ ...each, name: String(each.name) })));
    if (secrets.length > maxSecrets) {
      throw new Error(
        `This concerns over ${maxSecrets} secrets. Choose a folder further down, or use ${quotedCommand("restore")}.`,
      );
    }
    if (recent.length < page.secretList.length) break;
  }
  return secrets.filter(({ name }) => name.startsWith(folder));
}

async function listPurged(prefix: string): Promise<PurgedSecret[]> {
  const pages = pagesOf((nextToken) => call("ListPurgedSecrets", { prefix, nextToken }));
  return (await Array.fromAsync(pages)).flatMap(({ purgedSecrets }) => purgedSecrets);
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

/** Reads the values that would change. */
export async function planScope(scope: Scope, folder: string, to: ToTime): Promise<Planned> {
  if (scope.kind === "version") {
    const one = { ...source, secrets: [scope.secret], purged: [], forEach };
    return { items: await planGoingBack(one, { versionId: scope.versionId }), warnings: [] };
  }
  const request = { name: folder, at: to.at, view: "restore", deleteNew: to.deleteNew };
  const past = scope.kind === "environment" ? await call("GetPastEnvironment", request) : undefined;
  const names = scope.kind === "change" ? scope.names : past && new Set(past.ownSecrets);
  let secrets = await listSecrets(folder, to);
  let purged = await listPurged(folder);
  if (scope.kind === "change" && names === undefined) {
    // Only a secret's history tells whether it belongs to the change.
    const known = await allowedAmong(
      "GetSecretHistory",
      secrets.map(({ name }) => name),
    );
    secrets = secrets.filter((each) => known.has(each.name));
    purged = purged.filter(({ deletedDate }) => deletedDate === scope.change.date);
  }
  const items = await planGoingBack({ ...source, secrets, purged, forEach }, to, names);
  const warnings = past ? describeDifferences(past, folder) : [];
  return { items: await Promise.all(items.map(ifPermitted)), warnings };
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

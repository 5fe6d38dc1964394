// The handler of PlanRetirement. It goes through every kind of stored state.
import { without } from "../../base/objects.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { folderOf } from "../../contract/references.ts";
import { storedState, type StateKind } from "../../contract/stored-state.ts";
import { definesEnvironment } from "../../core/secrets/commands/accept-definition.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { allRegions } from "../../core/services/prediction/who.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { isMet } from "../../core/services/requirements.ts";
import { inBatch, secretResource } from "../../core/services/secrets/requirements.ts";
import { dayToTime } from "../../core/services/secrets/secret-view.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { findReviewEnd, maySeeDefinition } from "../environments/api.ts";
import { isAllowed } from "./allowed.ts";
import {
  findAccessRequests,
  findApprovalRules,
  findBreakGlass,
  findGrants,
  findPolicies,
  findServiceTokens,
  findSyncs,
} from "./find-access.ts";
import {
  findOwnWebhooks,
  findProposals,
  findReplicationRules,
  findSharedWebhooks,
} from "./find-regional.ts";
import {
  findDependents,
  findRetiredSecrets,
  findSecrets,
  keepDefinition,
  listSecrets,
} from "./find-secrets.ts";
import { findPast } from "./finish-retirement.ts";
import type { Finder, Found, Search } from "./found.ts";
import { findRemoval, type Item } from "./shared/removals.ts";

const namesNoFolder = "It names no folder.";
const opensNothing = "It gives no access.";

/**
 * Each kind has its finders, or the reason why it needs none. The order is that of the removal:
 * proposals while their secrets exist, syncs before they could delete their copies, then the
 * secrets, and only then the rest of what cannot come back.
 */
export const finders: Readonly<Record<StateKind, readonly Finder[] | string>> = {
  proposals: [findProposals],
  syncs: [findSyncs],
  secrets: [findSecrets],
  webhooks: [findSharedWebhooks],
  webhookStates: [findOwnWebhooks],
  rules: [findReplicationRules],
  identities: [findServiceTokens, findPolicies],
  breakGlass: [findBreakGlass],
  grants: [findAccessRequests, findApprovalRules, findGrants],
  leases: "They are found with their secrets.",
  deletions: "They are found with the secrets.",
  batches: opensNothing,
  history: "It is handed to the administrators last, once no secret remains.",
  followUps: opensNothing,
  usage: opensNothing,
  syncStates: opensNothing,
  orphans: "Only an operator can read or adopt one.",
  people: namesNoFolder,
  sessions: namesNoFolder,
  keys: namesNoFolder,
  applicationKeys: namesNoFolder,
  services: namesNoFolder,
  settings: namesNoFolder,
  backups: namesNoFolder,
  signIns: namesNoFolder,
  keyMaterial: namesNoFolder,
  cluster: namesNoFolder,
};

export const planRetirement: Handler<"PlanRetirement"> = async (call, request) => {
  const { folder, onlyRegional: isOnlyRegional = false, withPast, purge } = request;
  const { clock, accessNotes } = call.deps;
  const date = clock.now();
  const secrets = await listSecrets(call, folder);
  const search = { call, folder, secrets, isOnlyRegional };
  if (purge) {
    const retired = await findItems(search, "secrets", [findRetiredSecrets]);
    return { items: removeRepeated(retired), date };
  }
  if (!isOnlyRegional) requireNoReview(call, secrets);
  const items: Item[] = [];
  for (const [kind, ofKind] of Object.entries(finders)) {
    if (typeof ofKind === "string") continue;
    items.push(...(await findItems(search, kind as StateKind, ofKind)));
  }
  const keepsSecret = items.some(({ kind, obstacle }) => kind?.endsWith("secret") && obstacle);
  if (withPast && !keepsSecret) items.push(...(await findItems(search, "history", [findPast])));
  const environments = secrets
    .filter((each) => definesEnvironment(each) && maySeeDefinition(call, folderOf(each.name)))
    .map((secret) => ({
      prefix: folderOf(secret.name),
      isProtected: secret.definition?.isProtected,
      lastReadDate: dayToTime(accessNotes.shown(secret).accessedDay),
    }));
  const [, ...linkedRegions] = await allRegions(call);
  const dependents = await findDependents(search);
  return { items: removeRepeated(items), environments, ...dependents, linkedRegions, date };
};

/** Hidden things of one kind have the same title, and so become one item. */
function removeRepeated(items: readonly Item[]): Item[] {
  const byTitle = items.map(
    (each) => [`${each.kind} ${each.title} ${each.undoCommand}`, each] as const,
  );
  return [...new Map(byTitle).values()];
}

async function findItems(
  search: Search,
  kind: StateKind,
  ofKind: readonly Finder[],
): Promise<Item[]> {
  const { call, isOnlyRegional } = search;
  const { clock, access, identity } = call.deps;
  const isShared = storedState[kind].scope === "identities";
  if (isShared && isOnlyRegional) return [];
  const isElsewhere = isShared && !decidesHere(access.known.records, identity.region);
  const slices = new WorkSlices(clock, call.caller.deadlineMs);
  const staying: string[] = [];
  const items: Item[] = [];
  for (const find of ofKind) {
    for (const found of await find(search)) {
      if (slices.isOver()) await slices.rest();
      const obstacle = isElsewhere
        ? "Another region manages identities. Run this retirement there."
        : (found.obstacle ?? (await findDenial(call, found)) ?? keepDefinition(found, staying));
      if (obstacle !== undefined && found.secretName !== undefined) staying.push(found.secretName);
      items.push({
        ...without(without(found, "command"), "secretName"),
        ...(obstacle !== undefined && { obstacle }),
      });
    }
  }
  return items;
}

async function findDenial(call: OperationCall, found: Found): Promise<string | undefined> {
  const removal = findRemoval(found);
  // The client deletes secrets in batches, which a policy can deny by itself.
  const batching =
    found.kind === "secret" ? [inBatch(secretResource(call, { secretId: found.id }))] : [];
  if (removal && isMet(call, batching) && (await isAllowed(call, removal))) return undefined;
  return `You may not remove it. Someone who may runs "${found.command}".`;
}

/** The retirement would otherwise remove syncs and proposals, and then fail at the variables. */
function requireNoReview(call: OperationCall, secrets: readonly SecretRecord[]): void {
  for (const name of secrets.filter(definesEnvironment).map((each) => folderOf(each.name))) {
    const until = findReviewEnd(call.deps.group.view, name, call.deps.clock.now());
    if (until > 0 && maySeeDefinition(call, name)) {
      throw refuseCall("review_in_force", { name, until });
    }
  }
}

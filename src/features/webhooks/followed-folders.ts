// Finds the webhooks that send a folder's events: for its owners, who see them all, and for a
// change of access, which may stop them.
import { commandLine } from "../../contract/commands/remedy.ts";
import { concernsFolders } from "../../contract/webhook-events.ts";
import { overlaps } from "../../core/access/grant-scope.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { listOwnedPrefixes } from "../../core/services/access/held-grants.ts";
import type { FindSilenced } from "../../core/services/extensions.ts";
import { decodeOrigin, decodePrincipal } from "../../core/services/principal-codec.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import type { Webhook } from "../../generated/record-types.ts";
import { listDefinedFolders, listSources } from "../environments/api.ts";
import { allWebhooks, Subscription } from "./registry.ts";
import { isDeniedListing, maySeeWhole } from "./requirements.ts";

export interface Follower {
  readonly webhook: Webhook;
  /** The parts of the caller's folders whose events it sends. */
  readonly folders: readonly string[];
}

/** Returns the webhooks that the caller does not manage, but that send events of their folders. */
export async function findFollowers(call: CallerInState): Promise<readonly Follower[]> {
  const { view } = call.deps.group;
  const owned = listOwnedPrefixes(call).filter((each) => mayOnFolder(call, "ListWebhooks", each));
  const followers: Follower[] = [];
  for (const webhook of allWebhooks(view)) {
    if (maySeeWhole(call, webhook) || isDeniedListing(call, webhook)) continue;
    if (!concernsFolders(webhook.eventTypes)) continue;
    const followed = [...listPrefixes(webhook), ...(await listInherited(call, webhook))];
    const folders = new Set(owned.flatMap((each) => intersect(followed, each)));
    if (folders.size > 0) followers.push({ webhook, folders: [...folders].sort() });
  }
  return followers;
}

/**
 * Returns what the environments under the webhook's prefixes include or use, if it follows that.
 */
async function listInherited(call: CallerInState, webhook: Webhook): Promise<readonly string[]> {
  const sources: string[] = [];
  for (const prefix of webhook.inherited === true ? webhook.secretPrefixes : []) {
    for (const folder of await listDefinedFolders(call, prefix)) {
      sources.push(...listSources(call.deps.group.view, folder).filter((each) => each !== folder));
    }
  }
  return sources;
}

/** Returns the parts of the prefixes that lie in the folder. */
function intersect(prefixes: readonly string[], folder: string): readonly string[] {
  return prefixes
    .filter((each) => overlaps(each, folder))
    .map((each) => (each.length > folder.length ? each : folder));
}

const hidden = { name: "a webhook that you do not manage", command: "ask an administrator" };

export const findSilenced: FindSilenced = (call, { prefix, loss, isHolder }) => {
  const { deps } = call;
  const isSilenced = (webhook: Webhook): boolean => {
    const principal = decodePrincipal(webhook.creator);
    if (loss === "everything") return isHolder(principal);
    const concerned = intersect(listPrefixes(webhook), prefix);
    if (loss === "nothing" || concerned.length === 0) return false;
    if (!concernsFolders(webhook.eventTypes)) return false;
    const isSuspended = new Subscription(deps, webhook).suspension() !== undefined;
    // The creator may have been an owner as a member of the holder.
    if (!isHolder(principal)) return loss === "ownership" && isSuspended;
    const creator = { deps, caller: { principal, ...decodeOrigin(webhook.creator) } };
    return isSuspended || concerned.some((each) => !mayOnFolder(creator, "DescribeSecret", each));
  };
  // Only the region that manages a shared webhook can delete it, so only that region lists it.
  const isSource = decidesHere(deps.access.known.records, deps.identity.region);
  return allWebhooks(deps.group.view)
    .filter(({ sharedId }) => isSource || sharedId === undefined)
    .filter(isSilenced)
    .map((webhook) => {
      const { name, origin, creator } = webhook;
      const isOwn = decodePrincipal(creator).arn === call.caller.principal.arn;
      if (!isOwn && !maySeeWhole(call, webhook)) return hidden;
      return { name: `${name} to ${origin}`, command: commandLine("webhook delete", name) };
    });
};

function listPrefixes({ secretPrefixes }: Webhook): readonly string[] {
  return secretPrefixes.length === 0 ? [""] : secretPrefixes;
}

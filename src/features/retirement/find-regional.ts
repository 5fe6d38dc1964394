// Finds the proposals, webhooks and replication rules of a folder.
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { formatPrefix } from "../../contract/name-prefix.ts";
import { allOf } from "../../core/services/all-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Webhook } from "../../generated/record-types.ts";
import { isByCaller, mayGetProposal, outcomeOf, proposalTables } from "../proposals/api.ts";
import { isAllowed } from "./allowed.ts";
import { toHidden, type Finder, type Found, type Search } from "./found.ts";

export async function findProposals({ call, folder }: Search): Promise<readonly Found[]> {
  const { group, clock } = call.deps;
  const all = await allOf(group.view, proposalTables.proposal);
  return all.flatMap(([proposal]): Found | [] => {
    const { id, proposed, targets } = proposal;
    if (!targets.some(({ name }) => name.startsWith(folder))) return [];
    if (outcomeOf(group.view, proposal, clock.now()).status !== "pending") return [];
    if (!mayGetProposal(call, proposal)) return toHidden("proposal");
    return {
      kind: "proposal",
      title: `${id} by ${proposed?.name}`,
      id,
      isOwn: isByCaller(call, proposed),
      command: commandLine("proposal reject", id),
    };
  });
}

export const findSharedWebhooks: Finder = (search) =>
  findWebhooks(search, ({ sharedId }) => sharedId !== undefined);

export const findOwnWebhooks: Finder = (search) =>
  findWebhooks(search, ({ sharedId }) => sharedId === undefined);

async function findWebhooks(
  { call, folder }: Search,
  isWanted: (webhook: Webhook) => boolean,
): Promise<readonly Found[]> {
  const stored = await allOf(call.deps.group.view, recordTables.webhook);
  const all = stored.filter(([webhook]) => isWanted(webhook));
  const isInside = (prefix: string): boolean => prefix.startsWith(folder);
  return all.flatMap(([{ name, secretPrefixes }]): Found | [] => {
    if (!secretPrefixes.some(isInside)) return [];
    const command = commandLine("webhook delete", name);
    const found = { kind: "webhook", title: name, id: name, command } as const;
    if (secretPrefixes.every(isInside)) return found;
    const obstacle = `It also serves other folders. Delete it, and create it again without ${folder}.`;
    return { ...found, obstacle };
  });
}

/** A rule would copy the next application to another region, which may have other identities. */
export async function findReplicationRules({ call, folder }: Search): Promise<readonly Found[]> {
  const all = await allOf(call.deps.group.view, recordTables.replicationRules);
  const named = all.flatMap(([{ rules }, to]) =>
    rules.filter(({ prefix }) => prefix.startsWith(folder)).map((rule) => ({ ...rule, to })),
  );
  if (named.length === 0) return [];
  if (!(await isAllowed(call, ["ListProtection", {}]))) return [toHidden("replication_rule")];
  return named.map(({ prefix, tags, to }) => {
    const tag = tags.map(({ key, value }) => `${key}=${value}`);
    const obstacle = `Remove it with ${quotedCommand("region unprotect", { to, prefix: formatPrefix(prefix), tag })}.`;
    return { kind: "replication_rule", title: `${prefix} to ${to}`, obstacle };
  });
}

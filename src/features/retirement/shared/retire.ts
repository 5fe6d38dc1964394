// Plans and carries out a retirement, for the command line and the console.
import { batchLimits } from "../../../contract/batch-limits.ts";
import { commandLine, quotedCommand } from "../../../contract/commands/remedy.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import { operations, type PublicOperationName } from "../../../contract/operations.ts";
import type {
  PlanRetirementResponse,
  RetirementEnvironment,
  RevokeLeasesResponse,
} from "../../../generated/public-contract.ts";
import { batchesOf } from "../../../base/batches.ts";
import { callInRegion, codeOf } from "../../../contract/api-client.ts";
import { findRemoval, nameKind, type Item } from "./removals.ts";

/** Calls the nearest region. A failed call rejects with an error that has a `code`. */
export type Send = (operation: PublicOperationName, request: object) => Promise<unknown>;

export interface PlannedItem extends Item {
  /** This is absent for an item of the nearest region. */
  readonly region?: string;
}

export interface Scope {
  readonly folder: string;
  /** The plan then deletes permanently what an earlier retirement has deleted, and nothing else. */
  readonly purge?: boolean | undefined;
}

export interface Retirement extends Scope {
  readonly items: readonly PlannedItem[];
  readonly environments: readonly RetirementEnvironment[];
  /** Each protected environment is one, and so is each thing outside that needs the folder. */
  readonly hazards: readonly Hazard[];
  /** Each sentence names a linked region that could not be checked. */
  readonly gaps: readonly string[];
  readonly date: number;
}

export interface Outcome {
  /** These items remain. If there is any, or a gap, the caller's own grant is among them. */
  readonly left: readonly PlannedItem[];
  readonly gaps: readonly string[];
}

interface Options {
  /** This reports each removal, so that a caller knows what was done if a later step fails. */
  readonly onRemoved?: (items: readonly PlannedItem[]) => void;
}

interface Removing {
  readonly onRemoved: Options["onRemoved"];
  readonly overrideProtection: boolean;
}

/** A retirement cannot go on, for a reason that the message gives with its remedy. */
export class RetirementError extends Error {
  override readonly name = "RetirementError";
}

export async function planRetirement(send: Send, { folder, purge }: Scope): Promise<Retirement> {
  const near = (await send("PlanRetirement", {
    folder,
    purge,
    withPast: true,
  })) as PlanRetirementResponse;
  const gaps: string[] = [];
  const others: (PlanRetirementResponse & { readonly region: string })[] = [];
  for (const region of near.linkedRegions) {
    try {
      const request = { folder, onlyRegional: true };
      const plan = await callInRegion(relayWith(send), region, "PlanRetirement", request);
      others.push({ ...plan, region });
    } catch (error) {
      const code = codeOf(error);
      if (code === undefined) throw error;
      // A region with other identities gives nobody of this one access.
      if (code === "region_identities_differ") continue;
      gaps.push(`${region} was not checked. ${describeFailure(region, code, error as Error)}`);
    }
  }
  // A secret of another region is listed already if this region has its replica.
  const isNew = ({ kind, title }: Item): boolean =>
    kind !== "secret" || !near.items.some((each) => each.title === title);
  const remote = others.flatMap(({ region, items }) =>
    items.filter(isNew).map((item) => placeIn(region, item)),
  );
  // The replica of a definition would only repeat what this region says.
  const needing = near.dependents.length > 0 ? [near] : others;
  const hazards = [...findProtected(near), ...needing.flatMap((each) => findNeeds(folder, each))];
  const everywhere = [near, ...others].flatMap(({ environments }) => environments);
  const environments = near.environments.map((environment) => {
    const same = everywhere.filter(({ prefix }) => prefix === environment.prefix);
    const dates = same.flatMap(({ lastReadDate }) => lastReadDate ?? []);
    return dates.length === 0 ? environment : { ...environment, lastReadDate: Math.max(...dates) };
  });
  // The caller's grants must still exist when another region authorizes a removal.
  const after = near.items.findLastIndex(({ kind }) => kind === "secret") + 1;
  const items = [...near.items.slice(0, after), ...remote, ...near.items.slice(after)];
  return { folder, purge, items, environments, hazards, gaps, date: Number(near.date) };
}

function findProtected({ environments }: PlanRetirementResponse): readonly Hazard[] {
  return environments
    .filter(({ isProtected }) => isProtected)
    .map(({ prefix }) =>
      hazard("environment_protected", {
        message: `${prefix} is protected, and would end.`,
        environment: prefix,
        isProtected: true,
      }),
    );
}

const maxNamed = 20;

function findNeeds(
  folder: string,
  plan: PlanRetirementResponse & { readonly region?: string },
): readonly Hazard[] {
  const { dependents, hasProtectedDependent, region } = plan;
  const name = region === undefined ? folder : `${folder} in ${region}`;
  if (dependents.length === 0) return [];
  const rest = dependents.length - maxNamed;
  const named = dependents.slice(0, maxNamed).concat(rest > 0 ? `There are ${rest} more.` : []);
  // Most retirements need the override for their own production, so it alone must not pass this.
  const needed = hazard("secret_needed", { name, dependent: named.join(" ") });
  const message = `A protected environment needs ${name}.`;
  return hasProtectedDependent
    ? [needed, hazard("environment_protected", { message, isProtected: true })]
    : [needed];
}

function relayWith(send: Send): Parameters<typeof callInRegion>[0] {
  return (request) => send("CallRegion", request) as Promise<never>;
}

function describeFailure(region: string, code: string, { message }: Error): string {
  if (code === "access_denied") return message;
  const forget = quotedCommand("region forget", region);
  return `${message.replace(/\.?$/, ".")} Repeat the retirement when it is back. If it is permanently lost, an administrator first runs ${forget}.`;
}

function placeIn(region: string, item: Item): PlannedItem {
  const [operation] = findRemoval(item) ?? [];
  const isRelayed = operation !== undefined && operations[operation].isRelayed === true;
  const remedy = "Run this retirement there too, or repeat it here once that region has caught up.";
  const obstacle = isRelayed ? item.obstacle : (item.obstacle ?? remedy);
  return { ...item, region, ...(obstacle !== undefined && { obstacle }) };
}

export function describeItem(item: PlannedItem): string {
  return `${nameKind(item)} ${item.title}${item.region === undefined ? "" : ` in ${item.region}`}`;
}

function isRemovable(item: PlannedItem): boolean {
  return item.obstacle === undefined && findRemoval(item) !== undefined;
}

export function isOwnGrant({ kind, isOwn }: Item): boolean {
  return kind === "grant" && isOwn === true;
}

/** Whether something will remain, so that the caller keeps their own grant in order to finish. */
export function isIncomplete({ items, gaps }: Retirement): boolean {
  return gaps.length > 0 || !items.every(isRemovable);
}

/** Returns what the retirement is expected to remove, with the caller's own grant last. */
export function listRemoved(plan: Retirement): readonly PlannedItem[] {
  const removable = plan.items.filter(isRemovable);
  const own = isIncomplete(plan) ? [] : removable.filter(isOwnGrant);
  return [...removable.filter((each) => !isOwnGrant(each)), ...own];
}

export function describeLeft(items: readonly PlannedItem[], gaps: readonly string[]): string[] {
  const explain = (item: PlannedItem): string =>
    isOwnGrant(item)
      ? "You keep it, so that you can repeat the retirement when the rest is gone."
      : "Repeat the retirement.";
  const lines = items.map((each) => `${describeItem(each)}: ${each.obstacle ?? explain(each)}`);
  return [...lines, ...gaps];
}

/** `shown` is the plan that the caller has accepted, with its hazards. */
export async function retire(
  send: Send,
  shown: Retirement,
  { onRemoved }: Options = {},
): Promise<Outcome> {
  const options = { onRemoved, overrideProtection: shown.hazards.some((each) => each.isProtected) };
  const plan = await planRetirement(send, shown);
  const arisen = plan.hazards.find(
    ({ message }) => !shown.hazards.some((each) => each.message === message),
  );
  if (arisen !== undefined) throw new RetirementError(`Nothing was changed. ${arisen.message}`);
  const accepted = new Set(shown.items.filter(isRemovable).map(describeItem));
  const removable = plan.items.filter(isRemovable);
  const added = removable.map(describeItem).find((each) => !accepted.has(each));
  if (added !== undefined) {
    throw new RetirementError(`Nothing was changed, because the ${added} is new. Plan it again.`);
  }
  await removeAll(
    send,
    removable.filter((each) => !isOwnGrant(each)),
    options,
  );
  const { items, gaps } = await planRetirement(send, shown);
  const isDone = gaps.length === 0 && items.every((each) => isOwnGrant(each) && isRemovable(each));
  if (isDone) await removeAll(send, items, options);
  return { left: isDone ? [] : items, gaps };
}

/** The secrets go in batches, so that most applications lose all of theirs in one step. */
async function removeAll(send: Send, items: readonly PlannedItem[], options: Removing) {
  const { overrideProtection, onRemoved } = options;
  const secrets = items.filter(({ kind }) => kind === "secret");
  for (const item of items) {
    if (item.kind !== "secret") {
      await remove(send, item, options);
      onRemoved?.([item]);
    } else if (item === secrets[0]) {
      for (const batch of batchesOf(secrets, batchLimits.changes)) {
        const changes = batch.map(({ id }) => ({ name: id, action: "delete" }));
        await send("ChangeSecrets", { changes, overrideProtection });
        onRemoved?.(batch);
      }
    }
  }
}

async function remove(send: Send, item: PlannedItem, { overrideProtection }: Removing) {
  const [operation, request] = findRemoval(item) ?? [];
  if (operation === undefined || request === undefined) return;
  const writesSecret = item.kind === "replicas" || item.kind === "leased_secret";
  try {
    const response = await (item.region === undefined
      ? send(operation, writesSecret ? { ...request, overrideProtection } : request)
      : callInRegion(relayWith(send), item.region, operation, request));
    if (item.kind === "logins") requireDropped(String(item.id), response as RevokeLeasesResponse);
  } catch (error) {
    // One step can end several items, as a revocation ends all of a holder's grants on a folder.
    if (!String(codeOf(error)).endsWith("_not_found")) throw error;
  }
}

/** The superuser's secret may be the next to go, and no login can be dropped without it. */
function requireDropped(secret: string, { pending = 0, problem }: RevokeLeasesResponse): void {
  if (pending === 0) return;
  const forget = quotedCommand("lease revoke", { secret, forget: true });
  throw new RetirementError(
    `The database still has logins of ${secret}${problem === undefined ? "" : `: ${problem.replace(/\.$/, "")}`}. Try again. If that database no longer exists, first run ${forget}.`,
  );
}

/** Returns the heading of the commands that `listUndoCommands` returns. */
export function describeUndo(removed: readonly PlannedItem[]): string {
  if (!removed.some(({ kind }) => kind === "secret" || kind === "leased_secret")) {
    return "If an earlier run removed secrets, it printed the commands for them. An administrator can undo this run, except for service tokens, syncs and webhooks:";
  }
  const hasGrants = removed.some(({ kind }) => kind === "grant" || kind === "share");
  return `For 30 days, an administrator can bring back its secrets${hasGrants ? " and grants" : ""}, but no service token, sync or webhook:`;
}

/** Returns the commands with which an administrator brings back what was removed, in order. */
export function listUndoCommands(plan: Retirement, removed: readonly PlannedItem[]): string[] {
  const at = new Date(plan.date).toISOString();
  const hasSecrets = removed.some(({ kind }) => kind === "secret");
  const leased = removed.filter(({ kind }) => kind === "leased_secret");
  return [
    ...(hasSecrets ? [commandLine("restore", { prefix: plan.folder, at })] : []),
    ...leased.map(({ id }) => commandLine("secret restore", String(id))),
    // A temporary grant is added to a permanent one, but a permanent one would replace it.
    ...removed
      .flatMap(({ undoCommand }) => undoCommand ?? [])
      .sort((one, other) => Number(one.includes(" --for ")) - Number(other.includes(" --for "))),
  ];
}

export function describeLastRead(
  { lastReadDate }: RetirementEnvironment,
  { gaps }: Retirement,
): string {
  const scope = gaps.length > 0 ? " in the regions that were checked" : "";
  if (lastReadDate === undefined) return `no recorded read${scope}`;
  return `last read on ${new Date(lastReadDate).toISOString().slice(0, 10)}${scope}`;
}

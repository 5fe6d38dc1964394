// Tries a credential and plans a sync's next pass, for a person who is about to accept that plan.
// The environment is read with that person's permissions, so a plan reveals nothing new to them.
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { isSelected } from "../../core/services/access/sync-records.ts";
import { supportsInEveryRegion } from "../../core/services/regions/linked-levels.ts";
import { requireNotOnHold } from "../../core/storage/recovery-hold.ts";
import type { Sync, SyncConsent } from "../../generated/record-types.ts";
import { findMissingSources } from "../grants/api.ts";
import { findEntry, toNotAllowed } from "./allowed.ts";
import { SyncError } from "./requests/connection.ts";
import { compare, findStop, listRenamed, type Comparison } from "./decide.ts";
import type { Copy } from "./destinations/destination.ts";
import type { Identity } from "./destinations/destination.ts";
import { parseDestination } from "./destinations/table.ts";
import { explainStop, needsAdoption } from "./explain.ts";
import { parseLedger } from "./destinations/ledger.ts";
import { findUnaccepted, findVanished, type Exposure } from "./exposures.ts";
import { readStatus } from "./tables.ts";
import type { Address, Opener } from "./opener.ts";
import { toLedgerId, toSituation, type Opened } from "./pass.ts";
import { readSource, type Source } from "./read-copies.ts";
import { findPlanHazards } from "./shared/plan-hazards.ts";
import { listNames } from "./shared/words.ts";
import { oldPasswordWarning } from "../environments/api.ts";

export type Plan = NonNullable<ResponseOf<"CreateSync">["plan"]>;

export interface Planned {
  readonly plan: Plan;
  readonly consent: SyncConsent;
}

/** A call cannot wait for the rate limits for longer than this. */
const maxWaitMs = 3_000;
const replyMs = 1_000;

interface Choices {
  readonly adopt?: boolean | undefined;
  readonly selection?: object | undefined;
  /** The plan also creates again what should be readable at the destination, and is not. */
  readonly repairs?: true;
}

export function rejected(problem: string): RefusedError {
  return refuseCall("sync_rejected", { problem });
}

/** Throws `sync_invalid`, which does not quote the text. */
export function parseCredential(destination: string, text: string): string {
  const { kind } = parseDestination(destination);
  const credential = kind.parseCredential(text);
  if (credential !== undefined) return credential;
  throw refuseCall("sync_invalid", { problem: `The credential must be ${kind.credentialForm}.` });
}

/** Makes the requests of one call. It never writes, and turns a failure into `sync_rejected`. */
export class Planner {
  readonly #call: OperationCall;
  readonly #opener: Opener;
  readonly #credential: string;

  constructor(call: OperationCall, opener: Opener, credential: string) {
    this.#call = call;
    this.#opener = opener;
    this.#credential = credential;
  }

  async identify(address: Address): Promise<Identity> {
    const { store } = await this.#open(address);
    const { account, ids } = await store.identify().catch(reject);
    return { account: account.toLowerCase(), ids };
  }

  /** A new credential must lead to the same destination, and have the permissions there. */
  async verify(sync: Sync): Promise<void> {
    if ((await this.identify(sync)).ids.join() !== sync.ids.join()) {
      throw rejected(
        `With this credential, ${sync.destination} is another destination than the sync's. A sync cannot move, so create another.`,
      );
    }
    const { store } = await this.#open(sync);
    await store.observe(undefined).catch(reject);
    await tryPermissions(store);
  }

  /** `stored` is the sync before this change, unless it is new. */
  async plan(sync: Sync, choices: Choices, stored?: Sync): Promise<Planned> {
    const call = this.#call;
    // An earlier consent must not decide what this plan shows.
    const fresh = { ...sync, consent: undefined };
    const opened = await this.#open(fresh);
    const { kind, store } = opened;
    const source = await readSource(call, sync).catch(reject);
    const status = readStatus(call.deps.group.view, sync);
    const remembered = parseLedger(status.ledger);
    const vanished = findVanished(sync, source.variables, status);
    const observation = await store.observe(remembered).catch(reject);
    const untried = stored === undefined ? await tryPermissions(store) : [];
    const toState = (each: Sync) =>
      toSituation({ sync: each, source, remembered, vanished }, opened, observation);
    const comparison = compare(toState(fresh));
    const { created, changed, foreign, isAhead } = comparison;
    const { adopted, deleted, leftAlone } = sortForeignNames(comparison, choices);
    const unreadable = store.listUnreadable?.(source.copies) ?? [];
    const recreated = choices.repairs ? unreadable.filter((it) => comparison.owned.has(it)) : [];
    const abandoned = leftAlone.filter(
      (name) => observation.ledger?.names.has(name) && !comparison.kept.includes(name),
    );
    // A later writer of this sync is overruled in all that it has written.
    const taken = [...namesOf(foreign), ...(observation.ledger?.sync === sync.id ? abandoned : [])];
    const stamp = (name: string): string => `${name} ${observation.entries.get(name)?.stamp}`;
    const ledgerId = toLedgerId(observation);
    const exposed = source.exposures.map(({ id }) => id);
    const consent = {
      region: opened.writer.region,
      epoch: opened.writer.epoch,
      ledgerId,
      adopts: choices.adopt === true,
      adopted: [...(choices.adopt ? taken : []), ...deleted, ...recreated].map(stamp),
      exposed,
      at: source.date,
    };
    const stop = findStop(toState({ ...sync, consent }), comparison);
    const named = choices.selection ? [...sync.only, ...sync.except] : [];
    const renamed = stored && listRenamed(toState(stored), comparison);
    const facts = {
      isAhead,
      unknown: named.filter((each) => !source.variables.includes(each)),
      ...listSurprises(source, sync, stored, renamed),
    };
    const problem = kind.findProblem(source.copies, observation.entries);
    const rewritten = new Set([...namesOf(changed), ...recreated]);
    const shown = [ledgerId, ...taken.map(stamp), "", ...deleted.map(stamp), "", ...exposed];
    const plan = {
      id: digestOf(shown.join("\n")).slice(0, 32),
      created: namesOf(created),
      changed: [...rewritten].sort(),
      adopted,
      deleted,
      // The keys of another's secret may be a part of its value.
      leftAlone: "replace" in store ? [] : leftAlone.toSorted(),
      unchanged: source.copies.length - created.length - rewritten.size - foreign.length,
      problem: problem
        ? `${problem} To leave a variable out, add --except.`
        : stop && explainStop(stop, sync, "plan"),
      needsAdoption: problem === undefined && stop !== undefined && needsAdoption(stop),
      ...facts,
      warnings: [
        // A client of 0.9.0 knows no hazards.
        ...findPlanHazards(facts).map(({ message }) => message),
        ...untried,
        ...warnOfNames(source, comparison, { abandoned, recreated }),
        ...(store.listOverrides?.(source.copies) ?? []),
        ...kind.warn(source.copies, parseDestination(sync.destination).parts),
      ],
      missingShares: await listMissingShares(call, sync),
    };
    const isStorable = await supportsInEveryRegion(call.deps.group.view, "syncRecords");
    return { plan, consent: isStorable ? consent : { ...consent, exposed: [], at: undefined } };
  }

  /**
   * The requests end before the call's deadline, so that its caller learns which host is silent.
   */
  #open(address: Address): Promise<Opened> {
    const { deps, caller } = this.#call;
    return this.#opener.open(address, this.#credential, {
      maxWaitMs,
      deadlineMs: caller.deadlineMs - replyMs,
      confirm: async (kind) => {
        if (kind === "write") throw new Error("A plan never writes.");
        requireNotOnHold(deps.group.view);
        const { records } = deps.access.known;
        if (findEntry(records, address) === undefined) throw toNotAllowed(address);
      },
    });
  }
}

/** An adoption also takes over the unclaimed names, which the sync then deletes. */
function sortForeignNames(
  { foreign, unclaimed, deleted, leftAlone }: Comparison,
  { adopt }: Choices,
): Record<"adopted" | "deleted" | "leftAlone", string[]> {
  const dropped = adopt ? unclaimed : [];
  return {
    adopted: [...namesOf(foreign), ...dropped],
    deleted: [...deleted, ...dropped],
    leftAlone: leftAlone.filter((name) => !dropped.includes(name)),
  };
}

async function listMissingShares(call: OperationCall, { folder: prefix }: Sync) {
  const { missingShares } = await findMissingSources(call, { level: "read", prefix });
  return missingShares.filter(({ folder }) => prefix.startsWith(folder));
}

/** An owner who adds a variable to `--only` asks for its value, whatever that is built from. */
function listSurprises(
  { exposures, secrets }: Source,
  sync: Sync,
  stored: Sync | undefined,
  renamed: readonly string[] = [],
) {
  const accepted =
    stored && new Set(exposures).difference(new Set(findUnaccepted(stored, exposures)));
  const wasCopied = (name: string): boolean => stored !== undefined && isSelected(stored, name);
  const list = (wanted: Exposure["reason"]): string[] => {
    const found = exposures.filter(
      (each) => each.reason === wanted && !(wasCopied(each.name) && accepted?.has(each)),
    );
    return [...new Set(found.map(({ name }) => name))];
  };
  // A new selection replaces the stored one, and its author may have meant to add to it.
  const admitted = stored ? secrets.filter((name) => !wasCopied(name)) : [];
  return {
    exposed: [...new Set([...list("left out"), ...admitted, ...renamed])].filter(
      (name) => wasCopied(name) || !sync.only.includes(name),
    ),
    published: list("public"),
  };
}

/** Only a denial rejects. After another failure, the result is a sentence that says so. */
async function tryPermissions(store: Opened["store"]): Promise<string[]> {
  try {
    await store.tryPermissions?.();
    return [];
  } catch (error) {
    if (!(error instanceof SyncError) || error.kind === "credential") reject(error);
    return [`The credential's permissions to write were not checked. ${error.message}`];
  }
}

function reject(error: unknown): never {
  throw error instanceof SyncError ? rejected(error.message) : error;
}

function namesOf(copies: readonly Copy[]): string[] {
  return copies.map(({ name }) => name).sort();
}

function warnOfNames(
  { rotated }: Source,
  { edited, kept, unclaimed }: Comparison,
  { abandoned, recreated }: Record<"abandoned" | "recreated", readonly string[]>,
): string[] {
  return [
    edited.length > 0 &&
      `Someone has edited ${listNames(namesOf(edited))} there. This plan undoes the edit.`,
    kept.length > 0 &&
      `Someone has edited ${listNames(kept)} there, so this plan does not delete ${kept.length > 1 ? "them" : "it"}.`,
    rotated.length > 0 && `${listNames(rotated)} is rotated. ${oldPasswordWarning}`,
    abandoned.length > 0 &&
      `An earlier sync wrote ${listNames(abandoned)}, which this one leaves alone. Delete there what nothing needs.`,
    unclaimed.length > 0 &&
      `${listNames(unclaimed)} appeared there during the failover, and may be a copy of a lost variable. Only --adopt deletes it.`,
    recreated.length > 0 &&
      `This plan deletes and recreates ${listNames(recreated)} there, because only a new variable can be readable.`,
  ].filter((each) => each !== false);
}

/** Throws `sync_rejected` unless the plan is possible, and is the one that a person has seen. */
export function requireAcceptable({ plan }: Planned, planId: string | undefined): void {
  if (plan.problem !== undefined) throw rejected(plan.problem);
  if (planId === undefined || planId === plan.id) return;
  throw rejected("The destination has changed since the plan was shown. Try again.");
}

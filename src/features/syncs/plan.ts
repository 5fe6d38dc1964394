// Tries a credential and plans a sync's next pass, for a person who is about to accept that plan.
// The environment is read with that person's permissions, so a plan reveals nothing new to them.
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { requireNotOnHold } from "../../core/storage/recovery-hold.ts";
import type { Sync, SyncConsent } from "../../generated/record-types.ts";
import { findMissingSources } from "../grants/api.ts";
import { findEntry, toNotAllowed } from "./allowed.ts";
import { findTerm } from "./blocks.ts";
import { SyncError } from "./requests/connection.ts";
import { compare, findStop, type Comparison } from "./decide.ts";
import type { Copy } from "./destinations/destination.ts";
import type { Identity } from "./destinations/destination.ts";
import { parseDestination } from "./destinations/table.ts";
import { explainStop, needsAdoption } from "./explain.ts";
import type { Address, Opener } from "./opener.ts";
import { toLedgerId, toSituation, type Opened } from "./pass.ts";
import { readSource, type Source } from "./read-copies.ts";
import { listNames } from "./shared/words.ts";
import { oldPasswordWarning } from "../environments/api.ts";

export type Plan = NonNullable<ResponseOf<"CreateSync">["plan"]>;

export interface Planned {
  readonly plan: Plan;
  readonly consent: SyncConsent;
}

/** A call cannot wait for the rate limits for longer than this. */
const maxWaitMs = 3_000;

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
    const { account, ids } = await this.#open(address).store.identify().catch(reject);
    return { account: account.toLowerCase(), ids };
  }

  /** A new credential must lead to the same destination, and be able to list it. */
  async verify(sync: Sync): Promise<void> {
    if ((await this.identify(sync)).ids.join() !== sync.ids.join()) {
      throw rejected(
        `With this credential, ${sync.destination} is another destination than the sync's. A sync cannot move, so create another.`,
      );
    }
    await this.#open(sync).store.observe().catch(reject);
  }

  /** `stored` is the sync before a change of its selection. */
  async plan(
    sync: Sync,
    { adopt = false }: { readonly adopt?: boolean | undefined },
    stored = sync,
  ): Promise<Planned> {
    const call = this.#call;
    const { group, identity } = call.deps;
    const { kind, store } = this.#open(sync);
    const source = await readSource(call, sync).catch(reject);
    const observation = await store.observe().catch(reject);
    const term = findTerm({ view: group.view, region: identity.region });
    const task = { source, writer: { sync: sync.id, ...term } };
    const comparison = compare(toSituation({ ...task, sync }, store, observation));
    // The ledger describes the stored selection. A newly selected variable is old and has no entry
    // there, which would look like a lost change.
    const copied = stored === sync ? source : await readSource(call, stored).catch(() => source);
    const { isAhead } = compare(toSituation({ ...task, source: copied, sync }, store, observation));
    const { created, changed, foreign, deleted, leftAlone } = comparison;
    const stamps = foreign.map(({ name }) => `${name} ${observation.entries.get(name)?.stamp}`);
    const ledgerId = toLedgerId(observation);
    const consent = { ...term, ledgerId, adopts: adopt, adopted: adopt ? stamps : [] };
    const stop = findStop(
      toSituation({ ...task, sync: { consent } }, store, observation),
      comparison,
    );
    const unknown = [...sync.only, ...sync.except].filter(
      (each) => !source.variables.includes(each),
    );
    const problem = kind.findProblem(source.copies, observation);
    const grant = { level: "read", prefix: sync.folder };
    const plan = {
      id: digestOf([ledgerId, ...stamps, "", ...deleted].join("\n")).slice(0, 32),
      created: namesOf(created),
      changed: namesOf(changed),
      adopted: namesOf(foreign),
      deleted,
      // The keys of another's secret may be a part of its value.
      leftAlone: "replace" in store ? [] : leftAlone.toSorted(),
      unchanged: source.copies.length - created.length - changed.length - foreign.length,
      problem: problem
        ? `${problem} To leave a variable out, add --except.`
        : stop && explainStop(stop, sync, "plan"),
      needsAdoption: problem === undefined && stop !== undefined && needsAdoption(stop),
      warnings: [
        ...(unknown.length > 0 ? [`${sync.folder} has no variable ${listNames(unknown)}.`] : []),
        ...warnOfEnvironment(source, { ...comparison, isAhead }),
        ...warnOfAbandoned(leftAlone.filter((name) => observation.ledger?.names.has(name))),
        ...kind.warn(source.copies, parseDestination(sync.destination).parts),
      ],
      missingShares: (await findMissingSources(call, grant)).missingShares.filter(({ folder }) =>
        sync.folder.startsWith(folder),
      ),
    };
    return { plan, consent };
  }

  #open(address: Address): Opened {
    const { group, access } = this.#call.deps;
    return this.#opener.open(address, this.#credential, {
      maxWaitMs,
      confirm: async (kind) => {
        if (kind === "write") throw new Error("A plan never writes.");
        requireNotOnHold(group.view);
        if (findEntry(access.known.records, address) === undefined) throw toNotAllowed(address);
      },
    });
  }
}

function reject(error: unknown): never {
  throw error instanceof SyncError ? rejected(error.message) : error;
}

function namesOf(copies: readonly Copy[]): string[] {
  return copies.map(({ name }) => name).sort();
}

function warnOfAbandoned(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  return [
    `An earlier sync wrote ${listNames(names)}, which this one leaves alone. Delete there what nothing needs.`,
  ];
}

function warnOfEnvironment({ rotated }: Source, { isAhead, edited }: Comparison): string[] {
  return [
    isAhead &&
      "The destination may have a later state than this region, which a failover or a restore has lost. This plan replaces it.",
    edited.length > 0 &&
      `Someone has edited ${listNames(namesOf(edited))} there. This plan undoes that.`,
    rotated.length > 0 && `${listNames(rotated)} is rotated. ${oldPasswordWarning}`,
  ].filter((each) => each !== false);
}

/** Throws `sync_rejected` unless the plan is possible, and is the one that a person has seen. */
export function requireAcceptable({ plan }: Planned, planId: string | undefined): void {
  if (plan.problem !== undefined) throw rejected(plan.problem);
  if (planId === undefined || planId === plan.id) return;
  throw rejected("The destination has changed since the plan was shown. Try again.");
}

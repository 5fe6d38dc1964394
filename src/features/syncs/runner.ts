// Runs the passes of one sync on the leader, and knows its state. A new term of the leader, and
// each change of the sync's settings, gets a new runner.
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { nameServiceToken } from "../../core/access/principal.ts";
import { toSyncKey } from "../../core/services/access/sync-records.ts";
import { jobCall, type ServiceJobDeps } from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { callWith } from "../../core/services/operation-call.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Sync, SyncStatus } from "../../generated/record-types.ts";
import { listSources } from "../environments/api.ts";
import { findTokenUser } from "../grants/api.ts";
import { findBlock, findTerm, type Place } from "./blocks.ts";
import { quietMs, SyncError } from "./requests/connection.ts";
import { explainStop, explainUnreadable, toUpdate } from "./explain.ts";
import { findVanished } from "./exposures.ts";
import { openCredential, toAccountKey, type Opener } from "./opener.ts";
import { Pass, type Memory, type Outcome } from "./pass.ts";
import { parseLedger } from "./destinations/ledger.ts";
import { readSource, type Source } from "./read-copies.ts";
import { noStatus, readStatus, syncTables } from "./tables.ts";
import { assert } from "../../base/assert.ts";

const compareMs = 3_600_000;
/** The changes of one second share a pass. */
const minGapMs = 1_000;
/** A pass waits for one minute's rate limit. A longer wait ends it, so the next reads afresh. */
const maxWaitMs = 65_000;
const retry = { firstMs: 2_000, mostMs: 300_000 };
/** A passing failure is reported once it has happened this often in a row. */
const reportedFailures = 3;

/** These errors concern the node and not the sync, so they are never the cause of its failure. */
const passingCodes: ReadonlySet<string> = new Set([
  "no_leader",
  "timed_out",
  "node_locked",
  "records_changed",
  "index_rebuilding",
]);

export interface RunnerDeps extends ServiceJobDeps {
  readonly opener: Opener;
  /** Whether this node still leads in the term for which the runner was made. */
  readonly isLeading: () => boolean;
}

export interface LiveState {
  readonly state: "current" | "pending" | "failing";
  readonly cause?: string | undefined;
  readonly comparedAt?: number | undefined;
}

export class Runner {
  readonly sync: Sync;
  readonly revision: number;
  readonly accountKey: string;
  readonly #deps: RunnerDeps;
  /** The runners of one sync share this, because a request outlasts the runner that sent it. */
  readonly memory: Memory;
  #dueMs = 0;
  #begunMs = -Infinity;
  #failures = 0;
  /** A pass is needed for another reason than a change of the environment. */
  #isRequested = true;
  #isBlocked = false;
  /** A caller who waits for "current" must then also see the pass's repairs and notes. */
  #isStoring = false;
  /** The last pass has read these sources, as of the store's change counter `mark`. */
  #watched = { sources: [] as readonly string[], mark: Infinity };
  /** The destination was last found to have these digests. */
  #delivered: string | undefined;
  #comparedMs = -Infinity;
  #live: LiveState = { state: "pending" };

  constructor(
    deps: RunnerDeps,
    sync: Sync,
    { revision, memory }: Pick<Runner, "revision" | "memory">,
  ) {
    this.#deps = deps;
    this.sync = sync;
    this.revision = revision;
    this.memory = memory;
    this.accountKey = toAccountKey(sync);
  }

  get #place(): Place {
    const { group, identity } = this.#deps.services;
    return { view: group.view, region: identity.region };
  }

  get #hasChanged(): boolean {
    const { sources, mark } = this.#watched;
    return this.#deps.services.group.view.changes.wasWritten(sources, mark);
  }

  /** A comparison that nobody waits for gives way to the others. */
  get isUrgent(): boolean {
    return this.#hasChanged || this.#isRequested;
  }

  get dueMs(): number {
    const wantedMs = this.isUrgent ? this.#begunMs + minGapMs : this.#dueMs;
    return Math.max(wantedMs, this.memory.quietAtMs);
  }

  get state(): LiveState {
    const { comparedAt, cause: lastCause } = this.#live;
    if (!this.isUrgent && !this.#isBlocked && !this.#isStoring) return this.#live;
    const isWaiting = this.memory.quietAtMs > this.#deps.services.clock.monotonicMs();
    const cause = isWaiting
      ? `It waits up to ${quietMs / 1_000} seconds, until no earlier write can still reach the destination.`
      : lastCause;
    return { state: "pending", cause, comparedAt };
  }

  request(): void {
    this.#isRequested = true;
  }

  /** A record has changed, so whatever blocked the sync may be gone. */
  recheck(): void {
    if (this.#isBlocked && findBlock(this.#place, this.sync) === undefined) this.request();
  }

  /** After an unexpected error, the sync is failing and backs off, and this rejects with it. */
  async run(): Promise<void> {
    const learned: Partial<SyncStatus> = {};
    try {
      await this.#runPass(learned);
    } catch (error) {
      this.#fail(error);
      if (!(error instanceof SyncError || error instanceof RefusedError)) throw error;
    } finally {
      this.#isStoring = this.#live.state === "current" && !this.#isBlocked;
      if (!this.#isBlocked) await this.#store(learned).finally(() => (this.#isStoring = false));
    }
  }

  async #runPass(learned: Partial<SyncStatus>): Promise<void> {
    const { group, clock } = this.#deps.services;
    const isDue = this.#isRequested || clock.monotonicMs() >= this.#dueMs;
    if (this.isUrgent) this.#live = { ...this.#live, state: "pending" };
    this.#isRequested = false;
    this.#begunMs = clock.monotonicMs();
    const mark = group.view.changes.markWrites();
    this.#watched = { sources: listSources(group.view, this.sync.folder), mark };
    this.#isBlocked = findBlock(this.#place, this.sync) !== undefined;
    this.#dueMs = Infinity;
    // Without the delivered digests, a pass compares even if the environment is unchanged.
    const delivered = isDue ? undefined : this.#delivered;
    this.#delivered = undefined;
    if (this.#isBlocked) return;
    await this.#deliver(await this.#read(), delivered, learned);
    this.#failures = 0;
  }

  /** The read is authorized and audited as the sync's own user, before any value leaves. */
  async #read(): Promise<Source> {
    const { services } = this.#deps;
    const { folder, name } = this.sync;
    const call = jobCall(this.#deps);
    await services.group.readBarrier(call.caller);
    const user = findTokenUser(recordsIn(services.group.view), folder, name);
    if (user === undefined) throw refuseCall("records_changed", {});
    const principal = {
      kind: "user",
      arn: user.arn,
      userId: user.uniqueId,
      account: services.identity.account,
      serviceTokenName: nameServiceToken(user.serviceToken),
      setUpBy: this.sync.creator?.name,
    } as const;
    const sources: Source[] = [];
    const reader = { ...call.caller, principal };
    await services.trail.recorded("GetEnvironment", reader, { name: folder }, async (caller) => {
      sources.push(await readSource(callWith(call, { caller }), this.sync));
      return {};
    });
    const [source] = sources;
    assert(source !== undefined, "a recorded read has run");
    return source;
  }

  async #deliver(source: Source, delivered: string | undefined, learned: Partial<SyncStatus>) {
    const { clock } = this.#deps.services;
    const { sync } = this;
    const copies = source.copies.map((it) => [it.name, it.digest, it.isSetting]);
    const digests = [...copies, ...source.exposures.map(({ id }) => id)].join();
    if (digests !== delivered) {
      const outcome = await this.#pass(source, learned);
      if (typeof outcome !== "string") {
        throw new SyncError("lasting", explainStop(outcome, sync, "state"));
      }
      if (outcome === "taken over") {
        this.memory.quietAtMs = clock.monotonicMs() + quietMs;
        this.request();
        return;
      }
      const { repaired } = this.memory;
      if (repaired.size > 0) {
        Object.assign(learned, { repaired: [...repaired].sort(), repairedAt: clock.now() });
        repaired.clear();
      }
      this.#comparedMs = clock.monotonicMs();
    }
    const missing = sync.except.filter((name) => !source.variables.includes(name));
    Object.assign(learned, { missing, vanished: [] });
    this.#delivered = digests;
    this.#dueMs = this.#comparedMs + compareMs;
    this.#live = { state: "current", comparedAt: this.#live.comparedAt };
  }

  async #pass(source: Source, learned: Partial<SyncStatus>): Promise<Outcome> {
    const { group, clock } = this.#deps.services;
    const { sync } = this;
    const { epoch } = findTerm(this.#place);
    const confirm = (kind: "read" | "write") => this.#confirm(kind, epoch);
    const credential = openCredential(jobCall(this.#deps).keyring, sync);
    const opened = await this.#deps.opener.open(sync, credential, { confirm, maxWaitMs });
    const before = readStatus(group.view, sync);
    const remember = (ledger: string) => this.#change({ ledger });
    const vanished = findVanished(sync, source.variables, before);
    Object.assign(learned, { vanished });
    const task = { sync, source, remembered: parseLedger(before.ledger), remember, vanished };
    const pass = new Pass(opened, task, this.memory);
    try {
      return await pass.run(() => clock.now());
    } finally {
      const { quietAtMs, credentialExpiresAt } = opened.connection;
      const { comparedAt, copies, present } = pass;
      this.memory.quietAtMs = Math.max(this.memory.quietAtMs, quietAtMs);
      if (comparedAt !== undefined) {
        this.#live = { ...this.#live, comparedAt };
        const unreadable = opened.store.listUnreadable?.(source.copies) ?? [];
        const notes = [
          ...(opened.store.listOverrides?.(source.copies) ?? []),
          ...(unreadable.length > 0 ? [explainUnreadable(sync, unreadable)] : []),
        ];
        const wanted = new Set(source.copies.map(({ name }) => name));
        const kept = [...new Set([...before.kept, ...pass.kept])].filter(
          (name) => present?.has(name) !== false && !wanted.has(name),
        );
        const own = copies && { copies: copies.filter((name) => !kept.includes(name)), epoch };
        Object.assign(learned, { credentialExpiresAt, notes, kept }, own);
      }
    }
  }

  /** A pause, a deletion, a change of the settings and a failover each stop the pass here. */
  async #confirm(kind: "read" | "write", epoch: number): Promise<void> {
    const { group } = this.#deps.services;
    if (kind === "write") await group.readBarrier(jobCall(this.#deps).caller);
    const stored = group.view.record({ table: recordTables.sync.name, id: toSyncKey(this.sync) });
    const isSame = stored?.revision === this.revision && findTerm(this.#place).epoch === epoch;
    if (this.#deps.isLeading() && isSame && !findBlock(this.#place, this.sync)) return;
    throw refuseCall("records_changed", {});
  }

  #fail(error: unknown): void {
    const { comparedAt } = this.#live;
    const isOfNode = error instanceof RefusedError && passingCodes.has(error.refusal.code);
    this.#failures += 1;
    const delayMs = Math.min(retry.firstMs * 2 ** (this.#failures - 1), retry.mostMs);
    this.#dueMs = this.#deps.services.clock.monotonicMs() + delayMs;
    const isPassing = error instanceof SyncError && error.kind === "passing";
    const isReported = !isOfNode && (!isPassing || this.#failures >= reportedFailures);
    const cause = isOfNode ? undefined : this.#explain(error);
    this.#live = { state: isReported ? "failing" : "pending", cause, comparedAt };
  }

  #explain(error: unknown): string {
    const { folder, name } = this.sync;
    if (error instanceof SyncError) {
      const advice = ` To replace the credential, run ${toUpdate(this.sync)}.`;
      return error.message + (error.kind === "credential" ? advice : "");
    }
    // The message of any other error may quote a value.
    if (!(error instanceof RefusedError)) {
      return "It had an internal error, which the leader's log names.";
    }
    const retrying = quotedCommand("sync run", name, { environment: folder });
    // The audit log has the details. They can quote a reference, which is a part of a value.
    if (error.refusal.code === "environment_unresolved") {
      const reading = quotedCommand("sync resume", name, { environment: folder, dryRun: true });
      return `${folder} cannot be read whole, so nothing is copied. ${reading} says why.`;
    }
    if (error.refusal.code !== "access_denied") return `${folder} cannot be read: ${error.message}`;
    const sharing = quotedCommand("env update", folder, { share: true });
    return `The sync may not read all of ${folder}. If it lacks a source, run ${sharing} and then ${retrying}. Otherwise a policy denies it.`;
  }

  /** Stores the status only if it has changed, so a calm sync adds nothing to the log. */
  async #store(learned: Partial<SyncStatus>): Promise<void> {
    const { group, clock } = this.#deps.services;
    const { state, cause, comparedAt } = this.#live;
    const { syncStatus: table } = syncTables;
    const before = readStatus(group.view, this.sync);
    const failure = {
      current: { problem: undefined, failingSince: undefined },
      pending: {},
      failing: { problem: cause, failingSince: before.failingSince ?? clock.now() },
    }[state];
    const status = { ...before, ...learned, ...failure };
    // The time of the comparison tells that the stored expiry is that of the present credential.
    const { credentialGivenAt } = this.sync;
    const isFirst =
      (before.comparedAt ?? 0) < credentialGivenAt && (comparedAt ?? 0) >= credentialGivenAt;
    if (!isFirst && Buffer.from(table.encode(status)).equals(table.encode(before))) return;
    await this.#change({ ...status, comparedAt: comparedAt ?? before.comparedAt });
  }

  #change(fields: Partial<SyncStatus>): Promise<void> {
    const { sync } = this;
    return changeRecords(jobCall(this.#deps), (records) => {
      if (records.get(recordTables.sync, toSyncKey(sync))?.id !== sync.id) return;
      const before = records.get(syncTables.syncStatus, sync.id) ?? noStatus;
      records.put(syncTables.syncStatus, sync.id, { ...before, ...fields });
    });
  }
}

// Starts the passes of all syncs on the leader. It is woken by applied entries, and does nothing
// between them until a comparison or a retry is due. Nothing here runs as a part of a write.
import { recordsOf } from "../../core/services/all-records.ts";
import { syncDestinationsId } from "../../core/services/access/sync-records.ts";
import {
  BackgroundJob,
  jobCall,
  maxIntervalMs,
  onLeader,
  type ServiceJobDeps,
} from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Sync } from "../../generated/record-types.ts";
import { quietMs } from "./requests/connection.ts";
import { Opener } from "./opener.ts";
import { Runner } from "./runner.ts";
import type { Send } from "./requests/send.ts";
import { syncTables } from "./tables.ts";

/** The entries that are applied within this time share a round. */
const gatherMs = 200;
/** Each pass holds an environment's values, so this bounds the memory. */
const maxPasses = 8;

export interface SchedulerDeps extends ServiceJobDeps {
  readonly send: Send;
}

export class SyncScheduler {
  readonly opener: Opener;
  readonly #deps: SchedulerDeps;
  readonly #job: BackgroundJob;
  /** Maps the ID of each sync to its runner. */
  #runners = new Map<string, Runner>();
  /** Maps an account to its pass. GitHub asks its clients to send one request at a time. */
  readonly #passes = new Map<string, Promise<void>>();
  /** This node has created these syncs in its present term, so no earlier leader has run them. */
  readonly #created = new Set<string>();
  #term: { readonly number: number; readonly quietAtMs: number } | undefined;
  #loadedMark = -1;
  #polledMark = -1;
  #loading: Promise<unknown> = Promise.resolve();

  constructor(deps: SchedulerDeps) {
    this.#deps = deps;
    this.opener = new Opener(deps);
    const conditions = { ...onLeader(deps.services), needsKeys: true } as const;
    const round = () => this.#round();
    this.#job = new BackgroundJob(deps, { name: "syncs", conditions, round, retryMs: 1_000 });
  }

  /** Call it when entries were applied. Without syncs, only a change of a record costs anything. */
  poll(): void {
    const { changes } = this.#deps.services.group.view;
    const mark = this.#runners.size > 0 ? changes.mark() : changes.allChangedAt;
    if (mark !== this.#polledMark && this.#job.mayGoOn()) this.#job.wake(gatherMs);
    this.#polledMark = mark;
  }

  /** Call it before the sync is stored. */
  noteCreation({ id }: Sync): void {
    this.#noteTerm();
    this.#created.add(id);
  }

  /** Returns the runners of the present state. A node that may not run syncs has none. */
  async load(): Promise<ReadonlyMap<string, Runner>> {
    const loading = this.#loading.then(() => this.#load());
    this.#loading = loading.catch(() => undefined);
    await loading;
    return this.#runners;
  }

  async request({ id }: Sync): Promise<void> {
    (await this.load()).get(id)?.request();
    this.#job.wake(0);
  }

  async close(): Promise<void> {
    const closing = this.#job.close();
    this.opener.close();
    await Promise.all([closing, ...this.#passes.values()]);
  }

  #findTerm(): number | undefined {
    const leadership = this.#deps.services.group.leadership();
    return this.#job.mayGoOn() && leadership.kind === "leader" ? leadership.term : undefined;
  }

  /** A request of the previous leader may still be on its way, so a new term begins with a wait. */
  #noteTerm(): void {
    const number = this.#findTerm();
    if (number === this.#term?.number) return;
    const quietAtMs = this.#deps.services.clock.monotonicMs() + quietMs;
    this.#term = number === undefined ? undefined : { number, quietAtMs };
    this.#runners = new Map();
    this.#created.clear();
    this.#loadedMark = -1;
  }

  async #load(): Promise<void> {
    const { group } = this.#deps.services;
    const { view } = group;
    this.#noteTerm();
    const term = this.#term;
    const mark = view.changes.allChangedAt;
    if (term === undefined || mark === this.#loadedMark) return;
    const runners = new Map<string, Runner>();
    const deps = {
      ...this.#deps,
      opener: this.opener,
      isLeading: () => this.#findTerm() === term.number,
    };
    const isInUse = view.record({
      table: recordTables.syncDestinations.name,
      id: syncDestinationsId,
    });
    for await (const { content, revision } of isInUse
      ? recordsOf(view, recordTables.sync.name)
      : []) {
      const sync = recordTables.sync.decode(content);
      const known = this.#runners.get(sync.id);
      const memory = known?.memory ?? {
        quietAtMs: this.#created.has(sync.id) ? 0 : term.quietAtMs,
        uncreated: new Set<string>(),
        repaired: new Set<string>(),
      };
      known?.recheck();
      const isSame = known?.revision === revision;
      runners.set(sync.id, isSame ? known : new Runner(deps, sync, { revision, memory }));
    }
    if (term !== this.#term) return;
    const hasLostOne = [...this.#runners.keys()].some((id) => !runners.has(id));
    const mustSweep = isInUse !== undefined && (hasLostOne || this.#loadedMark < 0);
    this.#runners = runners;
    this.#loadedMark = mark;
    this.opener.prune(new Set(Array.from(runners.values(), ({ accountKey }) => accountKey)));
    if (mustSweep) await this.#sweep();
  }

  /** A sync also ends with its user, or in another region, and leaves its status behind. */
  async #sweep(): Promise<void> {
    const { syncStatus: table } = syncTables;
    const gone: string[] = [];
    for await (const { id } of recordsOf(this.#deps.services.group.view, table.name)) {
      if (!this.#runners.has(id)) gone.push(id);
    }
    if (gone.length === 0) return;
    await changeRecords(jobCall(this.#deps), (records) => {
      for (const id of gone) records.remove(table, id);
    });
  }

  async #round(): Promise<number> {
    const runners = [...(await this.load()).values()];
    const nowMs = this.#deps.services.clock.monotonicMs();
    const waiting = runners.map((runner) => ({ runner, dueMs: runner.dueMs }));
    const due = waiting
      .filter(({ dueMs }) => dueMs <= nowMs)
      .map((each) => ({ ...each, rank: Number(!each.runner.isUrgent) }))
      .sort((one, other) => one.rank - other.rank || one.dueMs - other.dueMs);
    for (const { runner } of due) if (this.#passes.size < maxPasses) this.#start(runner);
    // The end of each pass starts a round, which finds those that are due but had no turn.
    const delays = waiting.map(({ dueMs }) => dueMs - nowMs).filter((ms) => ms > 0);
    return Math.min(maxIntervalMs, ...delays);
  }

  #start(runner: Runner): void {
    const key = runner.accountKey;
    if (this.#passes.has(key)) return;
    const pass = this.#job.guard(runner.sync.id, runner.run()).then(() => {
      this.#passes.delete(key);
      this.#job.runIn(0);
    });
    this.#passes.set(key, pass);
  }
}

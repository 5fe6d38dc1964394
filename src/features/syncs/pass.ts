// One pass makes a destination equal to one state of the environment. It observes the destination,
// decides, and writes for as long as that observation is fresh. Then it observes again.
import { digestOf } from "../../core/crypto/digest.ts";
import type { Sync } from "../../generated/record-types.ts";
import { Interruption, SyncError, type Connection } from "./requests/connection.ts";
import { decide, type Decision, type Situation, type Stop } from "./decide.ts";
import type { DestinationKind, Observation, Store } from "./destinations/destination.ts";
import {
  formatLedger,
  isSameWriter,
  pending,
  type Ledger,
  type Writer,
  type Written,
} from "./destinations/ledger.ts";
import { findAcceptedAt, findUnaccepted } from "./exposures.ts";
import type { Source } from "./read-copies.ts";

export interface Opened {
  readonly kind: DestinationKind;
  readonly store: Store;
  readonly connection: Connection;
  readonly writer: Writer;
}

interface Task {
  readonly sync: Sync;
  readonly source: Source;
  readonly remembered: Ledger | undefined;
  readonly vanished: readonly string[];
}

interface PassTask extends Task {
  /** Resolves once a quorum has stored the text of a ledger. */
  readonly remember: (text: string) => Promise<void>;
}

/** What the passes of one sync hand on to each other, for as long as the leader's term lasts. */
export interface Memory {
  /** No pass may begin before this time, because a request may still be on its way. */
  quietAtMs: number;
  /** The ledger claims these names for a creation, which has certainly not happened. */
  readonly uncreated: Set<string>;
  /** The edits of these names are being undone, and have yet to be reported. */
  readonly repaired: Set<string>;
}

export type Outcome = "current" | "taken over" | Stop;

/** A pass that waits for the rate limits does so until this many writes fit. */
const minWrites = 10;
/** A pass gives up after this many observations that have led to no write of a value. */
const maxIdleRounds = 8;

function toOutcome({ isTakeover, stop }: Decision): Outcome {
  return isTakeover ? "taken over" : (stop ?? "current");
}

export function toLedgerId({ text }: Observation): string {
  return digestOf(text ?? "").slice(0, 32);
}

/** Each entry is a name and its stamp, with a space between them. */
export function parseAdopted(consent: Sync["consent"]): ReadonlyMap<string, string> {
  return new Map(consent?.adopted.map((each) => each.split(/ (?=\S*$)/) as [string, string]));
}

function findDate({ sync, source }: Pick<Task, "sync" | "source">): number {
  return Math.max(source.date, sync.resumedAt);
}

export function toSituation(
  { sync, source, remembered, vanished }: Task,
  { kind, store, writer }: Opened,
  observation: Observation,
): Situation {
  const { ledgerId, adopts = false } = sync.consent ?? {};
  const { region, epoch } = sync.consent ?? writer;
  const isOneValue = "replace" in store;
  return {
    // One value can be read back, so the values themselves are compared.
    copies: isOneValue
      ? source.copies.map((each) => ({ ...each, digest: each.value }))
      : source.copies,
    date: findDate({ sync, source }),
    revivedAt: source.revivedAt,
    unacceptedExposures: findUnaccepted(sync, source.exposures),
    hasVanished: vanished.length > 0,
    writer,
    observation,
    remembered,
    isOneValue,
    isLedgerInCopies: kind.isLedgerInCopies === true,
    consent: {
      isForLedger: ledgerId === toLedgerId(observation),
      adopts,
      adopted: parseAdopted(sync.consent),
      writer: { sync: writer.sync, region, epoch },
      at: findAcceptedAt(sync),
    },
  };
}

export class Pass {
  readonly #opened: Opened;
  #task: PassTask;
  /** The names that the destination has accepted. The next observation gives their stamps. */
  readonly #accepted = new Map<string, Written>();
  readonly #memory: Memory;
  /** The names that the sync has at the destination, if the ledger was its own. */
  copies: readonly string[] | undefined;
  /** All names there. */
  present: ReadonlySet<string> | undefined;
  /** The sync has left these to the person who edited them, instead of deleting them. */
  readonly kept = new Set<string>();
  /** When the last observation began. */
  comparedAt: number | undefined;

  constructor(opened: Opened, task: PassTask, memory: Memory) {
    this.#memory = memory;
    this.#opened = opened;
    this.#task = task;
  }

  /** Throws `SyncError`, and whatever the connection's `confirm` throws. */
  async run(now: () => number): Promise<Outcome> {
    const { kind, store, connection } = this.#opened;
    for (let idle = 0; idle < maxIdleRounds; idle += 1) {
      const begunAt = now();
      const observation = this.#settle(await store.observe(this.#task.remembered));
      connection.noteObservation();
      this.comparedAt = begunAt;
      const problem = kind.findProblem(this.#task.source.copies, observation.entries);
      const decision = decide(toSituation(this.#task, this.#opened, observation));
      const count = decision.writes.length + decision.deletions.length;
      if (problem !== undefined && !decision.isTakeover) throw new SyncError("lasting", problem);
      const { ledger } = decision;
      const isSaved = ledger === undefined || formatLedger(ledger) === observation.text;
      // The ledger is written before and after the values.
      const needed = count > 0 ? Math.min(count + 2, minWrites) : Number(!isSaved);
      if (needed > 0 && (await connection.awaitRoom(needed))) continue;
      const progress = { hasWritten: false };
      try {
        if (ledger) await this.#remember(ledger);
        if (!isSaved) await this.#claim(ledger, decision, observation);
        if (!ledger || count === 0) return toOutcome(decision);
        await this.#write(ledger, decision, () => (progress.hasWritten = true));
      } catch (error) {
        if (error instanceof SyncError && error.kind !== "passing") await this.#release();
        if (!(error instanceof Interruption)) throw error;
      }
      // Each name is written once, unless a person edits it again, so the pass still ends.
      if (progress.hasWritten && decision.repaired.length === 0) idle = 0;
    }
    throw new SyncError("passing", `${kind.title} responds too slowly, or is edited constantly.`);
  }

  /** Stores the ledger before any write, so that a node with an older disk finds a later date. */
  async #remember(ledger: Ledger): Promise<void> {
    const { remembered: before, remember } = this.#task;
    const names = this.#opened.kind.isLedgerInCopies ? ledger.names : new Map<string, Written>();
    const remembered = { ...ledger, names };
    const text = formatLedger(remembered);
    if (before === undefined || text !== formatLedger(before)) await remember(text);
    this.#task = { ...this.#task, remembered };
  }

  async #claim(
    claim: Ledger,
    { writes, kept }: Decision,
    { entries, ledger }: Observation,
  ): Promise<void> {
    const { store } = this.#opened;
    for (const name of kept) this.kept.add(name);
    // A single value has its names in itself, so it needs no claim on them.
    for (const { name } of "replace" in store ? [] : writes) {
      if (!entries.has(name) && ledger?.names.has(name) !== true) this.#memory.uncreated.add(name);
    }
    await store.saveLedger(claim);
  }

  /**
   * Gives up the claims on names that were not created. A refusal can last for days, and a person
   * may meanwhile create such a name. A later leader would take that variable for its own.
   */
  async #release(): Promise<void> {
    const { kind, store, connection, writer } = this.#opened;
    const { uncreated } = this.#memory;
    if (uncreated.size === 0 || kind.isLedgerInCopies) return;
    try {
      const { ledger } = this.#settle(await store.observe(this.#task.remembered));
      connection.noteObservation();
      if (ledger === undefined || !isSameWriter(writer, ledger)) return;
      const names = new Map([...ledger.names].filter(([name]) => !uncreated.has(name)));
      await store.saveLedger({ ...ledger, names });
    } catch (error) {
      // The refusal is the error to report, and this leader still remembers the names.
      if (!(error instanceof SyncError || error instanceof Interruption)) throw error;
    }
  }

  /** Deletions come last, so that an interrupted pass leaves no program without a variable. */
  async #write(
    ledger: Ledger,
    { writes, deletions, repaired }: Decision,
    onWritten: () => void,
  ): Promise<void> {
    const { store, connection } = this.#opened;
    const { uncreated } = this.#memory;
    for (const name of repaired) this.#memory.repaired.add(name);
    if ("replace" in store) {
      await store.replace(this.#task.source.copies, findDate(this.#task));
      return;
    }
    for (const copy of writes) {
      const wasUncreated = uncreated.delete(copy.name);
      const stamp = await store.put(copy, ledger).catch((error: unknown) => {
        if (wasUncreated && !connection.isInDoubt) uncreated.add(copy.name);
        throw error;
      });
      this.#accepted.set(copy.name, { digest: copy.digest, stamp: stamp ?? pending });
      onWritten();
    }
    for (const name of deletions) {
      await store.remove(name);
      onWritten();
    }
  }

  /** Adds to the ledger what only this pass knows about the pending names. */
  #settle(observation: Observation): Observation {
    const { ledger, entries } = observation;
    const { writer } = this.#opened;
    if (ledger?.sync !== writer.sync) return observation;
    const names = new Map(ledger.names);
    for (const [name, { digest, stamp: known }] of this.#accepted) {
      // The first observation after a write gives its stamp. A later one could give an edit's.
      const stamp = known === pending ? entries.get(name)?.stamp : known;
      const entry = names.get(name);
      if (stamp === undefined || entry?.stamp !== pending || entry.digest !== digest) continue;
      this.#accepted.set(name, { digest, stamp });
      names.set(name, { digest, stamp });
    }
    // Another region may have created these names for this sync.
    if (!isSameWriter(writer, ledger)) this.#memory.uncreated.clear();
    // Someone else has created such a name since it was claimed.
    for (const name of this.#memory.uncreated) if (entries.has(name)) names.delete(name);
    this.copies = [...names.keys()].filter((name) => entries.has(name)).sort();
    this.present = new Set(entries.keys());
    return { ...observation, ledger: { ...ledger, names } };
  }
}

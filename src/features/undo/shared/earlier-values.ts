// The values that a secret had before its current one. A rollback writes an old value as a new
// version, and so may a repeated deployment, so only the values tell what differs.
import type { History, MarkedValue, UndoSource } from "./values.ts";
import { isSameValue } from "../../../contract/secret-value.ts";

const [current, previous] = ["AWSCURRENT", "AWSPREVIOUS"];

export class EarlierValues {
  readonly #source: UndoSource;
  readonly #history: History;
  /** The versions that had AWSCURRENT, newest first. */
  readonly #holders: readonly string[];
  readonly #values = new Map<string, Promise<MarkedValue>>();

  constructor(source: UndoSource, history: History, labels: ReadonlyMap<string, string>) {
    this.#source = source;
    this.#history = history;
    this.#holders = holdersOf(history, labels);
  }

  /** Reads each version once, since every read is audited. */
  read(versionId: string): Promise<MarkedValue> {
    const value =
      this.#values.get(versionId) ?? this.#source.value(this.#history.arn ?? "", versionId);
    this.#values.set(versionId, value);
    return value;
  }

  /** The last version with another value than the current one. It may have been pruned. */
  async lastDifferent(): Promise<string | undefined> {
    return this.#holders[await this.#nextDifferent(0)];
  }

  /** Whether the last change returned to an earlier value, which a rollback would reverse. */
  async isRolledBack(): Promise<boolean> {
    try {
      const replaced = await this.#nextDifferent(0);
      return (
        replaced + 1 < this.#holders.length &&
        (await this.#hasValueOf(await this.#nextDifferent(replaced), this.#holders[0] ?? ""))
      );
    } catch (error) {
      // The caller needs no right to older values than the one that it restores.
      this.#source.problem(error);
      return false;
    }
  }

  async #nextDifferent(from: number): Promise<number> {
    let next = from + 1;
    while (await this.#hasValueOf(next, this.#holders[from] ?? "")) next += 1;
    return next;
  }

  async #hasValueOf(holder: number, versionId: string): Promise<boolean> {
    const id = this.#holders[holder];
    if (id === undefined || !this.#history.versionIds.includes(id)) return false;
    return isSameValue(await this.read(id), await this.read(versionId));
  }
}

/**
 * The versions that held AWSCURRENT, newest first, as far back as the history is certain. At the
 * start of the history, AWSPREVIOUS supplies one more.
 */
function holdersOf({ entries }: History, labels: ReadonlyMap<string, string>): readonly string[] {
  const holders = [labels.get(current)];
  let former = labels.get(previous);
  for (const { labels: moves, isMerged } of entries) {
    const [move, shift] = [current, previous].map((name) =>
      moves.find(({ label }) => label === name),
    );
    if (move !== undefined) {
      if (move.toVersionId !== holders.at(-1) || move.fromVersionId === undefined) break;
      // Other versions may have been current in between.
      if (isMerged === true && move.fromVersionId !== former) return defined(holders);
      holders.push(move.fromVersionId);
    }
    if (shift !== undefined) former = shift.fromVersionId;
  }
  return defined([...holders, former]);
}

function defined(ids: readonly (string | undefined)[]): readonly string[] {
  return ids.filter((id) => id !== undefined);
}

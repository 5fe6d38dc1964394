// Reports what a batch does to the readers of an environment: which sources they begin to need, and
// who lacks one. Unlike the check of a protected environment, this report names principals, so it
// covers only those that the caller may inspect, and only the values that the caller may read.
import type { Link } from "./resolution.ts";
import type { EnvironmentEffect } from "../../generated/public-contract.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { Outline } from "./outline.ts";
import { PlannedBatch } from "./planned-batch.ts";
import { ReaderSearch, compareNeeds, readerSearchMs } from "./lock-outs.ts";
import { isShared, visibleUses } from "./needs.ts";

/** This limit applies to each environment. See docs/reference/limits.md. */
const maxLockOuts = 1_000;

type Findings = Pick<
  EnvironmentEffect,
  "newSources" | "lockedOut" | "omittedLockOuts" | "hasUncheckedReaders"
> & {
  /**
   * Lists the values that refer to a secret in `newSources`. A reference is part of a value, and
   * the response reveals it by naming that secret. These values must therefore be audited as read.
   */
  readonly quoted: readonly Link[];
};

/** One instance serves all environments of a batch, so that they have one time limit. */
export class ReaderEffects {
  readonly #call: OperationCall;
  readonly #readers: ReaderSearch;
  #leftMs = readerSearchMs;

  constructor({ before: { call } }: PlannedBatch) {
    this.#call = call;
    this.#readers = new ReaderSearch(call);
  }

  async find(before: Outline, after: Outline): Promise<Findings> {
    const { clock } = this.#call.deps;
    const possible = findPossibleNeeds(before, after);
    const needs = compareNeeds(before, after, { possible });
    const untilMs = clock.monotonicMs() + this.#leftMs;
    const { lockOuts, isComplete } = await this.#readers.search(before, after, needs, { untilMs });
    this.#leftMs = untilMs - clock.monotonicMs();
    const isNewSource = (id: string): boolean => {
      const link = after.links.get(id);
      return link !== undefined && needs.newSources.includes(link.name);
    };
    return {
      newSources: needs.newSources.map((source) => ({
        source,
        isShared: isShared(this.#call, after.home, source),
      })),
      lockedOut: lockOuts.slice(0, maxLockOuts),
      omittedLockOuts: Math.max(0, lockOuts.length - maxLockOuts),
      hasUncheckedReaders: !isComplete || possible.length > 0,
      quoted: [...after.links.values()].filter(({ refersTo }) => [...refersTo].some(isNewSource)),
    };
  }
}

/**
 * Names the secrets that the batch adds to `uses`, and that readers may or may not need. No value
 * that the caller may read refers to these secrets, but a value hidden from the caller might.
 */
function findPossibleNeeds(before: Outline, after: Outline): readonly string[] {
  const links = [...after.links.values()];
  if (!links.some((each) => after.isWithheld(each))) return [];
  const needed = new Set(links.map(({ name }) => name));
  const uses = visibleUses(after.state.call, after.snapshot);
  return uses.filter((name) => !before.snapshot.used.has(name) && !needed.has(name));
}

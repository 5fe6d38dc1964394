// Compares an environment before and after a batch, as far as the caller may read it. It also finds
// which sources the environment's readers begin to need, and who lacks one.
import type { ReaderChanges, ReaderSearch } from "./lock-outs.ts";
import { visibleUses } from "./needs.ts";
import { Outline } from "./outline.ts";
import type { PlannedBatch } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import type { Link } from "./resolution.ts";
import type { Target } from "./snapshot.ts";

export interface Comparison extends ReaderChanges {
  readonly before: Outline;
  readonly after: Outline;
  /**
   * Lists the values that refer to a secret in `newSources`. A reference is part of a value, and
   * a response reveals it by naming that secret. These values must then be audited as read.
   */
  readonly quoted: readonly Link[];
}

/** Returns undefined if the environment fails as a whole, for example because it is too large. */
export async function compareStates(
  batch: PlannedBatch,
  target: Target,
  readers: ReaderSearch,
): Promise<Comparison | undefined> {
  try {
    const before = await Outline.build(batch.before, target);
    const after = await Outline.build(batch.after, target);
    const possible = findPossibleNeeds(before, after);
    const { lockOuts, newSources, isComplete } = await readers.search(before, after, { possible });
    const isNewSource = (id: string): boolean =>
      newSources.some((source) => source === after.links.get(id)?.name);
    const quoted = [...after.links.values()].filter(({ refersTo }) =>
      [...refersTo].some(isNewSource),
    );
    return {
      before,
      after,
      lockOuts,
      newSources,
      quoted,
      isComplete: isComplete && possible.length === 0,
    };
  } catch (error) {
    if (!isProblem(error)) throw error;
    return undefined;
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

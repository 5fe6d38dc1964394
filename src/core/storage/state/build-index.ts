// Builds the search index for existing secrets, in small steps between commands.
import type { StateStore } from "./state-store.ts";

/** How many names are read together. */
const stride = 100;

/**
 * Indexes the next few secrets, and marks the index complete after the last one. Each secret is
 * read and indexed synchronously, and commands update the index themselves, so no concurrent change
 * is missed. `isOver` is called after each secret; true ends the step so that other work can run.
 *
 * Throws `CorruptionError` or `DiskError`.
 */
export async function buildIndexStep(state: StateStore, isOver: () => boolean): Promise<void> {
  const { derived } = state;
  const after = derived.builtThrough;
  const names = await state.namesByOrder({ direction: "ascending", after, limit: stride });
  // A snapshot replaced the state during the read, so these names are stale.
  if (state.derived !== derived) return;
  let through = after;
  for (const { order, name } of names) {
    const secret = state.secret(name, "once");
    // A secret recreated under this name is already indexed; indexing it again is harmless.
    if (secret !== undefined) derived.build(secret);
    through = order;
    if (isOver()) break;
  }
  const isAll = names.length < stride && through === (names.at(-1)?.order ?? after);
  derived.built(through, isAll ? "complete" : "incomplete");
}

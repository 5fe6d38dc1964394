// What tests of derived rows share: a state over a database of its own, and the index as it should
// be.
import { logIndex, term } from "../../../../src/base/ids.ts";
import { applyCommand } from "../../../../src/core/machine/apply.ts";
import type { Envelope } from "../../../../src/core/machine/command.ts";
import type { IndexedName, QueryView } from "../../../../src/core/machine/state-view.ts";
import { votersOnly } from "../../../../src/core/raft/configuration.ts";
import { beforeLog } from "../../../../src/core/raft/log-terms.ts";
import {
  indexEntriesOf,
  type IndexName,
} from "../../../../src/core/secrets/queries/index-entries.ts";
import type { SecretRecord } from "../../../../src/core/secrets/secret.ts";
import { decodeApplied } from "../../../../src/core/storage/codecs/meta-rows.ts";
import { type Database, PendingBatch } from "../../../../src/core/storage/leveldb/database.ts";
import { unframe } from "../../../../src/core/storage/codecs/frame.ts";
import {
  appliedKey,
  derivedRowsOf,
  firstGeneration,
  progressKey,
} from "../../../../src/core/storage/codecs/keys.ts";
import { emptyDigest } from "../../../../src/core/storage/codecs/state-digest.ts";
import { StateStore } from "../../../../src/core/storage/state/state-store.ts";

export const indexNames: readonly IndexName[] = [
  "name",
  "changed",
  "accessed",
  "deletion",
  "rotation",
  "rotation-failed",
  "description",
  "word",
  "tag-key",
  "tag-value",
  "owed",
  "replica-failed",
  "key",
];

/** The state that a database holds, as a node would open it. */
export function stateIn(database: Database, eventsKept = 1_000): StateStore {
  const key = appliedKey(firstGeneration);
  const framed = database.get(key);
  const configuration = votersOnly([]);
  const nothing = { position: beforeLog, digest: emptyDigest, rowCount: 0, configuration };
  const applied = framed ? decodeApplied(unframe(key, framed, "the applied row")) : nothing;
  const onCorruption = (): void => undefined;
  return new StateStore(database, {
    generation: firstGeneration,
    applied,
    onCorruption,
    eventsKept,
  });
}

export function applyTo(state: StateStore, envelope: Envelope): void {
  const index = logIndex(state.applied.position.index + 1);
  state.absorb(applyCommand(state, envelope).changes, { index, term: term(1) });
}

export async function land(database: Database, state: StateStore): Promise<void> {
  const batch = new PendingBatch();
  const landed = state.writeTo(batch);
  await database.write(batch.changes());
  landed();
}

/** Leaves what a release without derived rows would have left. */
export async function forgetDerived(database: Database, make = 1): Promise<void> {
  const generation = firstGeneration;
  const keys = [progressKey(generation)];
  for await (const [key] of database.scan(derivedRowsOf({ generation, make }))) keys.push(key);
  await database.write(keys.map((key) => ({ type: "del", key })));
}

/** Every entry of every index, a few at a time. */
export async function wholeIndex(view: QueryView, limit = 7): Promise<readonly string[]> {
  const entries: string[] = [];
  for (const index of indexNames) {
    let after: IndexedName | undefined;
    for (;;) {
      const range = { index, prefix: "", direction: "ascending", after, limit } as const;
      const page = await view.indexed(range);
      for (const { term: text, order, name } of page) {
        entries.push(entryText(index, text, order, name));
      }
      after = page.at(-1);
      if (after === undefined) break;
    }
  }
  return entries;
}

/** The same, made of the records alone. */
export function indexOf(secrets: Iterable<SecretRecord>): readonly string[] {
  return [...secrets].flatMap((secret) =>
    indexEntriesOf(secret).map(({ index, term: text }) =>
      entryText(index, text, secret.order, secret.name),
    ),
  );
}

/** Four values, so that two entries are told apart whatever their terms hold. */
function entryText(...parts: [IndexName, string, number, string]): string {
  return JSON.stringify(parts);
}

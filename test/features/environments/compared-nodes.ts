// Observes a read on any node, and gives a region in process a follower.
import assert from "node:assert/strict";
import { logIndex, term } from "../../../src/base/ids.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import type { DraftOf, OperationName } from "../../../src/contract/operations.ts";
import type { RowChange } from "../../../src/core/machine/state-view.ts";
import type { Caller, RequestSubject } from "../../../src/core/services/authorization/caller.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { emptyDigest } from "../../../src/core/storage/codecs/state-digest.ts";
import { PendingBatch, type Database } from "../../../src/core/storage/leveldb/database.ts";
import { StateStore } from "../../../src/core/storage/state/state-store.ts";
import type { MemoryState } from "../../support/memory-state.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";
import { servicePartsOf, type ServedParts } from "../../support/service-parts.ts";
import { SoloRaftGroup } from "../../support/solo-raft-group.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";

export type Read = { [Name in OperationName]: readonly [Name, DraftOf<Name>] }[OperationName];
export type Reader = Pick<Caller, "principal" | "sourceIp" | "accessKeyId">;

/** Returns what the caller and the audit log get from a read. */
export async function observe(deps: ServiceDeps, reader: Reader, [operation, request]: Read) {
  const subject: RequestSubject = {};
  const allowedBy = new Set<string>();
  const onAllowed = (action: string, by: string) => void allowedBy.add(`${action} ${by}`);
  const caller = { ...reader, requestId: "request-1", deadlineMs: Infinity, subject, onAllowed };
  const outcome = await new Dispatcher(deps, serviceHandlers)
    .call(operation, caller, request)
    .catch((error: unknown) => {
      if (error instanceof RefusedError) return error.refusal;
      throw error;
    });
  // Each denial has a new decision ID.
  const text = JSON.stringify(outcome, withCollections).replace(/n1\/[0-9a-f]{16}/g, "");
  return { outcome: JSON.parse(text) as unknown, subject, allowedBy };
}

function withCollections(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const raw = this[key];
  return raw instanceof Map || raw instanceof Uint8Array ? [...raw] : value;
}

/** Has a real state store, and learns of the leader's entries only at a read barrier. */
export class Follower {
  readonly parts: ServedParts;
  readonly #database: Database;
  readonly #leader: MemoryState;
  readonly #log: (readonly RowChange[])[];
  readonly #state: StateStore;

  /** The leader must have no secrets yet. */
  constructor({ group: { view }, parts }: RegionInProcess, database: Database) {
    [this.#database, this.#leader, this.#log] = [database, view, [rowsOf(view)]];
    const absorb = view.absorb.bind(view);
    view.absorb = (changes) => {
      this.#log.push(changes);
      absorb(changes);
    };
    this.#state = this.#replayed(1);
    const group = Object.assign(new SoloRaftGroup(parts.clock, view), {
      view: this.#state,
      readBarrier: async () => this.#catchUp(this.#state).appliedIndex,
    });
    group.follow();
    this.parts = servicePartsOf({ ...parts, group });
  }

  async installSnapshot(): Promise<void> {
    const [next, batch] = [this.#replayed(this.#state.generation + 1), new PendingBatch()];
    next.writeTo(batch);
    await this.#database.write(batch.changes());
    this.#state.replace(next);
  }

  #replayed(generation: number): StateStore {
    const position = { index: logIndex(0), term: term(1) };
    const configuration = this.#leader.configuration();
    const applied = { position, digest: emptyDigest, rowCount: 0, configuration };
    const recovered = { generation, applied, onCorruption: assert.ifError };
    return this.#catchUp(new StateStore(this.#database, recovered));
  }

  #catchUp(state: StateStore): StateStore {
    for (const changes of this.#log.slice(state.appliedIndex)) {
      state.absorb(changes, { index: logIndex(state.appliedIndex + 1), term: term(1) });
    }
    return state;
  }
}

function rowsOf(view: MemoryState): RowChange[] {
  const { keyring = assert.fail(), counters, members, records } = view.contents();
  return [
    { row: "keyring", record: keyring },
    { row: "counters", counters },
    ...Array.from(members, ([nodeId, record]) => ({ row: "member", nodeId, record }) as const),
    ...Array.from(records, ([key, record]) => {
      const [table = "", ...id] = key.split("\0");
      return { row: "record", place: { table, id: id.join("\0") }, record } as const;
    }),
  ];
}

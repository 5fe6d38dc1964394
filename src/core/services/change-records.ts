// Optimistic transactions on the region's records. A change is planned on the current state, and
// planned again after a conflicting write, so a plan must have no side effects.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { RecordExpectation, RecordWrite } from "../machine/change-records.ts";
import { recordKey } from "../machine/record-place.ts";
import type { StateView } from "../machine/state-view.ts";
import { withActionEvents, type Action } from "./action-events.ts";
import { propose, type ProposingCall } from "./operation-call.ts";
import type { RecordTable } from "../storage/codecs/record-table.ts";

/** How many times a change is planned before it fails with `records_changed`. */
const maxAttempts = 10;

/** The read set and write set of a plan. A plan reads its own writes. */
export class PlannedRecords {
  readonly #view: Pick<StateView, "record">;
  readonly #expected = new Map<string, RecordExpectation>();
  readonly #writes = new Map<string, RecordWrite>();
  /** What webhooks announce once `changeRecords` has committed this plan. */
  readonly actions: Action[] = [];

  constructor(view: Pick<StateView, "record">) {
    this.#view = view;
  }

  get<Content>(table: RecordTable<Content>, id: string): Content | undefined {
    const place = { table: table.name, id };
    const key = recordKey(place);
    const written = this.#writes.get(key);
    if (written !== undefined) return written.content && table.decode(written.content);
    const stored = this.#view.record(place);
    // The commit is conditional on the revision that was read first.
    if (!this.#expected.has(key)) {
      this.#expected.set(key, { table: table.name, id, revision: stored?.revision ?? 0 });
    }
    return stored && table.decode(stored.content);
  }

  put<Content>(table: RecordTable<Content>, id: string, content: Content): void {
    this.#write({ table: table.name, id, content: table.encode(content) });
  }

  remove(table: Pick<RecordTable<unknown>, "name">, id: string): void {
    this.#write({ table: table.name, id, content: undefined });
  }

  isWritten(table: Pick<RecordTable<unknown>, "name">, id: string): boolean {
    return this.#writes.has(recordKey({ table: table.name, id }));
  }

  get expected(): readonly RecordExpectation[] {
    return [...this.#expected.values()];
  }

  get writes(): readonly RecordWrite[] {
    return [...this.#writes.values()];
  }

  #write(write: RecordWrite): void {
    this.#writes.set(recordKey(write), write);
  }
}

/**
 * Commits the writes of `plan` atomically, if the records that it read are unchanged. Returns the
 * result of the attempt that committed. Throws what `plan` throws, and `records_changed`.
 */
export async function changeRecords<Reply>(
  call: ProposingCall,
  plan: (records: PlannedRecords) => Reply,
): Promise<Reply> {
  const { group } = call.deps;
  await group.readBarrier(call.caller);
  return planUntilApplied({}, async () => {
    const records = new PlannedRecords(group.view);
    const authorizing = call.reauthorize?.(records);
    if (authorizing !== undefined) await authorizing;
    const reply = plan(records);
    const { expected, writes, actions } = records;
    const command = { kind: "change_records", expected, writes } as const;
    if (writes.length > 0) await propose(call, withActionEvents(call, command, actions));
    return reply;
  });
}

/**
 * Plans and proposes a command, and retries if the state that it was planned on changes before it
 * is applied. Each retry is authorized again. Throws what `planAndPropose` throws, and
 * `records_changed` if every attempt conflicts.
 */
export async function planUntilApplied<Reply>(
  call: Partial<ProposingCall>,
  planAndPropose: () => Promise<Reply>,
): Promise<Reply> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const authorizing = attempt === 1 ? undefined : call.reauthorize?.();
      if (authorizing !== undefined) await authorizing;
      return await planAndPropose();
    } catch (error) {
      const isOvertaken = error instanceof RefusedError && error.refusal.code === "records_changed";
      if (!isOvertaken || attempt === maxAttempts) throw error;
    }
  }
}

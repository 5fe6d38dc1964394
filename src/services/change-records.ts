// Reading and writing the region's records. A change is planned on what is there, and planned again
// when somebody else was faster: a plan reads as if it were alone, and must do nothing but plan.
import { RefusedError } from "../contract/errors/errors.ts";
import type { RecordExpectation, RecordWrite } from "../machine/change-records.ts";
import { recordKey } from "../machine/record-place.ts";
import type { StateView } from "../machine/state-view.ts";
import { propose, type ProposingCall } from "./operation-call.ts";
import type { RecordTable } from "../storage/codecs/record-table.ts";

/** How often a change is planned before it is refused as `records_changed`. */
const attemptsMost = 10;

/** What a plan reads and writes. What it wrote, it reads. */
export class PlannedRecords {
  readonly #view: Pick<StateView, "record">;
  readonly #expected = new Map<string, RecordExpectation>();
  readonly #writes = new Map<string, RecordWrite>();

  constructor(view: Pick<StateView, "record">) {
    this.#view = view;
  }

  get<Content>(table: RecordTable<Content>, id: string): Content | undefined {
    const place = { table: table.name, id };
    const key = recordKey(place);
    const written = this.#writes.get(key);
    if (written !== undefined) return written.content && table.decode(written.content);
    const stored = this.#view.record(place);
    // The plan rests on the first read.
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
 * Carries out what `plan` writes, all of it or nothing, on what it read. Resolves with what the
 * plan that came through returned. Throws what `plan` throws, and `records_changed`.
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
    const { expected, writes } = records;
    if (writes.length > 0) await propose(call, { kind: "change_records", expected, writes });
    return reply;
  });
}

/**
 * Plans a command and proposes it, anew as long as what it was planned on has changed before it is
 * applied. Each further attempt is authorized again.
 * Throws what `planAndPropose` throws, and `records_changed` when others were faster each
 * time.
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
      if (!isOvertaken || attempt === attemptsMost) throw error;
    }
  }
}

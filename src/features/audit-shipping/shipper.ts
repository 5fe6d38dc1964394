// Ships a node's audit records from its files to one destination, in order and at least once. It
// polls the log's durable position, so a request neither waits for it nor does any work for it.
//
// Invariant: the cursor passes a record only after the destination has accepted it, or after its
// loss has been reported.
import { setTimeout as pause } from "node:timers/promises";
import { serviceEvent, type ServiceEventDeps } from "../../core/audit/audit-event.ts";
import type { AuditTrail } from "../../core/audit/audit-trail.ts";
import { firstLink, lastLink } from "../../core/audit/chain.ts";
import type { TrailPosition } from "../../core/audit/trail-writer.ts";
import { backoffMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { ShippingStatus } from "../../contract/health/finding.ts";
import type { Log } from "../../core/observability/log.ts";
import { BackgroundJob, type JobDeps } from "../../core/services/background-job.ts";
import { loadCursor, readBatch, saveCursor } from "./cursor.ts";
import type { Batch, Cursor, CursorOwner } from "./cursor.ts";

export interface Destination {
  readonly name: ShippingStatus["destination"];
  /** A new address gets all retained records. */
  readonly address: string;
  /** How long records may collect in the open file. A closed file is shipped immediately. */
  readonly everyMs: number;
  readonly batchBytes: number;
  /** Throws if the place of the earlier deliveries is gone, and `send` would create it again. */
  requirePresent?(): Promise<void>;
  /** Delivers the first `bytes` of `lines`, at least one line, or throws. */
  send(lines: Buffer, signal: AbortSignal): Promise<Delivery>;
}

export interface Delivery {
  readonly bytes: number;
  /** The bytes are one record that the destination will never accept. */
  readonly isRejected?: boolean;
}

export interface ShipperDeps extends JobDeps, ServiceEventDeps {
  readonly directory: string;
  readonly trail: Pick<AuditTrail, "head" | "position" | "recordFirst">;
  readonly clock: Pick<Clock, "now" | "monotonicMs">;
  readonly log: Pick<Log, "notice" | "warn" | "error">;
}

const pollMs = 250;
const retry = { firstMs: 500, mostMs: 30_000 };
const closeTimeoutMs = 3_000;
/** How long a loss remains a health finding. */
const recentMs = 86_400_000;

export class Shipper {
  readonly #deps: ShipperDeps;
  readonly #destination: Destination;
  readonly #owner: CursorOwner;
  readonly #job: BackgroundJob;
  readonly #stop = new AbortController();
  #cursor: Cursor | undefined;
  /** Every record that was durable at this time has been shipped. At first, the node's start. */
  #caughtUpAtMs: number;
  #dueAtMs = 0;
  #failures = 0;
  #dropped = 0;
  #droppedAtMs = -Infinity;

  constructor(deps: ShipperDeps, destination: Destination) {
    const { directory, nodeId, trail, clock } = deps;
    const { name, address } = destination;
    this.#deps = deps;
    this.#destination = destination;
    this.#owner = { directory, nodeId, name, scope: `${trail.head.chainId} ${address}` };
    this.#caughtUpAtMs = clock.monotonicMs();
    this.#job = new BackgroundJob(deps, { name: `audit-${name}`, round: () => this.#round() });
  }

  get status(): ShippingStatus {
    const now = this.#deps.clock.monotonicMs();
    const lagRecords = Math.max(0, this.#deps.trail.head.seq - (this.#cursor?.seq ?? 0));
    return {
      destination: this.#destination.name,
      lagRecords,
      lagSeconds: lagRecords === 0 ? 0 : Math.floor((now - this.#caughtUpAtMs) / 1_000),
      isFailing: this.#failures > 0,
      dropped: this.#dropped,
      hasDroppedRecently: now - this.#droppedAtMs < recentMs,
    };
  }

  /** The number of the oldest file that may have records to ship. Without a cursor, all may. */
  get firstAwaitedFile(): number {
    return this.#cursor?.file ?? 0;
  }

  /** Ships the rest, within a deadline. Call it after the audit log is closed. */
  async close(): Promise<void> {
    const last = this.#job.close().then(() => this.#attempt());
    await Promise.race([last, pause(closeTimeoutMs, undefined, { ref: false })]);
    this.#stop.abort();
    const { destination, lagRecords } = this.status;
    if (lagRecords === 0) return;
    this.#deps.log.warn("Some audit records will be shipped only after the next start", {
      reason: `${destination}: ${lagRecords} records`,
    });
  }

  async #round(): Promise<number> {
    const { clock, trail } = this.#deps;
    const isDue =
      clock.monotonicMs() >= this.#dueAtMs || this.#cursor?.file !== trail.position.file;
    if (this.#failures > 0) await this.#attempt();
    else if (this.status.lagRecords === 0) this.#caughtUpAtMs = clock.monotonicMs();
    else if (isDue) await this.#attempt();
    return this.#failures === 0 ? pollMs : backoffMs(retry, this.#failures, 1);
  }

  async #attempt(): Promise<void> {
    const { clock, trail, log } = this.#deps;
    const { name, everyMs } = this.#destination;
    const startMs = clock.monotonicMs();
    try {
      await this.#shipUpTo(trail.position);
      if (this.#failures > 0) log.notice("Audit records are shipped again", { reason: name });
      this.#failures = 0;
      this.#caughtUpAtMs = startMs;
      this.#dueAtMs = startMs + everyMs - pollMs;
    } catch (error) {
      // A destination can fail in any way, and none of them may stop the node.
      this.#failures += 1;
      this.#job.setOutcome({ error: "shipping_failed" });
      log.warn("Cannot ship audit records; they wait in the audit files", {
        reason: `${name}: ${messageOf(error)}`,
      });
    }
  }

  async #shipUpTo(end: TrailPosition): Promise<void> {
    const { signal } = this.#stop;
    this.#cursor ??= await loadCursor(this.#owner);
    let from: TrailPosition = this.#cursor ?? { file: 0, offset: 0 };
    while (!signal.aborted) {
      const batch = await readBatch(this.#owner, [from, end], this.#destination.batchBytes);
      if (batch === undefined) return;
      // Only a delivery moves the cursor beyond the start of a file.
      if (from.offset > 0) await this.#destination.requirePresent?.();
      await this.#accountForGap(batch);
      const { bytes, isRejected } = await this.#destination.send(batch.lines, signal);
      from = { file: batch.file, offset: batch.offset + bytes };
      const last = lastLink(batch.lines.subarray(0, bytes));
      if (last === undefined) continue;
      if (isRejected === true) this.#drop(1, `it rejects record ${last.seq}`);
      await this.#advance({ ...from, seq: last.seq, hash: last.hash });
    }
  }

  /** Reports the records between the cursor and the batch, which are no longer in the files. */
  async #accountForGap({ file, offset, lines }: Batch): Promise<void> {
    const { trail, log } = this.#deps;
    const { name: destination } = this.#destination;
    const first = firstLink(lines);
    if (first === undefined) return;
    const lastSeq = first.seq - 1;
    if (this.#cursor === undefined) {
      log.notice("No valid audit cursor: shipping starts at the oldest retained record", {
        reason: `${destination}: record ${first.seq}`,
      });
    } else {
      const firstSeq = this.#cursor.seq + 1;
      if (lastSeq < firstSeq) return;
      const fields = { destination, firstSeq, lastSeq };
      await trail.recordFirst(serviceEvent(this.#deps, "SkipAuditRecords", fields));
      this.#drop(first.seq - firstSeq, `records ${firstSeq} to ${lastSeq} were deleted first`);
    }
    await this.#advance({ file, offset, seq: lastSeq, hash: first.prev });
  }

  #advance(cursor: Cursor): Promise<void> {
    this.#cursor = cursor;
    return saveCursor(this.#owner, cursor);
  }

  #drop(count: number, why: string): void {
    this.#dropped += count;
    this.#droppedAtMs = this.#deps.clock.monotonicMs();
    this.#deps.log.error("Audit records will never reach their destination", {
      reason: `${this.#destination.name}: ${why}`,
    });
  }
}

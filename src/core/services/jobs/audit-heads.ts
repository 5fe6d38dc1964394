// Each node commits the head of its audit log to the region, so the other nodes can reveal a log
// that was truncated or replaced.
import { hex } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/clock.ts";
import { epochMs } from "../../../base/ids.ts";
import type { WaitOptions } from "../../consensus/raft-group.ts";
import { changeRecords } from "../change-records.ts";
import { keyReplacement } from "../exposure/key-replacement.ts";
import type { Handler, HandlersFor } from "../operation-call.ts";
import { BackgroundJob, type JobDeps } from "../background-job.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

const { auditHead: heads } = recordTables;

/** A node starts a new chain whenever its files are lost, and each chain has one head. */
const maxHeads = 400;

/** Internal only. A node reports its own log, and a head never moves back. */
const noteAuditHead: Handler<"NoteAuditHead"> = async (call, { chainId, seq, hash }) => {
  // A chain is named after its node.
  const nodeId = chainId.slice(0, chainId.indexOf("/"));
  const notedAt = call.deps.clock.now();
  await changeRecords(call, (records) => {
    if ((records.get(heads, chainId)?.seq ?? 0) >= seq) return;
    records.put(heads, chainId, { nodeId, chainId, seq, hash, notedAt });
  });
  return {};
};

function dated(head: ReturnType<typeof heads.decode>) {
  return { ...head, notedAt: epochMs(head.notedAt) };
}

const listAuditHeads: Handler<"ListAuditHeads"> = async (call) => {
  const range = { table: heads.name, prefix: "", after: undefined, limit: maxHeads };
  const found = await call.deps.group.view.records(range);
  return {
    publicKey: hex(call.keyring.auditSigner.publicKey),
    heads: found.map(({ content }) => dated(heads.decode(content))),
    formerKeys: keyReplacement(call.deps.group.view)?.formerAuditKeys.map((key) => ({
      ...key,
      heads: key.heads.map(dated),
    })),
  };
};

export const auditHeadHandlers: HandlersFor<"NoteAuditHead" | "ListAuditHeads"> = {
  NoteAuditHead: noteAuditHead,
  ListAuditHeads: listAuditHeads,
};

// Reports this node's audit head to the leader: after a thousand new records, or after ten seconds
// if there is any. Newer records could be truncated undetected.

/** The last durable record of an audit log. */
export interface AuditHead {
  readonly chainId: string;
  readonly seq: number;
  readonly hash: string;
}

export interface AuditHeadReportDeps extends JobDeps {
  /** Undefined if the node keeps no audit log. */
  readonly head: () => AuditHead | undefined;
  /** The committed head of a chain, behind a read barrier. Throws `RefusedError`. */
  readonly committed: (chainId: string, options: WaitOptions) => Promise<AuditHead | undefined>;
  /** Writes that head to the audit log, durably. Throws `RefusedError`. */
  readonly recall: (committed: AuditHead) => Promise<void>;
  /** Signs the audit log up to its head, if the node has the signing key. */
  readonly sign: () => Promise<void>;
  /** Sends the head to the leader. Throws `RefusedError`. */
  readonly send: (head: AuditHead, options: WaitOptions) => Promise<unknown>;
  readonly clock: Clock;
}

const pollMs = 1_000;
const restMs = 10_000;
const manyRecords = 1_000;
const timeoutMs = 2_000;
/** The timeout of the last report, which shutdown waits for. */
const lastTimeoutMs = 500;

export class AuditHeadReport {
  readonly #deps: AuditHeadReportDeps;
  readonly #job: BackgroundJob;
  #reportedSeq = 0;
  #reportedAtMs = -Infinity;
  #isRecalled = false;

  constructor(deps: AuditHeadReportDeps) {
    this.#deps = deps;
    const round = (): Promise<number> => this.#check().then(() => pollMs);
    this.#job = new BackgroundJob(deps, {
      name: "audit-head",
      round,
      retryMs: pollMs,
      maxRetryMs: pollMs,
    });
  }

  /** Sends a last report, if there is a leader. */
  async close(): Promise<void> {
    await this.#job.close();
    await this.#job.runOnce(() => this.#report(lastTimeoutMs));
  }

  async #check(): Promise<void> {
    const fresh = (this.#deps.head()?.seq ?? 0) - this.#reportedSeq;
    const isRested = this.#deps.clock.monotonicMs() - this.#reportedAtMs >= restMs;
    if (fresh >= manyRecords || isRested) await this.#report(timeoutMs);
  }

  async #report(waitMs: number): Promise<void> {
    const { head, sign, send, clock } = this.#deps;
    const before = head();
    if (before === undefined || before.seq <= this.#reportedSeq) return;
    await this.#recallOnce(before.chainId, { deadlineMs: clock.monotonicMs() + waitMs });
    await sign();
    const last = head() ?? before;
    await send(last, { deadlineMs: clock.monotonicMs() + waitMs });
    this.#reportedSeq = last.seq;
    this.#reportedAtMs = clock.monotonicMs();
  }

  /** Logs the committed head before the node signs existing files, which may have been modified. */
  async #recallOnce(chainId: string, options: WaitOptions): Promise<void> {
    if (this.#isRecalled) return;
    const committed = await this.#deps.committed(chainId, options);
    if (committed !== undefined) await this.#deps.recall(committed);
    this.#isRecalled = true;
  }
}

// How far the audit trails of the nodes have come, committed by the region: a trail that was cut or
// replaced on one node is given away by what all the others know.
import { hex } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import { epochMs } from "../../base/ids.ts";
import type { WaitOptions } from "../../consensus/raft-group.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { changeRecords } from "../change-records.ts";
import { requireOwner } from "../node-caller.ts";
import { requireAllowedNow, type Handler, type Handlers } from "../operation-call.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";

const { auditHead: heads } = recordTables;

/** A node begins a trail when its files are gone: there are as many as that ever happened. */
const mostHeads = 400;

/** No wire has this operation. A node tells of its own trail, and a head never goes back. */
const noteAuditHead: Handler<"NoteAuditHead"> = async (call, { chainId, seq, hash }) => {
  // A chain is named after the node whose it is.
  const nodeId = chainId.slice(0, chainId.indexOf("/"));
  requireOwner(call, "NoteAuditHead", { owner: nodeId, resource: chainId });
  const notedAt = call.parts.clock.now();
  await changeRecords(call, (records) => {
    if ((records.get(heads, chainId)?.seq ?? 0) >= seq) return;
    records.put(heads, chainId, { nodeId, chainId, seq, hash, notedAt });
  });
  return {};
};

const listAuditHeads: Handler<"ListAuditHeads"> = async (call) => {
  await requireAllowedNow(call, "ListAuditHeads", undefined);
  const range = { table: heads.name, prefix: "", after: undefined, limit: mostHeads };
  const found = await call.parts.group.view.records(range);
  return {
    publicKey: hex(call.keyring.auditSigner.publicKey),
    heads: found.map(({ content }) => {
      const { notedAt, ...head } = heads.decode(content);
      return { ...head, notedAt: epochMs(notedAt) };
    }),
  };
};

export const auditHeadHandlers: Handlers = {
  NoteAuditHead: noteAuditHead,
  ListAuditHeads: listAuditHeads,
};

// Tells the leader how far this node's audit trail has come: when a thousand records are new, and
// ten seconds after the last time if there is any. What is newer could be cut off the trail unseen.

/** The last record of a trail that is on the disk. */
export interface AuditHead {
  readonly chainId: string;
  readonly seq: number;
  readonly hash: string;
}

export interface AuditHeadReportParts {
  /** Nothing: the node keeps no trail. */
  readonly head: () => AuditHead | undefined;
  /** What the region has of a chain, behind a read barrier. Throws `RefusedError`. */
  readonly committed: (chainId: string, options: WaitOptions) => Promise<AuditHead | undefined>;
  /** Has that written into the trail, and on the disk. Throws `RefusedError`. */
  readonly recall: (committed: AuditHead) => Promise<void>;
  /** Has the trail signed up to there, if the node can. */
  readonly sign: () => Promise<void>;
  /** Has the leader take it down, whichever node it is. Throws `RefusedError`. */
  readonly tell: (head: AuditHead, options: WaitOptions) => Promise<unknown>;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Calls back after so many milliseconds; returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Told what is neither a success nor a refusal. */
  readonly onFatal: (error: unknown) => void;
}

const lookMs = 1_000;
const restMs = 10_000;
const manyRecords = 1_000;
const patienceMs = 2_000;
/** For the last one when the node stops, which waits for it. */
const lastPatienceMs = 500;

export class AuditHeadReport {
  readonly #parts: AuditHeadReportParts;
  #toldSeq = 0;
  #toldAtMs = -Infinity;
  #isRecalled = false;
  #isClosed = false;
  #stopWaiting: () => void = () => undefined;
  #underWay: Promise<void> = Promise.resolve();

  constructor(parts: AuditHeadReportParts) {
    this.#parts = parts;
    this.#wait();
  }

  /** Tells the last there is, if there is a leader to be told. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopWaiting();
    await this.#underWay;
    await this.#tell(lastPatienceMs);
  }

  #wait(): void {
    this.#stopWaiting = this.#parts.later(lookMs, () => {
      this.#underWay = this.#look().then(() => {
        if (!this.#isClosed) this.#wait();
      });
    });
  }

  async #look(): Promise<void> {
    const fresh = (this.#parts.head()?.seq ?? 0) - this.#toldSeq;
    const isRested = this.#parts.clock.monotonicMs() - this.#toldAtMs >= restMs;
    if (fresh >= manyRecords || isRested) await this.#tell(patienceMs);
  }

  async #tell(waitMs: number): Promise<void> {
    const { head, sign, tell, clock, onFatal } = this.#parts;
    const before = head();
    if (before === undefined || before.seq <= this.#toldSeq) return;
    try {
      await this.#recallOnce(before.chainId, { deadlineMs: clock.monotonicMs() + waitMs });
      await sign();
      const last = head() ?? before;
      await tell(last, { deadlineMs: clock.monotonicMs() + waitMs });
      this.#toldSeq = last.seq;
      this.#toldAtMs = clock.monotonicMs();
    } catch (error) {
      // Such as no leader at the moment, or an upgrade under way: it is told at the next look.
      if (!(error instanceof RefusedError)) onFatal(error);
    }
  }

  /** Before the node vouches for the files that it found: they may have been changed. */
  async #recallOnce(chainId: string, options: WaitOptions): Promise<void> {
    if (this.#isRecalled) return;
    const committed = await this.#parts.committed(chainId, options);
    if (committed !== undefined) await this.#parts.recall(committed);
    this.#isRecalled = true;
  }
}

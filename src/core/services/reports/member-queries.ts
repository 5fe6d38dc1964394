// Queries for data that only one node has. They are sent as JSON over the peer connection, which
// admits only members. The node that serves the caller has authorized and audited the request.
import {
  scanTrail,
  summarizeTrail,
  type ActivityScan,
  type TrailSummary,
  type ScannedTrail,
  type TrailScan,
} from "../../audit/scan-trail.ts";
import { textOf, utf8 } from "../../../base/bytes.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { ForwardedResponse, ReceivedRequest } from "../../consensus/raft-group.ts";
import { RefusedError } from "../../../contract/errors/errors.ts";
import type { NodeReport } from "../../../contract/health/finding.ts";
import type { OperationCall } from "../operation-call.ts";
import type { Decisions, StoredDecision } from "../authorization/decisions.ts";
import type { RequestOf } from "../../../contract/operations.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

type CallBatch = RequestOf<"NoteUsage">;
type CallCounts = Readonly<Record<"pending", () => readonly CallBatch[]>>;

interface Queries {
  readonly NodeReport: { readonly query: object; readonly result: NodeReport };
  readonly ConfirmActive: { readonly query: object; readonly result: boolean };
  readonly ConfirmCa: { readonly query: string; readonly result: { readonly problem?: string } };
  readonly FindDecision: { readonly query: string; readonly result: StoredDecision | null };
  readonly ScanAudit: { readonly query: TrailScan; readonly result: ScannedTrail };
  readonly CountActivity: { readonly query: ActivityScan; readonly result: TrailSummary };
  readonly PendingCalls: { readonly query: object; readonly result: readonly CallBatch[] };
}

const explanations = {
  unreachable: `did not respond: check it with ${quotedCommand("status")}`,
  unsupported: "runs a release that cannot serve this report: upgrade it",
  busy: "is running too many searches: retry",
  disabled: "keeps no audit log: set audit.enabled",
  unreadable: "cannot read its audit files: check its disk and audit.directory",
} as const;

export type MissingReason = keyof typeof explanations;

export interface MissingNode {
  readonly nodeId: string;
  readonly reason: MissingReason;
  readonly message: string;
}

export function missingNode(nodeId: string, reason: MissingReason): MissingNode {
  return { nodeId, reason, message: `Node ${nodeId} ${explanations[reason]}` };
}

export function memberIds({ deps }: OperationCall): readonly NodeId[] {
  return deps.membership
    .members()
    .members.map(({ nodeId }) => nodeId)
    .sort();
}

const maxWaitMs = 4_000;

/**
 * The timeout for a member. It leaves time to respond to the caller without that member's result.
 */
export function memberWaitMs({ deps, caller }: Omit<OperationCall, "keyring">): number {
  return Math.min(maxWaitMs, 0.75 * (caller.deadlineMs - deps.clock.monotonicMs()));
}

/** The result, or why there is none. `node` may be this node. */
export async function queryMember<Name extends keyof Queries>(
  call: Omit<OperationCall, "keyring">,
  node: NodeId,
  operation: Name,
  query: Queries[Name]["query"],
): Promise<Queries[Name]["result"] | MissingReason> {
  const { deps, caller } = call;
  try {
    const response = await deps.sendToMember(node, {
      operation,
      body: utf8(JSON.stringify(query)),
      principal: new Uint8Array(),
      requestId: caller.requestId,
      deadlineMs: deps.clock.monotonicMs() + memberWaitMs(call),
      signal: caller.signal,
    });
    if (response.ok) return JSON.parse(textOf(response.body) ?? "") as Queries[Name]["result"];
    return response.refusal.code === "unknown_operation" ? "unsupported" : "unreachable";
  } catch (error) {
    if (error instanceof RefusedError) return "unreachable";
    throw error;
  }
}

/** The most concurrent audit scans: each holds a chunk and a page in memory. */
const maxScans = 8;

/** This node's side of the queries. */
export class MemberQueries {
  readonly #nodeId: string;
  readonly #auditDirectory: string | undefined;
  readonly #calls: CallCounts;
  #scans = 0;

  constructor(nodeId: string, auditDirectory: string | undefined, calls: CallCounts) {
    this.#calls = calls;
    this.#nodeId = nodeId;
    this.#auditDirectory = auditDirectory;
  }

  /** Undefined if the request is not one of the queries that this class serves. */
  serve({ operation, body }: ReceivedRequest): Promise<ForwardedResponse> | undefined {
    if (operation === "PendingCalls") return Promise.resolve(responseOf(this.#calls.pending()));
    if (operation === "CountActivity") return this.#scan(summarizeTrail, body).then(responseOf);
    return operation === "ScanAudit" ? this.#scan(scanTrail, body).then(responseOf) : undefined;
  }

  async #scan(
    scan: (directory: string, nodeId: string, query: never) => Promise<object>,
    query: Uint8Array,
  ): Promise<object | MissingReason> {
    if (this.#auditDirectory === undefined) return "disabled";
    if (this.#scans === maxScans) return "busy";
    this.#scans += 1;
    try {
      return await scan(
        this.#auditDirectory,
        this.#nodeId,
        JSON.parse(textOf(query) ?? "") as never,
      );
    } catch (error) {
      if (error instanceof Error && "syscall" in error) return "unreadable";
      throw error;
    } finally {
      this.#scans -= 1;
    }
  }
}

/** Undefined if the request is not FindDecision. */
export function serveDecision(
  decisions: Decisions,
  { operation, body }: ReceivedRequest,
): Promise<ForwardedResponse> | undefined {
  if (operation !== "FindDecision") return undefined;
  const id = JSON.parse(textOf(body) ?? "") as string;
  return Promise.resolve(responseOf(decisions.find(id) ?? null));
}

export function responseOf(result: unknown): ForwardedResponse {
  return { ok: true, body: utf8(JSON.stringify(result)) };
}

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
import type { ServiceDeps } from "../deps.ts";
import { decodeOrigin, decodePrincipal, encodePrincipal } from "../principal-codec.ts";
import { buildOwnerTest, isAskingAsOwner } from "./owner-view.ts";

type CallBatch = RequestOf<"NoteUsage">;
type QueryDeps = ServiceDeps & {
  readonly callCounts: Readonly<Record<"pending", () => readonly CallBatch[]>>;
};

interface Queries {
  readonly NodeReport: { readonly query: object; readonly result: NodeReport };
  readonly ConfirmActive: { readonly query: object; readonly result: boolean };
  readonly ConfirmCa: { readonly query: string; readonly result: { readonly problem?: string } };
  readonly FindDecision: { readonly query: string; readonly result: StoredDecision | null };
  readonly ScanAudit: { readonly query: TrailScan; readonly result: ScannedTrail };
  readonly CountActivity: { readonly query: ActivityScan; readonly result: TrailSummary };
  /** An owner's scan, which returns only the records that the owner may see. */
  readonly ScanOwnedAudit: Queries["ScanAudit"];
  /** It only counts as an owner's scan. The sender must have authorized its filter. */
  readonly CountOwnedActivity: Queries["CountActivity"];
  readonly PendingCalls: { readonly query: object; readonly result: readonly CallBatch[] };
}

const explanations = {
  unreachable: `did not respond: check it with ${quotedCommand("status")}`,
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
      principal:
        operation === "ScanOwnedAudit"
          ? encodePrincipal(caller.principal, caller)
          : new Uint8Array(),
      requestId: caller.requestId,
      deadlineMs: deps.clock.monotonicMs() + memberWaitMs(call),
      signal: caller.signal,
    });
    if (response.ok) return JSON.parse(textOf(response.body) ?? "") as Queries[Name]["result"];
    return "unreachable";
  } catch (error) {
    if (error instanceof RefusedError) return "unreachable";
    throw error;
  }
}

/** Returns the query that counts activity within the caller's share of a node's scans. */
export function chooseActivityQuery(call: OperationCall): "CountActivity" | "CountOwnedActivity" {
  return isAskingAsOwner(call) ? "CountOwnedActivity" : "CountActivity";
}

/** The most concurrent audit scans: each holds a chunk and a page in memory. */
const maxScans = 8;
/** Owners together get this many of them, so that they cannot hold up an investigation. */
const maxOwnerScans = 2;

type Scan = (directory: string, nodeId: string, query: never) => Promise<object>;

/** This node's side of the queries. */
export class MemberQueries {
  readonly #nodeId: string;
  readonly #auditDirectory: string | undefined;
  readonly #deps: QueryDeps;
  #scans = 0;
  #ownerScans = 0;

  constructor(nodeId: string, auditDirectory: string | undefined, deps: QueryDeps) {
    this.#deps = deps;
    this.#nodeId = nodeId;
    this.#auditDirectory = auditDirectory;
  }

  /** Undefined if the request is not one of the queries that this class serves. */
  serve(request: ReceivedRequest): Promise<ForwardedResponse> | undefined {
    const { operation, body } = request;
    switch (operation) {
      case "PendingCalls":
        return Promise.resolve(responseOf(this.#deps.callCounts.pending()));
      case "CountActivity":
        return this.#scan(summarizeTrail, body).then(responseOf);
      case "ScanAudit":
        return this.#scan(scanTrail, body).then(responseOf);
      case "CountOwnedActivity":
        return this.#scanForOwner(summarizeTrail, body).then(responseOf);
      case "ScanOwnedAudit":
        return this.#scanForOwner(this.#buildOwnedScan(request), body).then(responseOf);
      default:
        return undefined;
    }
  }

  /** This node decides what the owner sees, because it must do so before it matches the filter. */
  #buildOwnedScan({ principal, deadlineMs }: ReceivedRequest): Scan {
    const deps = this.#deps;
    return async (directory, nodeId, query) => {
      // A follower must know of a Deny or a revocation that was committed before the request.
      await deps.group.readBarrier({ deadlineMs });
      const caller = { principal: decodePrincipal(principal), ...decodeOrigin(principal) };
      return scanTrail(directory, nodeId, query, buildOwnerTest({ deps, caller }));
    };
  }

  async #scanForOwner(scan: Scan, query: Uint8Array): Promise<object | MissingReason> {
    if (this.#ownerScans === maxOwnerScans) return "busy";
    this.#ownerScans += 1;
    try {
      return await this.#scan(scan, query);
    } finally {
      this.#ownerScans -= 1;
    }
  }

  async #scan(scan: Scan, query: Uint8Array): Promise<object | MissingReason> {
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
      if (error instanceof RefusedError) return "unreachable";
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

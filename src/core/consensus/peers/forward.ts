// Forwards a client's request to the leader, which authorizes, timestamps and plans it. The
// outcomes stay distinct: served, rejected, never sent, or unknown. A request that waits for a
// leader continues as soon as one is known.
import { status, type ServiceError } from "@grpc/grpc-js";
import { RefusedError, refuseCall, type Refusal } from "../../../contract/errors/errors.ts";
import { logIndex, type NodeId } from "../../../base/ids.ts";
import type { Fields } from "../../storage/codecs/internal-codec.ts";
import type { ForwardedResponse, ForwardedRequest, ReceivedRequest } from "../raft-group.ts";
import type { PeerLink } from "./peer-link.ts";
import type { HandOverReply } from "./peer-service.ts";
import { unlessEmpty } from "../../../base/unless-empty.ts";

/** The connection to another node. */
export type ForwardLink = Pick<PeerLink, "isUp" | "forward">;

export interface ForwardDeps {
  readonly clusterId: string;
  readonly self: NodeId;
  /** Serves the request locally, if this node has become the leader in the meantime. */
  readonly answerHere: (request: ReceivedRequest) => Promise<ForwardedResponse>;
  readonly leader: () => NodeId | undefined;
  /** A node that is stopping does not wait for a leader. */
  readonly isStopping?: () => boolean;
  readonly linkTo: (peer: NodeId) => ForwardLink | undefined;
  readonly monotonicMs: () => number;
  /** Ends early when a node other than `tried` is known to be the leader. */
  readonly pause: (ms: number, tried: NodeId | undefined) => Promise<void>;
}

/** The interval between checks for a reachable leader. */
const pauseMs = 25;

/**
 * Waits for a leader until the deadline; the request is executed at most once. Throws `no_leader`
 * if no leader accepted it, `timed_out` if the caller has stopped waiting, and `outcome_unknown` if
 * the response was lost.
 */
export async function forwardToLeader(
  deps: ForwardDeps,
  request: ForwardedRequest,
): Promise<ForwardedResponse> {
  for (;;) {
    const remainingMs = request.deadlineMs - deps.monotonicMs();
    if (remainingMs <= 0 || deps.isStopping?.() === true) throw refuseCall("no_leader", {});
    if (request.signal?.aborted === true) throw refuseCall("timed_out", {});
    const tried = deps.leader();
    const response = await tryOnce(deps, request, remainingMs);
    if (response !== undefined) return response;
    await deps.pause(pauseMs, tried);
  }
}

/** Returns undefined if the request was definitely not executed and can be retried. */
async function tryOnce(
  deps: ForwardDeps,
  request: ForwardedRequest,
  remainingMs: number,
): Promise<ForwardedResponse | undefined> {
  const leader = deps.leader();
  if (leader === undefined) return undefined;
  const link = deps.linkTo(leader);
  if (leader !== deps.self && link?.isUp !== true) return undefined;
  const response =
    link === undefined
      ? // The handler zeroes the body, so pass a copy in case of a retry.
        await deps.answerHere({
          ...request,
          from: deps.self,
          body: Uint8Array.from(request.body),
        })
      : responseFrom(await send(deps, link, { request, remainingMs }));
  // That node is no longer the leader, and did not execute the request.
  if (!response.ok && response.refusal.code === "no_leader") return undefined;
  return response;
}

/** One attempt at a given member. Throws `RefusedError` if it does not respond. */
export async function sendToMember(
  deps: ForwardDeps,
  member: NodeId,
  request: ForwardedRequest,
): Promise<ForwardedResponse> {
  if (member === deps.self) return deps.answerHere({ ...request, from: member });
  const link = deps.linkTo(member);
  const remainingMs = request.deadlineMs - deps.monotonicMs();
  if (link?.isUp !== true || remainingMs <= 0) throw refuseCall("timed_out", {});
  return responseFrom(await send(deps, link, { request, remainingMs }));
}

async function send(
  deps: ForwardDeps,
  link: ForwardLink,
  { request, remainingMs }: { readonly request: ForwardedRequest; readonly remainingMs: number },
): Promise<HandOverReply> {
  const { operation, body, principal, requestId, signal } = request;
  try {
    return await link.forward(
      {
        clusterId: deps.clusterId,
        operation,
        body,
        principal,
        requestId,
        remainingMs: Math.ceil(remainingMs),
      },
      { deadlineMs: remainingMs, signal },
    );
  } catch (cause) {
    const isLate = (cause as Partial<ServiceError>).code === status.DEADLINE_EXCEEDED;
    const reason = isLate ? "timed_out" : "leader_unreachable";
    throw new RefusedError({ code: "outcome_unknown", facts: { reason } }, { cause });
  }
}

/** Undefined if the leader has found out nothing that the audit record needs. */
function decodeSubject(reply: HandOverReply): ForwardedResponse["subject"] {
  const secret = reply.secretArn ?? undefined;
  const key = typeof reply.keyArn === "string" ? { arn: reply.keyArn } : undefined;
  const secondKey =
    typeof reply.secondKeyArn === "string" ? { arn: reply.secondKeyArn } : undefined;
  const grantsAccessTo = reply.grantsAccessTo ?? undefined;
  const reads = unlessEmpty(reply.reads)?.map(({ arn, versionId }) => ({
    arn: arn ?? "",
    versionId: versionId ?? "",
  }));
  const overriddenEnvironments = unlessEmpty(reply.overriddenEnvironments);
  const isProtectionUnchecked = reply.isProtectionUnchecked === true || undefined;
  const protection = (overriddenEnvironments ?? isProtectionUnchecked) && {
    overriddenEnvironments,
    isProtectionUnchecked,
    ...(reply.overrideReason && { overrideReason: reply.overrideReason }),
  };
  if ((secret ?? key ?? grantsAccessTo ?? reads ?? protection) === undefined) return undefined;
  return {
    secret,
    grantsAccessTo,
    ...(key && { key }),
    ...(secondKey && { secondKey }),
    ...(reads && { reads }),
    ...(protection && { protection }),
  };
}

function responseFrom(reply: HandOverReply): ForwardedResponse {
  const decoded = decodeSubject(reply);
  const subject = decoded && { subject: decoded };
  if (reply.refusal) return { ok: false, refusal: refusalFrom(reply.refusal), ...subject };
  // The leader responded, so it may have executed the request.
  if (!reply.body) throw refuseCall("outcome_unknown", { reason: "leader_unreachable" });
  const committed = reply.logIndex;
  const index = typeof committed === "number" ? { index: logIndex(committed) } : {};
  const allowedBy = typeof reply.allowedBy === "string" ? { allowedBy: reply.allowedBy } : {};
  return { ok: true, body: reply.body, ...index, ...allowedBy, ...subject };
}

/** Decodes an error that another node sent. */
export function refusalFrom({ code, factsJson }: Fields<"Refusal">): Refusal {
  // Not validated: the sender is a node of this cluster, so the error is one of ours.
  const facts: unknown = JSON.parse(factsJson ?? "{}");
  return { code, facts } as Refusal;
}

export class LeaderNews {
  readonly #waiting = new Set<() => void>();
  readonly #leader: () => NodeId | undefined;

  constructor(leader: () => NodeId | undefined) {
    this.#leader = leader;
  }

  /** Called when the leader may have changed. Wakes all waiters if one is known. */
  notify(): void {
    if (this.#leader() !== undefined) for (const wake of this.#waiting) wake();
  }

  /** See `ForwardDeps.pause`. */
  pause(ms: number, tried: NodeId | undefined): Promise<void> {
    const leader = this.#leader();
    // This node may have learned of the new leader before the old leader's rejection arrived.
    if (leader !== undefined && leader !== tried) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, ms);
      this.#waiting.add(wake);
    });
  }
}

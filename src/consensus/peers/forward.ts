// Forwards a client's request to the leader, which authorizes, timestamps and plans it. The
// outcomes stay distinct: served, rejected, never sent, or unknown. A request that waits for a
// leader continues as soon as one is known.
import { status, type ServiceError } from "@grpc/grpc-js";
import { RefusedError, refuseCall, type Refusal } from "../../contract/errors/errors.ts";
import { logIndex, type NodeId } from "../../base/ids.ts";
import type { Fields } from "../../storage/codecs/internal-codec.ts";
import type { ForwardedAnswer, ForwardedRequest, ReceivedRequest } from "../raft-group.ts";
import type { PeerLink } from "./peer-link.ts";
import type { HandOverReply } from "./peer-service.ts";

/** The way to another node. */
export type ForwardLink = Pick<PeerLink, "isUp" | "forward">;

export interface ForwardDeps {
  readonly clusterId: string;
  readonly self: NodeId;
  /** Answers here, when this node has become the leader meanwhile. */
  readonly answerHere: (request: ReceivedRequest) => Promise<ForwardedAnswer>;
  readonly leader: () => NodeId | undefined;
  /** A node that is stopping waits for no leader. */
  readonly isStopping?: () => boolean;
  readonly linkTo: (peer: NodeId) => ForwardLink | undefined;
  readonly monotonicMs: () => number;
  /** Ends early when another node than `tried` is known to lead. */
  readonly pause: (ms: number, tried: NodeId | undefined) => Promise<void>;
}

/** Between two looks for a leader that can be reached. */
const pauseMs = 25;

/**
 * Waits for a leader as long as the request has time, and asks it once. Throws `no_leader` when the
 * request never left, `timed_out` when nobody waits for it any more, and `outcome_unknown` when
 * its answer was lost.
 */
export async function forwardToLeader(
  deps: ForwardDeps,
  request: ForwardedRequest,
): Promise<ForwardedAnswer> {
  for (;;) {
    const remainingMs = request.deadlineMs - deps.monotonicMs();
    if (remainingMs <= 0 || deps.isStopping?.() === true) throw refuseCall("no_leader", {});
    if (request.signal?.aborted === true) throw refuseCall("timed_out", {});
    const tried = deps.leader();
    const answer = await tryOnce(deps, request, remainingMs);
    if (answer !== undefined) return answer;
    await deps.pause(pauseMs, tried);
  }
}

/** Nothing: the request has certainly not been carried out, and may be tried again. */
async function tryOnce(
  deps: ForwardDeps,
  request: ForwardedRequest,
  remainingMs: number,
): Promise<ForwardedAnswer | undefined> {
  const leader = deps.leader();
  if (leader === undefined) return undefined;
  const link = deps.linkTo(leader);
  if (leader !== deps.self && link?.isUp !== true) return undefined;
  const answer =
    link === undefined
      ? // Whoever answers wipes the body, and there may be another try.
        await deps.answerHere({
          ...request,
          from: deps.self,
          body: Uint8Array.from(request.body),
        })
      : answerFrom(await ask(deps, link, { request, remainingMs }));
  // The node we took for the leader is not, any more: it did nothing.
  if (!answer.ok && answer.refusal.code === "no_leader") return undefined;
  return answer;
}

/** One attempt at a given member. Throws `RefusedError` if it does not respond. */
export async function sendToMember(
  deps: ForwardDeps,
  member: NodeId,
  request: ForwardedRequest,
): Promise<ForwardedAnswer> {
  if (member === deps.self) return deps.answerHere({ ...request, from: member });
  const link = deps.linkTo(member);
  const remainingMs = request.deadlineMs - deps.monotonicMs();
  if (link?.isUp !== true || remainingMs <= 0) throw refuseCall("timed_out", {});
  return answerFrom(await ask(deps, link, { request, remainingMs }));
}

async function ask(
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

function answerFrom(reply: HandOverReply): ForwardedAnswer {
  const [secret, grantsAccessTo] = [
    reply.secretArn ?? undefined,
    reply.grantsAccessTo ?? undefined,
  ];
  const subject =
    (secret ?? grantsAccessTo) === undefined ? {} : { subject: { secret, grantsAccessTo } };
  if (reply.refusal) return { ok: false, refusal: refusalFrom(reply.refusal), ...subject };
  // The leader has answered, and may have done what it was asked.
  if (!reply.body) throw refuseCall("outcome_unknown", { reason: "leader_unreachable" });
  const told = reply.logIndex;
  const index = typeof told === "number" ? { index: logIndex(told) } : {};
  const allowedBy = typeof reply.allowedBy === "string" ? { allowedBy: reply.allowedBy } : {};
  return { ok: true, body: reply.body, ...index, ...allowedBy, ...subject };
}

/** A refusal as another node wrote it down. */
export function refusalFrom({ code, factsJson }: Fields<"Refusal">): Refusal {
  // It is a node of this cluster: what it refuses is one of the refusals we know.
  const facts: unknown = JSON.parse(factsJson ?? "{}");
  return { code, facts } as Refusal;
}

export class LeaderNews {
  readonly #waiting = new Set<() => void>();
  readonly #leader: () => NodeId | undefined;

  constructor(leader: () => NodeId | undefined) {
    this.#leader = leader;
  }

  /** Who leads may have changed. */
  tell(): void {
    if (this.#leader() !== undefined) for (const wake of this.#waiting) wake();
  }

  /** As `ForwardDeps.pause`. */
  pause(ms: number, tried: NodeId | undefined): Promise<void> {
    const leader = this.#leader();
    // The news may have overtaken the old leader's refusal.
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

// The events of access requests. They are found like conditions, by a scan, and each is announced
// by the region in which it happened.
import { prefixText } from "../../core/access/grant-scope.ts";
import { durationOf } from "../../base/time-text.ts";
import type { AccessRequest, AccessRequestStep } from "../../generated/record-types.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { allTables, idAt } from "../../core/services/access/request-records.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { recordsIn } from "../../core/storage/codecs/record-table.ts";
import type { EventType } from "../../contract/webhook-events.ts";
import type { WebhookEvent, Scan } from "../../core/services/conditions.ts";

type AccessScan = Pick<Scan, "view" | "now" | "region" | "consoleUrl">;

/** A request is pending for a day and in force for a week at most. An event is sent for a day. */
const lookBackMs = 9 * dayMs;

export async function accessEvents(scan: AccessScan): Promise<readonly WebhookEvent[]> {
  const { view, now, region } = scan;
  const events: WebhookEvent[] = [];
  // Each region announces the steps that were taken in it. If a request was ended by a revocation
  // from another region, that step names no region. The region that manages identities announces
  // it.
  const own = decidesHere(recordsIn(view), region) ? [region, ""] : [region];
  for (const { requests } of allTables) {
    for await (const [request] of contentsOf(view, requests, "", idAt(now - lookBackMs))) {
      const steps = stepsOf(request).filter(
        ({ step }) => step && own.includes(step.region) && step.at > now - dayMs,
      );
      events.push(...steps.map((each) => eventOf(scan, request, each)));
    }
  }
  return events.sort((one, other) => one.at - other.at);
}

interface Announced {
  readonly type: EventType;
  readonly state: string;
  readonly step: AccessRequestStep | undefined;
}

function stepsOf({
  isBreakGlass,
  requested,
  approvals,
  expiresAt,
  closed,
  state,
}: AccessRequest): readonly Announced[] {
  return [
    isBreakGlass
      ? { type: "access.break_glass", state: "approved", step: requested }
      : { type: "access.requested", state: "pending", step: requested },
    {
      type: "access.decided",
      state: "approved",
      step: expiresAt === undefined ? undefined : approvals.at(-1),
    },
    { type: "access.decided", state, step: closed },
  ];
}

function eventOf(
  { consoleUrl }: AccessScan,
  request: AccessRequest,
  { type, state, step }: Announced,
): WebhookEvent {
  const { id, level, reason, requested } = request;
  const durationSeconds = type === "access.requested" ? request.requestedSeconds : request.seconds;
  const at = step?.at ?? 0;
  const prefix = prefixText(request.prefix);
  const [requester = "", by = ""] = [requested, step].map((each) => each?.name);
  const access = `${level} on ${prefix} for ${durationOf(durationSeconds)}`;
  const verb = type === "access.requested" ? "requests" : "broke the glass, and has";
  const summary =
    type === "access.decided"
      ? `${by} ${state} the request of ${requester}: ${access} (${id}).`
      : `${requester} ${verb} ${access} (${id}). Reason: ${reason}`;
  const url = consoleUrl && `${consoleUrl}/console/requests?id=${id}`;
  return {
    type,
    // After a restore, a request can be approved a second time.
    key: `${id} ${state} ${at}`,
    at,
    summary,
    detail: {
      accessRequestId: id,
      state,
      requester,
      by,
      level,
      prefix,
      durationSeconds,
      reason,
      url: url ?? null,
    },
    folder: request.prefix,
    url,
  };
}

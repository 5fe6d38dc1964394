// SwitchOver makes another region the primary, with the consent of this one.
import type { Handler } from "../../../core/services/operation-call.ts";
import { handOverIdentities } from "./identity-handlers.ts";
import type { RegionWire } from "../region-wire.ts";
import { requireKnown } from "../known-regions.ts";
import { handOverPrimaries, isForStandby, type Handover } from "../move-primaries.ts";
import {
  isSentTo,
  movesAll,
  optionsOf,
  probing,
  proposalsInPlan,
  requireSelection,
} from "./move-request.ts";
import { endTakeover } from "../takeover.ts";
import { nameVisibleTo } from "../../../core/services/listing/visible-secrets.ts";
import { awaitedBacklog } from "../sending/backlog.ts";

export function switchOver(wire: RegionWire): Handler<"SwitchOver"> {
  return async (call, { to, ...scope }) => {
    requireKnown(call, to);
    const options = optionsOf(call, scope);
    const isFollower = probing(call, wire);
    const handover: Handover = {
      kind: "switchover",
      destination: (secret) =>
        isSentTo(secret, to) || isForStandby(call, secret, to) ? to : undefined,
      includes: (region) => region === to,
      requireResponse: isFollower,
    };
    await handover.requireResponse(to);
    await requireSelection(call, options, to);
    const awaited = await awaitedBacklog(call, wire, movesAll(options) ? [to] : []);
    if (awaited) return awaited;
    const { secrets, waiting, isComplete, hasMore } = await handOverPrimaries(
      call,
      handover,
      options,
    );
    const isConfirmed = !movesAll(options) || (await handOverIdentities(call, to, isFollower));
    const complete = isComplete && isConfirmed;
    if (complete && movesAll(options)) await endTakeover(call, to);
    const proposals = await proposalsInPlan(call, options, { ...handover, to });
    const plan = { ...proposals, ...(hasMore && { hasMore }) };
    return { secrets, waiting: waiting.filter(nameVisibleTo(call)), complete, ...plan };
  };
}

// The operations that move secrets' primary region: switchover and failback with the old primary's
// consent, failover without it.
import type { Handler, HandlersFor } from "../../../core/services/operation-call.ts";
import { handOverIdentities } from "./identity-handlers.ts";
import { requireKnown } from "../known-regions.ts";
import { handOverPrimaries, type Handover } from "../move-primaries.ts";
import type { RegionLinks } from "../sending/region-links.ts";
import type { ConsultDeps } from "./consult-regions.ts";
import { failOver } from "./failover.ts";
import { failBack } from "./failback.ts";
import { isSentTo, movesAll, optionsOf, probing, requireSelection } from "./move-request.ts";
import { endTakeover } from "../takeover.ts";
import { nameVisibleTo } from "../../../core/services/listing/visible-secrets.ts";

export interface MovingDeps extends ConsultDeps {
  readonly links: RegionLinks;
}

export function movingHandlers(
  deps: MovingDeps,
): HandlersFor<"SwitchOver" | "FailOver" | "FailBack"> {
  return { SwitchOver: switchOver(deps), FailOver: failOver(deps), FailBack: failBack(deps.wire) };
}

function switchOver({ wire }: MovingDeps): Handler<"SwitchOver"> {
  return async (call, { to, ...scope }) => {
    requireKnown(call, to);
    const isFollower = probing(call, wire);
    const handover: Handover = {
      kind: "switchover",
      destination: (secret) => (isSentTo(secret, to) ? to : undefined),
      includes: (region) => region === to,
      requireResponse: isFollower,
    };
    await handover.requireResponse(to);
    const options = optionsOf(scope);
    await requireSelection(call, options, to);
    const { secrets, waiting, isComplete } = await handOverPrimaries(call, handover, options);
    const isConfirmed = !movesAll(options) || (await handOverIdentities(call, to, isFollower));
    const complete = isComplete && isConfirmed;
    if (complete && movesAll(options)) await endTakeover(call, to);
    return { secrets, waiting: waiting.filter(nameVisibleTo(call)), complete };
  };
}

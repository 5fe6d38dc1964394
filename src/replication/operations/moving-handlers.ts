// The operations that move secrets' primary region: switchover and failback with the old primary's
// consent, failover without it.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { homeRegionOf, isReplica } from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import type { Handler, OperationCall, Handlers } from "../../services/operation-call.ts";
import { sharedSecrets } from "../document-digests.ts";
import { handOverIdentities, takeOverIdentities } from "./identity-handlers.ts";
import { knownRegions, requireEverLinked, requireKnown } from "../known-regions.ts";
import {
  handOverPrimaries,
  isInScope,
  takeOverPrimaries,
  type Handover,
} from "../move-primaries.ts";
import { reportedFindings } from "./protection-handlers.ts";
import type { RegionWire } from "../region-wire.ts";
import type { RegionLinks } from "../sending/region-links.ts";
import { failBack } from "./failback.ts";
import { isSentTo, movesAll, optionsOf, probing } from "./move-request.ts";
import { beginTakeover, endTakeover } from "../takeover.ts";
import { changeRecords } from "../../services/change-records.ts";
import { isRebuilt } from "../peer-gaps.ts";
import { nameVisibleTo } from "../../services/listing/visible-secrets.ts";

export interface MovingDeps {
  readonly links: RegionLinks;
  readonly wire: RegionWire;
}

export function movingHandlers(deps: MovingDeps): Handlers {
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
    const { secrets, waiting, isComplete } = await handOverPrimaries(call, handover, options);
    const isConfirmed = !movesAll(options) || (await handOverIdentities(call, to, isFollower));
    const complete = isComplete && isConfirmed;
    if (complete && movesAll(options)) await endTakeover(call, to);
    return { secrets, waiting: waiting.filter(nameVisibleTo(call)), complete };
  };
}

function failOver({ links }: MovingDeps): Handler<"FailOver"> {
  return async (call, { from: named, ...scope }) => {
    const { group, identity } = call.deps;
    const from = named ?? (await onlyOther(call));
    await requirePrimaryOrKnown(call, from);
    const options = optionsOf(scope);
    if (movesAll(options)) {
      await changeRecords(call, (records) => {
        beginTakeover(records, group.view, from);
      });
      await takeOverIdentities(call, from);
    }
    const { secrets, isComplete } = await takeOverPrimaries(call, from, options);
    // Contact with a rebuilt region does not show how recent its predecessor's writes here are.
    const contact = isRebuilt(group.view, from) ? undefined : links.stateOf(from).heardAt;
    const { names, torn, heardAt } = lastContact(group.view, from, contact);
    const isVisible = nameVisibleTo(call);
    const announced = names.filter((name) => isInScope(options, name) && isVisible(name));
    const tornBatches = torn.map(({ token, at, missing, names: lacking }) =>
      token === ""
        ? { missingSecrets: [] }
        : { token, appliedAt: epochMs(at), missing, missingSecrets: lacking.filter(isVisible) },
    );
    const { region } = identity;
    const report = reportedFindings(call, from);
    return {
      region,
      from,
      secrets,
      complete: isComplete,
      heardAt,
      announced,
      tornBatches,
      ...report,
    };
  };
}

/** Combines this node's last contact, `heardAt`, with the times that earlier leaders stored. */
function lastContact(view: QueryView, region: string, heardAt: number | undefined) {
  const { "region-cursor": cursors, "region-announcement": announcements } = recordTables;
  const announcement = readRecord(view, announcements, region);
  const times = [heardAt, announcement?.heardAt, readRecord(view, cursors, region)?.heardAt];
  const last = Math.max(...times.map((at) => at ?? 0));
  return {
    names: announcement?.names ?? [],
    torn: announcement?.torn ?? [],
    heardAt: last === 0 ? undefined : epochMs(last),
  };
}

/** Throws `region_ambiguous`. */
async function onlyOther({ deps }: OperationCall): Promise<string> {
  const regions = (await knownRegions(deps.group.view)).map(({ region }) => region);
  const [only, ...others] = regions;
  if (only === undefined || others.length > 0) throw refuseCall("region_ambiguous", { regions });
  return only;
}

/** Throws `region_unknown` unless the region was ever linked or is a local replica's primary. */
async function requirePrimaryOrKnown(call: OperationCall, region: string): Promise<void> {
  const isItsReplica = (secret: SecretRecord): boolean =>
    isReplica(secret) && homeRegionOf(secret) === region;
  for await (const _replica of sharedSecrets(call.deps.group.view, isItsReplica)) return;
  requireEverLinked(call, region);
}

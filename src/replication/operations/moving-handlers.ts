// The operations that move secrets' primary region: switchover and failback with the old primary's
// consent, failover without it.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { homeRegionOf, isReplica } from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import type { Handler, OperationCall, Handlers } from "../../services/operation-call.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { sharedSecrets } from "../document-digests.ts";
import { handOverIdentities, takeOverIdentities } from "./identity-handlers.ts";
import { knownRegions, requireEverLinked, requireKnown } from "../known-regions.ts";
import {
  handOverPrimaries,
  isInScope,
  takeOverPrimaries,
  type Handover,
  type MoveOptions,
} from "../move-primaries.ts";
import { reportedFindings } from "./protection-handlers.ts";
import { probe, reached, type RegionWire } from "../region-wire.ts";
import type { RegionLinks } from "../sending/region-links.ts";

export interface MovingDeps {
  readonly links: RegionLinks;
  readonly wire: RegionWire;
}

export function movingHandlers(deps: MovingDeps): Handlers {
  return { SwitchOver: switchOver(deps), FailOver: failOver(deps), FailBack: failBack(deps) };
}

function switchOver({ wire }: MovingDeps): Handler<"SwitchOver"> {
  return async (call, { to, ...scope }) => {
    requireKnown(call, to);
    const isFollower = probing(call, wire);
    const handover: Handover = {
      kind: "switchover",
      destination: (secret) => (hasReplicaIn(secret, to) ? to : undefined),
      includes: (region) => region === to,
      requireResponse: isFollower,
    };
    await handover.requireResponse(to);
    const options = optionsOf(scope);
    const { secrets, waiting, isComplete } = await handOverPrimaries(call, handover, options);
    const isConfirmed = !movesAll(options) || (await handOverIdentities(call, to, isFollower));
    return { secrets, waiting, complete: isComplete && isConfirmed };
  };
}

function optionsOf({ prefix = "", name, dryRun }: RequestOf<"FailBack">): MoveOptions {
  return { prefix, name, mode: dryRun === true ? "dry_run" : "carry_out" };
}

/** Only such a move also moves the source of identities. */
function movesAll({ prefix, name, mode }: MoveOptions): boolean {
  return mode === "carry_out" && prefix === "" && name === undefined;
}

function hasReplicaIn({ placement }: SecretRecord, region: string): boolean {
  return placement?.copies.some((copy) => copy.region === region && copy.task === "copy") === true;
}

/**
 * Probes each destination once before a handover, because a secret that is handed to a dead region
 * has no primary. Resolves with whether that region shares identities. Throws `region_unreachable`
 * and `region_unknown`.
 */
function probing(call: OperationCall, wire: RegionWire): (region: string) => Promise<boolean> {
  const probes = new Map<string, Promise<boolean>>();
  const probeOnce = async (region: string): Promise<boolean> => {
    const { identities } = await reached(() => probe(wire, requireKnown(call, region)));
    return Boolean(identities);
  };
  return (region) => {
    const result = probes.get(region) ?? probeOnce(region);
    probes.set(region, result);
    return result;
  };
}

function failOver({ links }: MovingDeps): Handler<"FailOver"> {
  return async (call, { from: named, ...scope }) => {
    const { group, identity } = call.deps;
    const from = named ?? (await onlyOther(call));
    await requirePrimaryOrKnown(call, from);
    const options = optionsOf(scope);
    if (movesAll(options)) await takeOverIdentities(call, from);
    const { secrets, isComplete } = await takeOverPrimaries(call, from, options);
    const { names, heardAt } = lastContact(group.view, from, links.stateOf(from).heardAt);
    const announced = names.filter((name) => isInScope(options, name));
    const { region } = identity;
    const report = reportedFindings(call, from);
    return { region, from, secrets, complete: isComplete, heardAt, announced, ...report };
  };
}

/** `heardAt`: this node's last contact. A previous leader's is in the records. */
function lastContact(view: QueryView, region: string, heardAt: number | undefined) {
  const { "region-cursor": cursors, "region-announcement": announcements } = recordTables;
  const announcement = readRecord(view, announcements, region);
  const times = [heardAt, announcement?.heardAt, readRecord(view, cursors, region)?.heardAt];
  const last = Math.max(...times.map((at) => at ?? 0));
  return {
    names: announcement?.names ?? [],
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

/** A replica of one of its secrets is enough to know a region. Throws `region_unknown`. */
async function requirePrimaryOrKnown(call: OperationCall, region: string): Promise<void> {
  const isItsReplica = (secret: SecretRecord): boolean =>
    isReplica(secret) && homeRegionOf(secret) === region;
  for await (const _replica of sharedSecrets(call.deps.group.view, isItsReplica)) return;
  requireEverLinked(call, region);
}

/** Returns each secret to the region from which this one took it. A returned secret stays. */
function failBack({ wire }: MovingDeps): Handler<"FailBack"> {
  return async (call, scope) => {
    const to = new Set<string>();
    const { region } = call.deps.identity;
    const isFollower = probing(call, wire);
    const handover: Handover = {
      kind: "failback",
      destination: (secret) => {
        if (secret.placement?.returned === true) return undefined;
        // A restored primary appears in its own lineage, so skip this region.
        const before = secret.placement?.lineage.findLast(({ home }) => home !== region)?.home;
        if (before === undefined || !hasReplicaIn(secret, before)) return undefined;
        to.add(before);
        return before;
      },
      includes: () => true,
      requireResponse: isFollower,
    };
    const options = optionsOf(scope);
    const { secrets, waiting, isComplete } = await handOverPrimaries(call, handover, options);
    const isConfirmed =
      !movesAll(options) || (await handOverIdentities(call, undefined, isFollower));
    return { to: [...to].sort(), secrets, waiting, complete: isComplete && isConfirmed };
  };
}

// The operations by which another region comes to decide about secrets: with the consent of the one
// that does, or without.
import { refuseCall } from "../../contract/errors/errors.ts";
import { epochMs } from "../../base/ids.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { homeRegionOf, isReplica } from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import type { Handler, OperationCall, Handlers } from "../../services/operation-call.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { sharedSecrets } from "../document-digests.ts";
import { giveIdentityHome, takeIdentityHome } from "./identity-handlers.ts";
import { knownRegions, requireHeardOf, requireKnown } from "../known-regions.ts";
import { giveHomes, isInScope, takeHomes, type Gift, type MoveOptions } from "../move-homes.ts";
import { reportedFindings } from "./protection-handlers.ts";
import { probe, reached, type RegionWire } from "../region-wire.ts";
import type { RegionLinks } from "../sending/region-links.ts";

export interface MovingParts {
  readonly links: RegionLinks;
  readonly wire: RegionWire;
}

export function movingHandlers(deps: MovingParts): Handlers {
  return { SwitchOver: switchOver(deps), FailOver: failOver(deps), FailBack: failBack(deps) };
}

function switchOver({ wire }: MovingParts): Handler<"SwitchOver"> {
  return async (call, { to, ...scope }) => {
    requireKnown(call, to);
    const isFollower = answering(call, wire);
    const gift: Gift = {
      kind: "switchover",
      destination: (secret) => (hasCopyAt(secret, to) ? to : undefined),
      isMeant: (region) => region === to,
      requireAnswer: isFollower,
    };
    await gift.requireAnswer(to);
    const options = optionsOf(scope);
    const { secrets, waiting, isComplete } = await giveHomes(call, gift, options);
    const isHeard = !movesAll(options) || (await giveIdentityHome(call, to, isFollower));
    return { secrets, waiting, complete: isComplete && isHeard };
  };
}

function optionsOf({ prefix = "", name, dryRun }: RequestOf<"FailBack">): MoveOptions {
  return { prefix, name, mode: dryRun === true ? "dry_run" : "carry_out" };
}

/** Who decides about identities moves along then. */
function movesAll({ prefix, name, mode }: MoveOptions): boolean {
  return mode === "carry_out" && prefix === "" && name === undefined;
}

function hasCopyAt({ placement }: SecretRecord, region: string): boolean {
  return placement?.copies.some((copy) => copy.region === region && copy.task === "copy") === true;
}

/**
 * Nobody decides about what is on its way to a region that is gone: it is asked before. Resolves
 * with whether it shares identities. Throws `region_unreachable`, and `region_unknown`.
 */
function answering(call: OperationCall, wire: RegionWire): (region: string) => Promise<boolean> {
  const asked = new Map<string, Promise<boolean>>();
  const ask = async (region: string): Promise<boolean> => {
    const { identities } = await reached(() => probe(wire, requireKnown(call, region)));
    return Boolean(identities);
  };
  return (region) => {
    const answer = asked.get(region) ?? ask(region);
    asked.set(region, answer);
    return answer;
  };
}

function failOver({ links }: MovingParts): Handler<"FailOver"> {
  return async (call, { from: named, ...scope }) => {
    const { group, identity } = call.deps;
    const from = named ?? (await onlyOther(call));
    await requireHomeOrHeardOf(call, from);
    const options = optionsOf(scope);
    if (movesAll(options)) await takeIdentityHome(call, from);
    const { secrets, isComplete } = await takeHomes(call, from, options);
    const { names, heardAt } = lastHeard(group.view, from, links.stateOf(from).heardAt);
    const announced = names.filter((name) => isInScope(options, name));
    const { region } = identity;
    const report = reportedFindings(group.view, { from, to: region });
    return { region, from, secrets, complete: isComplete, heardAt, announced, ...report };
  };
}

/** `heardAt`: when this node heard it by itself; another may have before. */
function lastHeard(view: QueryView, region: string, heardAt: number | undefined) {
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

/** Any copy of its secrets will do for a word of it. Throws `region_unknown`. */
async function requireHomeOrHeardOf(call: OperationCall, region: string): Promise<void> {
  const isItsCopy = (secret: SecretRecord): boolean =>
    isReplica(secret) && homeRegionOf(secret) === region;
  for await (const _copy of sharedSecrets(call.deps.group.view, isItsCopy)) return;
  requireHeardOf(call, region);
}

/** Back to where each came from when this region took it over. What came back stays. */
function failBack({ wire }: MovingParts): Handler<"FailBack"> {
  return async (call, scope) => {
    const to = new Set<string>();
    const { region } = call.deps.identity;
    const isFollower = answering(call, wire);
    const gift: Gift = {
      kind: "failback",
      destination: (secret) => {
        if (secret.placement?.returned === true) return undefined;
        // A home that was brought back from a backup has followed itself.
        const before = secret.placement?.lineage.findLast(({ home }) => home !== region)?.home;
        if (before === undefined || !hasCopyAt(secret, before)) return undefined;
        to.add(before);
        return before;
      },
      isMeant: () => true,
      requireAnswer: isFollower,
    };
    const options = optionsOf(scope);
    const { secrets, waiting, isComplete } = await giveHomes(call, gift, options);
    const isHeard = !movesAll(options) || (await giveIdentityHome(call, undefined, isFollower));
    return { to: [...to].sort(), secrets, waiting, complete: isComplete && isHeard };
  };
}

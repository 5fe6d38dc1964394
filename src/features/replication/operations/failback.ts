// FailBack returns each secret to the region where it began, together with the
// secrets that were created for that region meanwhile. It then checks the result.
import type { Handler, OperationCall } from "../../../core/services/operation-call.ts";
import {
  handOverPrimaries,
  type Handover,
  type MoveOptions,
  type PrimariesMoved,
} from "../move-primaries.ts";
import { requireKnown } from "../known-regions.ts";
import { probe, reached, type RegionWire } from "../region-wire.ts";
import { closeTakeover, endTakeover } from "../takeover.ts";
import { FailbackReview } from "./failback-review.ts";
import { handOverIdentities } from "./identity-handlers.ts";
import { movesAll, optionsOf, probing, proposalsInPlan, requireSelection } from "./move-request.ts";
import { identityHome } from "../identity-source.ts";
import { isRebuilt, requireNotRebuilt } from "../peer-gaps.ts";
import { nameVisibleTo } from "../../../core/services/listing/visible-secrets.ts";
import { sendPurged } from "../purged-records.ts";
import { awaitedBacklog } from "../sending/backlog.ts";

export function failBack(wire: RegionWire): Handler<"FailBack"> {
  return async (call, request) => {
    const options = optionsOf(call, request);
    await requireSelection(call, options);
    const isFollower = probing(call, wire);
    const review = await FailbackReview.begin(call, request);
    const isFull = movesAll({ ...options, mode: "carry_out" });
    const lenders = isFull ? review.regions : [];
    for (const region of lenders) {
      if (await isCatchingUp(call, wire, region)) {
        const plan = options.mode === "dry_run" && { hasMore: true };
        return { to: lenders, secrets: 0, complete: false, ...plan };
      }
      await isFollower(region);
    }
    // Until this region fails over from a rebuilt source there is nothing to return, and that must
    // not look like a successful failback.
    const source = identityHome(call.deps.group.view)?.region;
    if (source !== undefined) requireNotRebuilt(call, source);
    const awaited = await awaitedBacklog(call, wire, movesAll(options) ? lenders : []);
    if (awaited) return { to: lenders, ...awaited };
    const moved = await returnSecrets(call, options, review, { wire, isFollower });
    const isConfirmed =
      !movesAll(options) || (await handOverIdentities(call, undefined, isFollower));
    const complete = moved.isComplete && isConfirmed && !(movesAll(options) && review.hasDeletions);
    const unmet = complete && isFull ? await review.checkRegions(wire, isFollower) : [];
    const problems = [...review.problems(moved.to), ...unmet];
    if (complete && movesAll(options)) await finish(call, wire, { lenders, problems });
    return {
      to: [...new Set(moved.to.length > 0 ? moved.to : lenders)].sort(),
      secrets: moved.secrets,
      waiting: moved.waiting.filter(nameVisibleTo(call)),
      complete,
      problems,
      ...(moved.hasMore && { hasMore: true }),
      ...(await proposalsInPlan(call, options, { destination: review.destinationOf.bind(review) })),
    };
  };
}

/** Whether a rebuilt region has begun to follow, and is about to have the identities. */
async function isCatchingUp(
  call: OperationCall,
  wire: RegionWire,
  region: string,
): Promise<boolean> {
  const known = requireKnown(call, region);
  if (!isRebuilt(call.deps.group.view, region) || known.clusterId === "") return false;
  const { identities } = await reached(() => probe(wire, known));
  return identities?.region === call.deps.identity.region;
}

async function returnSecrets(
  call: OperationCall,
  options: MoveOptions,
  review: FailbackReview,
  {
    wire,
    isFollower,
  }: { readonly wire: RegionWire; readonly isFollower: Handover["requireResponse"] },
): Promise<PrimariesMoved & { readonly to: readonly string[] }> {
  const to = new Set<string>();
  const handover: Handover = {
    kind: "failback",
    destination: (secret) => {
      const region = review.destinationOf(secret);
      if (region !== undefined) to.add(region);
      return region;
    },
    includes: () => true,
    visit: review.visit.bind(review),
    requireResponse: isFollower,
  };
  const moved = await handOverPrimaries(call, handover, options);
  await review.leaveNamesakes(wire);
  const added = await review.takeAlong(options.mode);
  const all = { ...moved, to: [...to, ...added.values()] };
  if (options.mode === "dry_run") return { ...all, secrets: moved.secrets + added.size };
  return { ...all, isComplete: moved.isComplete && added.size === 0 };
}

/** Keeps the takeover records if there are problems, so a repeated failback reports them too. */
async function finish(
  call: OperationCall,
  wire: RegionWire,
  { lenders, problems }: Readonly<Record<"lenders" | "problems", readonly string[]>>,
): Promise<void> {
  for (const region of lenders) {
    await reached(() => sendPurged(call.deps.group.view, wire, requireKnown(call, region)));
    await (problems.length === 0 ? endTakeover : closeTakeover)(call, region);
  }
}

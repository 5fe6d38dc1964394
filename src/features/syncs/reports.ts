// What syncs tell `doctor`, the webhooks and the list of what expires. All of it comes from stored
// state, so a new leader neither forgets a failure nor announces it again.
import { errorOf, warningOf, type Problem } from "../../contract/health/finding.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { listSyncs } from "../../core/services/access/sync-records.ts";
import type { Condition, FindConditions } from "../../core/services/conditions.ts";
import type { Expiry, FindExpiries } from "../../core/services/expiries.ts";
import type { Checks, Evidence } from "../../core/services/extensions.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import type { Sync } from "../../generated/record-types.ts";
import { findBlock, findTerm, isBeingMoved, isPausedByRecovery, type Place } from "./blocks.ts";
import { maySeeWhole } from "./describe.ts";
import { parseDestination } from "./destinations/table.ts";
import { listNames } from "./shared/words.ts";
import { toDelete, toResume, toUpdate } from "./explain.ts";
import { findHostProblem } from "./requests/send.ts";
import { readStatus } from "./tables.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import { findMissed } from "./missed-changes.ts";

const expiryWarningMs = 30 * dayMs;

export function nameSync({ name, folder, destination }: Sync): string {
  return `sync ${name} of ${folder} to ${destination}`;
}

/** `episode` stays the same for as long as the failure lasts. */
function findFailure(place: Place, sync: Sync): { cause: string; episode: string } | undefined {
  const block = findBlock(place, sync);
  if (block) return block.isProblem && { cause: block.cause, episode: block.cause };
  const { problem, failingSince } = readStatus(place.view, sync);
  return problem === undefined ? undefined : { cause: problem, episode: String(failingSince) };
}

export function isSyncStopped({ group, identity }: ServiceDeps, sync: Sync): boolean {
  const place = { view: group.view, region: identity.region };
  return findBlock(place, sync)?.state === "paused" || findFailure(place, sync) !== undefined;
}

/** Only the region that would run the sync judges it. */
async function checkPaused({ deps, caller }: Evidence, sync: Sync): Promise<Problem | undefined> {
  const place = { view: deps.group.view, region: deps.identity.region };
  if (findBlock(place, sync)?.state !== "paused" || findTerm(place).region !== place.region) {
    return undefined;
  }
  const call = {
    deps,
    caller,
    get keyring() {
      return requireKeyring(deps.keys);
    },
  };
  const missed = await findMissed(call, sync);
  if (missed === "nothing") return undefined;
  const paused = `The ${nameSync(sync)} is paused`;
  const remedy = `Run ${toResume(sync)}, which shows its plan first, or ${toDelete(sync)}.`;
  return missed === "a change"
    ? errorOf(`${paused}, and has missed a change.`, remedy)
    : warningOf(`${paused}, and may have missed a change.`, remedy);
}

export const syncChecks: Checks<"syncs"> = async (call) => {
  const { group, identity, functionRules } = call.deps;
  const place = { view: group.view, region: identity.region };
  const problems: Problem[] = [];
  let standing = 0;
  for (const sync of (await listSyncs(group.view)).filter((each) => maySeeWhole(call, each))) {
    const warn = (what: string, remedy: string): void => {
      problems.push({ ...warningOf(`The ${nameSync(sync)} ${what}.`, remedy), isRestricted: true });
    };
    const failure = findFailure(place, sync);
    const paused = await checkPaused(call, sync);
    if (failure !== undefined && paused?.status !== "error") warn("has stopped", failure.cause);
    else if (paused !== undefined) problems.push({ ...paused, isRestricted: true });
    if (findBlock(place, sync)?.state !== "not_checked") continue;
    standing += 1;
    const { kind, parts } = parseDestination(sync.destination);
    const hostProblem = findHostProblem(sync.url ?? kind.findUsualUrl(parts), functionRules);
    const after = "would not continue here after a failover";
    if (hostProblem !== undefined) warn(after, `${hostProblem}.`);
    else if (isPausedByRecovery(place, sync)) {
      warn(after, `This region was recovered. Run ${toResume(sync)} in the active region.`);
    }
  }
  const elsewhere = "Another region runs the syncs, and this one could continue them.";
  return { syncs: [problems, standing > 0 ? elsewhere : "No sync that you may see is failing."] };
};

function toEventParts({ folder, name, destination }: Sync) {
  return {
    folder,
    detail: { folder, name, destination },
    isVisibleTo: (reader: CallerInState) => mayOnFolder(reader, "ListSyncs", folder),
  };
}

export const findSyncConditions: FindConditions = async (scan) => {
  const conditions: Condition[] = [];
  for (const sync of await listSyncs(scan.view)) {
    scan.examined += 1;
    const parts = toEventParts(sync);
    const failure = findFailure(scan, sync);
    if (failure !== undefined && !isBeingMoved(scan, sync, scan.now)) {
      conditions.push({
        ...parts,
        type: "sync.failing",
        key: `${sync.id} ${failure.episode}`,
        at: scan.now,
        summary: `The ${nameSync(sync)} has stopped. ${failure.cause}`,
      });
    }
    const { repaired, repairedAt = 0 } = readStatus(scan.view, sync);
    if (repairedAt <= scan.now - dayMs) continue;
    conditions.push({
      ...parts,
      type: "sync.repaired",
      key: `${sync.id} ${repairedAt}`,
      at: repairedAt,
      isAction: true,
      summary: `Someone changed ${listNames(repaired)} at ${sync.destination}, and the sync ${sync.name} has undone that. Make the change in ${sync.folder} instead.`,
    });
  }
  return conditions;
};

export const findExpiringCredentials: FindExpiries = async ({ view, now }) =>
  (await listSyncs(view)).flatMap((sync): Expiry | [] => {
    const { credentialExpiresAt: expiresAt = Infinity, comparedAt = 0 } = readStatus(view, sync);
    // The date may be that of a credential which has been replaced since.
    if (expiresAt - now > expiryWarningMs || comparedAt < sync.credentialGivenAt) return [];
    const { isVisibleTo, ...event } = toEventParts(sync);
    return {
      kind: "sync_credential",
      subject: `The credential of the ${nameSync(sync)}`,
      expiresAt,
      renewal: `Get a new one from the destination, and give it to the sync with ${toUpdate(sync)}.`,
      event: { ...event, type: "credential.expiring", key: sync.id },
      isVisibleTo,
    };
  });

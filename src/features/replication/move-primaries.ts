// Moves the primary of many secrets to another region: with the old primary's consent, which loses
// nothing, or without it. Each call does a bounded amount of work, and the next call continues.
import { regionOf } from "../../base/arn.ts";
import { type EpochMs, epochMs } from "../../base/ids.ts";
import {
  isMatched,
  rulesFor,
  standbyRules,
} from "../../core/services/authorization/replication-rules.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { sharedSecrets } from "../../core/services/walk-secrets.ts";
import type { PlacementChange } from "../../core/secrets/commands/place-secret.ts";
import {
  homeRegionOf,
  isOwed,
  isReplica,
  originOf,
  owedByNewHome,
  owedCopy,
  withNewHome,
  type Placement,
  type RegionCopy,
} from "../../core/secrets/placement.ts";
import { rotationDueAt, type SecretRotation } from "../../core/secrets/rotation.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { loginFollowUp } from "../../core/services/follow-ups.ts";
import { placeSecrets } from "../../core/services/secrets/place-secrets.ts";

/** How many secrets one command changes. */
const batchSize = 100;
/** A rotated secret counts as this many, as it may be rewritten in full, with its policy. */
const rotatedWeight = 5;
/** How long one call works before it returns an incomplete result. */
const workMs = 4_000;
const maxNamed = 100;

interface Progress {
  readonly secrets: number;
  readonly isComplete: boolean;
}

export interface PrimariesMoved extends Progress {
  /** The names of up to `maxNamed` secrets whose move is not yet possible or confirmed. */
  readonly waiting: readonly string[];
  /** Whether a dry run ran out of time before it had counted every secret. */
  readonly hasMore: boolean;
}

export interface MoveOptions {
  readonly prefix: string;
  /** Limits the move to this secret. */
  readonly name: string | undefined;
  readonly mode: "carry_out" | "dry_run";
}

export interface Handover {
  readonly kind: "switchover" | "failback";
  /**
   * The region that a secret moves to; undefined if it stays. If the replica there is being
   * removed, the move waits until the region has confirmed the removal.
   */
  readonly destination: (secret: SecretRecord) => string | undefined;
  /** Whether to wait for secrets that are already moving to the region. */
  readonly includes: (region: string) => boolean;
  /** Called once for each secret in the scope. */
  readonly visit?: (secret: SecretRecord) => void;
  /** Throws for a region that does not respond. */
  readonly requireResponse: (region: string) => Promise<unknown>;
}

/**
 * Hands over the secrets whose replica in the destination is up to date. This region stops
 * accepting writes immediately, and the destination starts only when notified, so there are never
 * two primaries. The move is complete when the destination has confirmed every secret.
 */
export async function handOverPrimaries(
  call: OperationCall,
  { kind, destination, includes, visit, requireResponse }: Handover,
  options: MoveOptions,
): Promise<PrimariesMoved> {
  const mark = kind === "failback" ? { returned: true as const } : {};
  const waiting: string[] = [];
  const wait = ({ name }: SecretRecord): false => {
    if (waiting.length < maxNamed) waiting.push(name);
    return false;
  };
  let movingLater = 0;
  const moved = await moveEach(call, options, {
    includes: (secret) => {
      visit?.(secret);
      const next = nextPrimaryOf(secret);
      if (next !== undefined) return includes(next) && wait(secret);
      const to = destination(secret);
      if (to === undefined || isReplica(secret)) return false;
      // The other region would not know that its password may be dead.
      const isInDoubt =
        secret.rotation && loginFollowUp(call.deps.group.view, secret.name)?.isUnderWay;
      if (isInSyncAt(secret, to) && isInDoubt !== true) return true;
      if (keepsReplicaIn(call, secret, to)) movingLater += 1;
      return wait(secret);
    },
    requireReady: async (secret) => {
      const to = destination(secret);
      if (to !== undefined) await requireResponse(to);
    },
    plan: (secret) => {
      const to = destination(secret);
      if (to === undefined || isReplica(secret)) return undefined;
      // If the secret has changed since it was checked, the replica must catch up again.
      const isReady = isInSyncAt(secret, to) || wait(secret);
      const { placement, arn } = secret;
      if (!isReady || placement === undefined || regionOf(arn) === to) return undefined;
      const at = call.deps.clock.now();
      const copies = placement.copies.map((copy) =>
        copy.region === to ? owedCopy(copy, "lead", at) : copy,
      );
      const next = withNewHome(placement, { home: to, grantedBy: regionOf(arn), copies });
      const origin = kind === "failback" ? mark : originAfter(placement, next);
      return { kind: "placed", placement: { ...next, ...origin } };
    },
  });
  const isPlan = options.mode === "dry_run";
  const isConfirmed = waiting.length === 0 && (moved.secrets === 0 || isPlan);
  return {
    secrets: isPlan ? moved.secrets + movingLater : moved.secrets,
    waiting,
    isComplete: moved.isComplete && isConfirmed,
    hasMore: isPlan && !moved.isComplete,
  };
}

/** Whether a standby rule gives the secret a replica in `region`, even if it has none yet. */
export function isForStandby(
  { deps }: OperationCall,
  secret: SecretRecord,
  region: string,
): boolean {
  return !isEmptied(secret) && isMatched(standbyRules(rulesFor(deps.group.view, region)), secret);
}

/** Whether the secret will move once its replica is in sync, and not lose that replica instead. */
function keepsReplicaIn(call: OperationCall, secret: SecretRecord, region: string): boolean {
  const copy = secret.placement?.copies.find((each) => each.region === region);
  return copy?.task === "copy" || isForStandby(call, secret, region);
}

/** Keeps track of where a secret began, through any number of failovers and switchovers. */
function originAfter(
  before: Placement,
  { home, grantedBy }: Placement,
): Pick<Placement, "began" | "returned"> {
  const began = before.supersededBy ? before.home : originOf(before);
  if (began === undefined) return {};
  if (began !== home) return { began };
  // A switchover may be meant to last, so a failback undoes only the move that followed it.
  const wasTaken = before.grantedBy === before.home || before.began !== undefined;
  return grantedBy === home && wasTaken ? { returned: true } : {};
}

/** The region that was made its primary and has not confirmed that yet. */
export function nextPrimaryOf({ placement }: SecretRecord): string | undefined {
  const isOnItsWay = (copy: RegionCopy): boolean =>
    copy.task === "lead" && placement !== undefined && isOwed(copy, placement);
  return placement?.copies.find(isOnItsWay)?.region;
}

export interface Takeover {
  readonly from: string;
  /** Called once for each replica in the scope. A secret for which it returns false stays. */
  readonly visit: (replica: SecretRecord) => boolean;
}

/** Takes over the secrets whose primary is `from`, without its unreplicated writes. */
export function takeOverPrimaries(
  call: OperationCall,
  { from, visit }: Takeover,
  options: MoveOptions,
): Promise<Progress> {
  const includes = (secret: SecretRecord): boolean =>
    isReplica(secret) && homeRegionOf(secret) === from;
  return moveEach(call, options, {
    includes: (secret) => isReplica(secret) && visit(secret) && includes(secret),
    plan: (secret) => {
      if (secret.placement === undefined || !includes(secret)) return undefined;
      const next = takenOver(call, secret.placement, from);
      const placement = { ...next, ...originAfter(secret.placement, next) };
      const rotation = pausedRotation(secret, call.deps.group.stateTime());
      if (rotation === undefined) return { kind: "placed", placement };
      const policy = call.deps.group.view.resourcePolicy(secret.name);
      return { kind: "document", secret: { ...secret, placement, rotation }, values: [], policy };
    },
  });
}

/** This region becomes the primary and notifies every holder, including the old primary. */
export function takenOver(
  call: Pick<OperationCall, "deps">,
  placement: Placement,
  from: string,
): Placement {
  const [{ region }, at] = [call.deps.identity, call.deps.clock.now()];
  const copies = owedByNewHome(placement.copies, at);
  // A forgotten old primary is not listed but may still run. Add it, so that it is notified.
  const isListed = copies.some((copy) => copy.region === from);
  const former = isListed ? [] : [owedCopy({ region: from, kmsKeyId: undefined }, "copy", at)];
  const all = [...copies, ...former];
  return withNewHome(placement, { home: region, grantedBy: region, copies: all });
}

interface Move {
  readonly includes: (secret: SecretRecord) => boolean;
  /** Throws if the secret cannot be moved. */
  readonly requireReady?: (secret: SecretRecord) => Promise<void>;
  readonly plan: (secret: SecretRecord) => PlacementChange | undefined;
}

/** When a call must return what it has done so far, on the monotonic clock. */
export function workEnd({ deps, caller }: Pick<OperationCall, "deps" | "caller">): number {
  return Math.min(deps.clock.monotonicMs() + workMs, caller.deadlineMs - 1_000);
}

async function moveEach(
  call: OperationCall,
  options: MoveOptions,
  { includes, requireReady, plan }: Move,
): Promise<Progress> {
  const { clock, group } = call.deps;
  const end = workEnd(call);
  let secrets = 0;
  let batch: string[] = [];
  let weight = 0;
  const flush = async (): Promise<void> => {
    const names = batch;
    batch = [];
    weight = 0;
    const moved = options.mode === "dry_run" ? names : await placeSecrets(call, names, plan);
    secrets += moved.length;
  };
  const isNamed = (name: string): boolean => isInScope(options, name);
  for await (const secret of sharedSecrets(group.view, includes, { isNamed })) {
    await requireReady?.(secret);
    batch.push(secret.name);
    weight += secret.rotation === undefined ? 1 : rotatedWeight;
    if (weight < batchSize) continue;
    await flush();
    if (clock.monotonicMs() > end) return { secrets, isComplete: false };
  }
  await flush();
  return { secrets, isComplete: true };
}

/** Whether the move applies to the secret with this name. */
export function isInScope({ prefix, name: only }: MoveOptions, name: string): boolean {
  return name.startsWith(prefix) && (only === undefined || name === only);
}

/**
 * Whether the region has every version of the current document, and no notice of a released replica
 * is pending: a new primary would not know that it has to send one.
 */
function isInSyncAt({ placement }: SecretRecord, region: string): boolean {
  if (placement?.copies.some(({ task }) => task === "release") === true) return false;
  const copy = placement?.copies.find((each) => each.region === region);
  if (placement === undefined || copy?.task !== "copy" || copy.failure !== undefined) return false;
  return !isOwed(copy, placement);
}

// The old primary may still be running a rotation. The new one pauses rotations for a while, so
// that the two do not set different values at one target.

export const rotationPauseMs = 600_000;

/**
 * Postpones the rotation of a secret taken over at `now` to the end of the pause. Undefined if it
 * is not due before then, or has already stored its new value, which the target may be using.
 */
function pausedRotation(secret: SecretRecord, now: EpochMs): SecretRotation | undefined {
  const { rotation, versions } = secret;
  const delayMs = now + rotationPauseMs - (rotationDueAt(secret) ?? Infinity);
  if (rotation === undefined || delayMs <= 0) return undefined;
  const later = (at: EpochMs): EpochMs => epochMs(at + delayMs);
  const { run, window } = rotation;
  const revision = rotation.revision + 1;
  if (run?.state !== "running") {
    const moved = window && { opensAt: later(window.opensAt), closesAt: later(window.closesAt) };
    return { ...rotation, revision, window: moved };
  }
  if (versions.has(run.versionId)) return undefined;
  return { ...rotation, revision, run: { ...run, at: later(run.at), until: later(run.until) } };
}

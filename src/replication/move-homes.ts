// Another region becomes the home of many secrets: with the old home's consent, which loses
// nothing, or without. Worked through in pieces, so that a call has an end; asked again it goes on.
import { regionOf } from "../base/arn.ts";
import { type EpochMs, epochMs } from "../base/ids.ts";
import { featureLevel, returnFeatureLevel } from "../machine/feature-level.ts";
import { sharedSecrets } from "./document-digests.ts";
import type { PlacementChange } from "../secrets/commands/place-secret.ts";
import {
  homeRegionOf,
  isOwed,
  isReplica,
  owedByNewHome,
  owedCopy,
  withNewHome,
  type Placement,
  type RegionCopy,
} from "../secrets/placement.ts";
import { rotationDueAt, type SecretRotation } from "../secrets/rotation.ts";
import type { SecretRecord } from "../secrets/secret.ts";
import type { OperationCall } from "../services/operation-call.ts";
import { placeSecrets } from "../services/secrets/place-secrets.ts";
import { stateTime } from "../services/state-time.ts";

/** What one command changes. */
const atOnce = 100;
/** For how many a secret with a rotation counts: it may be written whole, with its policy. */
const rotatedWeight = 5;
/** How long one call goes on. */
const workMs = 4_000;
const namedMost = 100;

export interface HomesMoved {
  readonly secrets: number;
  /** Some of those that cannot move yet. */
  readonly waiting: readonly string[];
  readonly isComplete: boolean;
}

export interface MoveOptions {
  readonly prefix: string;
  /** Of the one secret that is meant. */
  readonly name: string | undefined;
  readonly mode: "carry_out" | "dry_run";
}

export interface Gift {
  readonly kind: "switchover" | "failback";
  /** Where a secret of this region is to go; nothing: it stays. */
  readonly destination: (secret: SecretRecord) => string | undefined;
  /** Whether what is on its way to the region already is waited for. */
  readonly isMeant: (region: string) => boolean;
  /** Throws for a region that does not answer. */
  readonly requireAnswer: (region: string) => Promise<unknown>;
}

/**
 * Gives away what has a complete copy where it is to go. From that moment this region does not
 * change it any more, and the other one does as soon as it has heard: never both. It is complete
 * when all have been heard.
 */
export async function giveHomes(
  call: OperationCall,
  { kind, destination, isMeant, requireAnswer }: Gift,
  options: MoveOptions,
): Promise<HomesMoved> {
  const isReturn = kind === "failback" && featureLevel(call.parts.group.view) >= returnFeatureLevel;
  const mark = isReturn ? { returned: true as const } : {};
  const waiting: string[] = [];
  const wait = ({ name }: SecretRecord): false => {
    if (waiting.length < namedMost) waiting.push(name);
    return false;
  };
  const moved = await moveEach(call, options, {
    isMeant: (secret) => {
      const next = nextHomeOf(secret);
      if (next !== undefined) return isMeant(next) && wait(secret);
      const to = destination(secret);
      if (to === undefined || isReplica(secret) || secret.deletion !== undefined) return false;
      return isInSyncAt(secret, to) || wait(secret);
    },
    requireReady: async (secret) => {
      const to = destination(secret);
      if (to !== undefined) await requireAnswer(to);
    },
    plan: (secret) => {
      const to = destination(secret);
      if (to === undefined || isReplica(secret)) return undefined;
      // Changed since it was looked at: the copy has to catch up again.
      const isReady = isInSyncAt(secret, to) || wait(secret);
      const { placement, arn } = secret;
      if (!isReady || placement === undefined || regionOf(arn) === to) return undefined;
      const at = call.parts.clock.now();
      const copies = placement.copies.map((copy) =>
        copy.region === to ? owedCopy(copy, "lead", at) : copy,
      );
      const given = withNewHome(placement, { home: to, grantedBy: regionOf(arn), copies });
      return { kind: "placed", placement: { ...given, ...mark } };
    },
  });
  const isHeard = waiting.length === 0 && (moved.secrets === 0 || options.mode === "dry_run");
  return { ...moved, waiting, isComplete: moved.isComplete && isHeard };
}

/** The region that was made its home, and has yet to hear of it. */
function nextHomeOf({ placement }: SecretRecord): string | undefined {
  const isOnItsWay = (copy: RegionCopy): boolean =>
    copy.task === "lead" && placement !== undefined && isOwed(copy, placement);
  return placement?.copies.find(isOnItsWay)?.region;
}

/** Takes over what `from` is the home of. Whatever `from` alone has written is not here. */
export function takeHomes(
  call: OperationCall,
  from: string,
  options: MoveOptions,
): Promise<Omit<HomesMoved, "waiting">> {
  const { region } = call.parts.identity;
  const isMeant = (secret: SecretRecord): boolean =>
    isReplica(secret) && homeRegionOf(secret) === from;
  return moveEach(call, options, {
    isMeant,
    plan: (secret) => {
      if (secret.placement === undefined || !isMeant(secret)) return undefined;
      const placement = takenOver(secret.placement, { from, region, at: call.parts.clock.now() });
      const rotation = pausedRotation(secret, stateTime(call.parts));
      if (rotation === undefined) return { kind: "placed", placement };
      const policy = call.parts.group.view.resourcePolicy(secret.name);
      return { kind: "document", secret: { ...secret, placement, rotation }, values: [], policy };
    },
  });
}

/** The region decides from now on, and tells everybody: also the one that did. */
export function takenOver(
  placement: Placement,
  { from, region, at }: { readonly from: string; readonly region: string; readonly at: EpochMs },
): Placement {
  const copies = owedByNewHome(placement.copies, at);
  // One that was forgotten is not among them, and may live on: it is told once it is back.
  const isTold = copies.some((copy) => copy.region === from);
  const former = isTold ? [] : [owedCopy({ region: from, kmsKeyId: undefined }, "copy", at)];
  const told = [...copies, ...former];
  return withNewHome(placement, { home: region, grantedBy: region, copies: told });
}

interface Move {
  readonly isMeant: (secret: SecretRecord) => boolean;
  /** Throws when it cannot be carried out. */
  readonly requireReady?: (secret: SecretRecord) => Promise<void>;
  readonly plan: (secret: SecretRecord) => PlacementChange | undefined;
}

async function moveEach(
  call: OperationCall,
  options: MoveOptions,
  { isMeant, requireReady, plan }: Move,
): Promise<Omit<HomesMoved, "waiting">> {
  const { clock, group } = call.parts;
  const end = Math.min(clock.monotonicMs() + workMs, call.caller.deadlineMs - 1_000);
  let secrets = 0;
  let batch: string[] = [];
  let weight = 0;
  const carryOut = async (): Promise<void> => {
    const names = batch;
    batch = [];
    weight = 0;
    const moved = options.mode === "dry_run" ? names : await placeSecrets(call, names, plan);
    secrets += moved.length;
  };
  const isNamed = (name: string): boolean => isInScope(options, name);
  for await (const secret of sharedSecrets(group.view, isMeant, { isNamed })) {
    await requireReady?.(secret);
    batch.push(secret.name);
    weight += secret.rotation === undefined ? 1 : rotatedWeight;
    if (weight < atOnce) continue;
    await carryOut();
    if (clock.monotonicMs() > end) return { secrets, isComplete: false };
  }
  await carryOut();
  return { secrets, isComplete: true };
}

/** Whether a move is about the secret of this name. */
export function isInScope({ prefix, name: only }: MoveOptions, name: string): boolean {
  return name.startsWith(prefix) && (only === undefined || name === only);
}

/**
 * The region has every version of the document as it is now, and nobody has yet to hear that the
 * secret is another one than theirs: a new home would not know to tell them.
 */
function isInSyncAt({ placement }: SecretRecord, region: string): boolean {
  if (placement?.copies.some(({ task }) => task === "release") === true) return false;
  const copy = placement?.copies.find((each) => each.region === region);
  if (placement === undefined || copy?.task !== "copy" || copy.failure !== undefined) return false;
  return !isOwed(copy, placement);
}

// A home that was taken over from may live on, and be in the middle of a rotation. Its successor
// makes no value of its own for a while, so that the two do not tell one target different ones.

const pauseMs = 600_000;

/**
 * The rotation of a secret that is taken over `now`, put off to the end of the pause. Nothing where
 * it is not due before, or has its value: that is the old home's, and the target may have it.
 */
function pausedRotation(secret: SecretRecord, now: EpochMs): SecretRotation | undefined {
  const { rotation, versions } = secret;
  const delayMs = now + pauseMs - (rotationDueAt(secret) ?? Infinity);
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

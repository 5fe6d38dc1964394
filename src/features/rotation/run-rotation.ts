// Runs one attempt of a rotation: claims it in the log, then runs the four steps, confirming before
// each and committing progress after it. An attempt may abort at any point. The next one starts
// over with the same version, whose value was stored before any target received it.
import type { Entropy } from "../../base/entropy.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { WaitOptions } from "../../core/consensus/raft-group.ts";
import {
  rotationDueAt,
  rotationSteps,
  unfinishedVersion,
  type RotationRun,
  type RotationStep,
  type SecretRotation,
} from "../../core/secrets/rotation.ts";
import { begun, stepped } from "../../core/secrets/rotation-progress.ts";
import { currentLabel, type SecretRecord, type SecretTarget } from "../../core/secrets/secret.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { changeRotation, type PlannedRotation } from "./operations/change-rotation.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { type ServiceDeps, requireKeyring } from "../../core/services/deps.ts";
import { findRotationFunction, type FunctionPlace } from "./operations/rotation-functions.ts";
import {
  misconfigured,
  RotationError,
  type RotationCall,
  type RotationFunction,
} from "./functions/rotation-function.ts";
import { HostedSecrets, inNameOf, OvertakenError, requireUnderWay } from "./hosted-secrets.ts";
import { afterFailure, isLate, nextAttempt, stepFailure } from "./run-outcome.ts";
import { waitForCopies } from "./strict-arrival.ts";
import { isAccountProven, putFollowUp } from "../../core/services/follow-ups.ts";
import { jobCall } from "../../core/services/background-job.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { waitsForAllObjections } from "./subject.ts";

export interface RotationHost {
  readonly services: ServiceDeps;
  /** Creates the caller for one call that the node makes as itself. */
  readonly caller: (options: WaitOptions) => Caller;
  readonly functionAt: (place: FunctionPlace) => RotationFunction;
  /** Calls `callback` after `ms`. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  readonly onEvent: (event: RotationEvent) => void;
  /** Called with errors that no rotation function should throw. */
  readonly onInternalError: (error: unknown) => void;
}

type RotationOutcome = "RotationStarted" | "RotationSucceeded" | "RotationFailed";

/** The start or outcome of an attempt, named as in AWS. Each is one line of the audit trail. */
export interface RotationEvent {
  readonly name: `${"" | "Test"}${RotationOutcome}`;
  /** The ARN of the secret. */
  readonly SecretId: string;
  readonly versionId: string;
  readonly attempt: number;
  readonly errorMessage?: string;
}

const timeoutMs = 10_000;

/**
 * Runs the secret's due attempt, if any. Resolves when the attempt ends, even if it failed: the
 * secret's record has the outcome. Throws `RefusedError` if that could not be committed.
 */
export async function runRotation(
  host: RotationHost,
  target: SecretTarget,
  signal: AbortSignal,
): Promise<void> {
  const taken = await takeOn(host, target);
  if (taken === undefined) return;
  const { attempt, rotation } = taken;
  const secrets = hostedSecrets(host, target, taken);
  const arrival = { view: () => host.services.group.view, later: host.later };
  emit(host, target, { attempt, outcome: "RotationStarted" });
  let warning: string | undefined;
  try {
    const steps = stepsOf(functionOf(host, rotation), {
      secretArn: target.arn,
      clientRequestToken: attempt.versionId,
      signal,
      secrets,
      confirm: (change) => secrets.confirmTelling(change),
      isTargetUntouched: attempt.toldAt === undefined,
      isAccountProven: isAccountProven(host.services.group.view, target.name),
      warn: (message) => (warning = message),
      metadata: rotation.partner?.metadata,
      rotationToken: attempt.rotationToken,
    });
    const due = attempt.purpose === "test" ? (["test"] as const) : rotationSteps;
    for (const step of due) {
      if (step === "set") await waitForCopies(arrival, target, attempt, signal);
      await secrets.confirm();
      await steps[step]();
      await stepDone(host, target, { attempt, step, warning });
      warning = undefined;
    }
    await requireFinished(host, target, { attempt, secrets });
    emit(host, target, { attempt, outcome: "RotationSucceeded" });
  } catch (error) {
    // An attempt that was aborted or superseded must not record a failure.
    if (error instanceof OvertakenError) reportIfSucceeded(host, target, attempt);
    else if (!signal.aborted) await noteFailure(host, target, { attempt, error });
  }
}

function emit(
  { onEvent }: RotationHost,
  { arn }: SecretTarget,
  {
    outcome,
    attempt: run,
    ...reported
  }: Pick<RotationEvent, "errorMessage"> & {
    readonly outcome: RotationOutcome;
    readonly attempt: RotationRun;
  },
): void {
  const { versionId, attempt, purpose } = run;
  const name = purpose === "test" ? (`Test${outcome}` as const) : outcome;
  onEvent({ ...reported, name, SecretId: arn, versionId, attempt });
}

/** Reports success if this attempt did complete: the response to its last change may be lost. */
function reportIfSucceeded(host: RotationHost, target: SecretTarget, attempt: RotationRun): void {
  const run = host.services.group.view.secret(target.name)?.rotation?.run;
  const isSame = run?.startedAt === attempt.startedAt && run.attempt === attempt.attempt;
  if (isSame && run.state === "succeeded") {
    emit(host, target, { attempt, outcome: "RotationSucceeded" });
  }
}

interface TakenOn {
  readonly attempt: RotationRun;
  readonly rotation: SecretRotation;
  readonly isLate: boolean;
}

async function takeOn(host: RotationHost, target: SecretTarget): Promise<TakenOn | undefined> {
  const { entropy } = host.services;
  const [rotationToken, random] = [entropy.uuid(), entropy.below(1_000) / 1_000];
  let rotation: SecretRotation | undefined;
  let wasLate = false;
  await changeRotation(ownCall(host), target, (secret, now) => {
    const due = dueRotation(secret, now, entropy);
    const planned = due?.run && nextAttempt(due, due.run, { now, rotationToken, draw: random });
    rotation = planned?.rotation;
    wasLate = due?.run !== undefined && isLate(due.run);
    return planned;
  });
  const attempt = rotation?.run;
  if (rotation === undefined || attempt === undefined) return undefined;
  if (attempt.state === "running") return { attempt, rotation, isLate: wasLate };
  emit(host, target, { attempt, outcome: "RotationFailed", errorMessage: attempt.problem ?? "" });
  return undefined;
}

/** Returns the due rotation with a run to claim: the one in progress, or else a new one. */
function dueRotation(
  secret: SecretRecord,
  now: EpochMs,
  entropy: Pick<Entropy, "uuid">,
): SecretRotation | undefined {
  const { rotation, deletion } = secret;
  const dueAt = rotationDueAt(secret);
  if (rotation === undefined || deletion !== undefined) return undefined;
  if (dueAt === undefined || dueAt > now) return undefined;
  if (rotation.run?.state === "running") return rotation;
  const versionId = unfinishedVersion(secret) ?? entropy.uuid();
  const isScheduled = waitsForAllObjections(secret);
  return begun(rotation, { versionId, purpose: "rotation", isScheduled, now });
}

/** Throws `RotationError`. */
export function functionOf(
  { services, functionAt }: RotationHost,
  { functionArn }: SecretRotation,
): RotationFunction {
  const { group, identity, functionRules } = services;
  const place = findRotationFunction({ view: group.view, identity, functionRules }, functionArn);
  if (place !== undefined) return functionAt(place);
  throw misconfigured(
    `The rotation function ${functionArn} does not exist. Register it, or choose another.`,
  );
}

function stepsOf(
  each: RotationFunction,
  call: RotationCall,
): Readonly<Record<RotationStep, () => Promise<void>>> {
  return {
    create: () => each.createSecret(call),
    set: () => each.setSecret(call),
    test: () => each.testSecret(call),
    finish: () => each.finishSecret(call),
  };
}

interface DoneStep {
  readonly attempt: RotationRun;
  readonly step: RotationStep;
  readonly warning: string | undefined;
}

/** Commits progress, except after the last step, which may already have ended the rotation. */
async function stepDone(
  host: RotationHost,
  target: SecretTarget,
  { attempt, step, warning }: DoneStep,
): Promise<void> {
  const next = rotationSteps[rotationSteps.indexOf(step) + 1];
  if (next === undefined || attempt.purpose === "test") return;
  await changeRotation(ownCall(host), target, (secret): PlannedRotation => {
    const { rotation, run } = requireUnderWay(secret, attempt);
    return {
      rotation: stepped(rotation, run, next),
      note: { outcome: "done", run, reason: warning },
    };
  });
  if (step === "test") await noteWarning(host, target, warning);
}

/** `doctor` shows the warning until an operator dismisses it, or a later rotation has none. */
async function noteWarning(
  host: RotationHost,
  { name }: SecretTarget,
  warning: string | undefined,
): Promise<void> {
  const [{ view }, { followUp }, id] = [host.services.group, recordTables, `address:${name}`];
  if (warning === undefined && !view.record({ table: followUp.name, id })) return;
  await changeRecords(ownCall(host), (records) => {
    const message = `The rotation of ${name} may have locked programs out. ${warning}`;
    const remedy = "Give that address the secret's current password.";
    if (warning === undefined) records.remove(followUp, id);
    else putFollowUp(records, id, { secret: name, message, remedy, isError: true });
  });
}

/**
 * AWS: a rotation has succeeded when AWSCURRENT is on its version. An external function only moves
 * the label, so this checks the label and completes the rotation.
 */
async function requireFinished(
  host: RotationHost,
  { name }: SecretTarget,
  { attempt, secrets }: { readonly attempt: RotationRun; readonly secrets: HostedSecrets },
): Promise<void> {
  const secret = host.services.group.view.secret(name);
  if (secret?.rotation?.run?.state !== "running") return;
  if (attempt.purpose === "rotation" && !isCurrent(secret, attempt)) {
    const problem =
      "The function did not move AWSCURRENT to the new version. Check its finishSecret step.";
    throw new RotationError("transport", problem);
  }
  await secrets.finish();
}

function isCurrent({ labels }: SecretRecord, { versionId }: RotationRun): boolean {
  return labels.get(currentLabel) === versionId;
}

async function noteFailure(
  host: RotationHost,
  target: SecretTarget,
  { attempt, error }: { readonly attempt: RotationRun; readonly error: unknown },
): Promise<void> {
  const isForeseen = error instanceof RotationError || error instanceof RefusedError;
  if (!isForeseen) host.onInternalError(error);
  const failure = stepFailure(error);
  const { entropy } = host.services;
  const [newVersionId, random] = [entropy.uuid(), entropy.below(1_000) / 1_000];
  try {
    await changeRotation(ownCall(host), target, (secret, now) => {
      const { rotation, run } = requireUnderWay(secret, attempt);
      const planned = afterFailure(rotation, run, { ...failure, now, newVersionId, draw: random });
      const after = planned.rotation.run;
      if (after?.state !== "failed") return planned;
      const flagged = { ...after, isTakenBack: failure.failure === "taken_back" };
      return { ...planned, rotation: { ...planned.rotation, run: flagged } };
    });
    emit(host, target, { attempt, outcome: "RotationFailed", errorMessage: failure.problem });
  } catch (late) {
    if (!(late instanceof OvertakenError)) throw late;
    reportIfSucceeded(host, target, attempt);
  }
}

function hostedSecrets(
  host: RotationHost,
  target: SecretTarget,
  { attempt, rotation, isLate }: TakenOn,
): HostedSecrets {
  return new HostedSecrets({
    target,
    attempt,
    isLate,
    ownCall: () => ownCall(host),
    callInName: () => inNameOf(authorizedCall(host), rotation),
  });
}

/** Creates a call that bypasses authorization, for access to the secret being rotated. */
export function ownCall(host: RotationHost, limitMs = timeoutMs): OperationCall {
  return callOf(host, { ...host.services, authorize: () => undefined }, limitMs);
}

export function authorizedCall(host: RotationHost, limitMs = timeoutMs): OperationCall {
  return callOf(host, host.services, limitMs);
}

/** Throws `node_locked`. */
function callOf(host: RotationHost, services: ServiceDeps, limitMs: number): OperationCall {
  requireKeyring(services.keys);
  return jobCall({ services, caller: host.caller }, limitMs);
}

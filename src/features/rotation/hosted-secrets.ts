// Secret access for built-in rotation functions. A function has full access to the secret being
// rotated, and reads other secrets with the permissions of the principal who configured it.
import { RefusedError, type RefusalCode } from "../../contract/errors/errors.ts";
import { labelsOn } from "../../core/secrets/labels.ts";
import {
  emptyVersion,
  type RotationRun,
  type SecretRotation,
} from "../../core/secrets/rotation.ts";
import {
  currentLabel,
  pendingLabel,
  type SecretRecord,
  type SecretTarget,
} from "../../core/secrets/secret.ts";
import { versionsUnderOtherKeys } from "../../core/services/keys/key-of-secret.ts";
import { callWith, type OperationCall } from "../../core/services/operation-call.ts";
import { principalIn, decodeOrigin } from "../../core/services/principal-codec.ts";
import { changeRotation } from "./operations/change-rotation.ts";
import { updateSecretVersionStage } from "../../core/services/secrets/change-secret.ts";
import { findSecret } from "../../core/services/secrets/find-secret.ts";
import { getRandomPassword, getSecretValue } from "../../core/services/secrets/read-secret.ts";
import { putSecretValue } from "../../core/services/secrets/write-secret.ts";
import {
  misconfigured,
  RotationError,
  type PasswordWish,
  type SecretsPort,
  type StageChange,
  type VersionSelection,
} from "./functions/rotation-function.ts";
import { afterSuccess, beforeTargetChange } from "./run-outcome.ts";
import { enforce, perform } from "../../core/services/requirements.ts";
import { secretRequirements as table, toRotate } from "../../core/services/secrets/requirements.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export interface HostedSecretsDeps {
  readonly target: SecretTarget;
  /** Creates a call that bypasses authorization. Each call has its own deadline. */
  readonly ownCall: () => OperationCall;
  /** Creates a call authorized as the principal who configured the rotation. */
  readonly callInName: () => OperationCall;
  /** Absent for a check, which changes nothing. */
  readonly attempt: RotationRun | undefined;
  /** The attempt is past its deadline, and may only probe which value the target has. */
  readonly isLate?: boolean;
  /** The value that a check uses as the current one. The function then gets no stored version. */
  readonly unsaved?: string | undefined;
}

/** Errors that `getSecretValue` reports as `undefined`. */
const absences: ReadonlySet<RefusalCode> = new Set([
  "secret_not_found",
  "version_not_found",
  "label_not_found",
  "label_not_on_version",
]);

export class HostedSecrets implements SecretsPort {
  readonly #deps: HostedSecretsDeps;

  constructor(deps: HostedSecretsDeps) {
    this.#deps = deps;
  }

  async getSecretValue(
    secretId: string,
    selection: VersionSelection = {},
  ): Promise<string | undefined> {
    const { target, ownCall, callInName, unsaved } = this.#deps;
    if (unsaved !== undefined && secretId === target.arn) {
      return selection.versionStage === currentLabel ? unsaved : undefined;
    }
    const call = secretId === target.arn ? ownCall() : callInName();
    const request = { secretId, ...selection };
    try {
      const { secretString } = await call.deps.trail.recorded(
        "GetSecretValue",
        call.caller,
        request,
        (caller) =>
          perform(
            callWith(call, { caller }),
            { name: "GetSecretValue", table, handler: getSecretValue },
            request,
          ),
      );
      return secretString;
    } catch (error) {
      if (error instanceof RefusedError && absences.has(error.refusal.code)) return undefined;
      throw error;
    }
  }

  /** Also throws `OvertakenError`: a stale write would take AWSPENDING from a newer version. */
  async putSecretValue(
    clientRequestToken: string,
    secretString: string,
    versionStages: readonly string[],
  ): Promise<void> {
    const { target, ownCall } = this.#deps;
    await this.confirm();
    this.#requireKeyAccess();
    const request = { secretId: target.arn, clientRequestToken, secretString, versionStages };
    const call = ownCall();
    await call.deps.trail.recorded("PutSecretValue", call.caller, request, (caller) =>
      perform(
        callWith(call, { caller }),
        { name: "PutSecretValue", table, handler: putSecretValue },
        request,
      ),
    );
  }

  async describeVersions(): Promise<ReadonlyMap<string, readonly string[]>> {
    const { target, ownCall } = this.#deps;
    const secret = await currentSecret(ownCall(), target);
    const withValue = [...secret.versions.keys()].map(
      (versionId) => [versionId, labelsOn(secret.labels, versionId)] as const,
    );
    const empty = emptyVersion(secret);
    const all = empty === undefined ? withValue : [...withValue, [empty, [pendingLabel]] as const];
    return new Map(all.reverse());
  }

  /** Moving AWSCURRENT to the attempt's version also completes the rotation, in one command. */
  async updateVersionStage(change: StageChange): Promise<void> {
    const { target, ownCall, attempt } = this.#deps;
    const { versionStage, moveToVersionId, removeFromVersionId } = change;
    if (versionStage === currentLabel && moveToVersionId === attempt?.versionId) {
      await this.finish();
      return;
    }
    await this.confirm();
    const request = { secretId: target.arn, versionStage, moveToVersionId, removeFromVersionId };
    await perform(
      ownCall(),
      { name: "UpdateSecretVersionStage", table, handler: updateSecretVersionStage },
      request,
    );
  }

  async getRandomPassword(wish: PasswordWish): Promise<string> {
    const { randomPassword = "" } = await perform(
      this.#deps.ownCall(),
      { name: "GetRandomPassword", table, handler: getRandomPassword },
      wish,
    );
    return randomPassword;
  }

  /** Confirms with a quorum that this attempt is still the active one. Throws `OvertakenError`. */
  async confirm(): Promise<void> {
    const { target, ownCall, attempt } = this.#deps;
    const secret = await currentSecret(ownCall(), target);
    if (attempt !== undefined) requireUnderWay(secret, attempt);
  }

  /**
   * Like `confirm`, for use just before the target is changed. Also commits, once, that the target
   * may have the new value from now on. Throws `RotationError` if it is too late to change it.
   */
  async confirmTelling(change?: "again"): Promise<void> {
    const { target, ownCall, attempt } = this.#deps;
    const isLate = this.#deps.isLate === true && change !== "again";
    if (attempt === undefined) return;
    const call = ownCall();
    await changeRotation(call, target, (secret, now) => {
      const { rotation, run } = requireUnderWay(secret, attempt);
      return beforeTargetChange(rotation, run, { now, isLate });
    });
  }

  /** Rotation decrypts without authorization, but changing keys needs the principal's access. */
  #requireKeyAccess(): void {
    const { target, ownCall, callInName } = this.#deps;
    const own = ownCall();
    const secret = own.deps.group.view.secret(target.name);
    if (secret === undefined || versionsUnderOtherKeys(own, secret).length === 0) return;
    try {
      const call = callInName();
      enforce(call, toRotate(call, secret));
    } catch (error) {
      if (!(error instanceof RefusedError || error instanceof RotationError)) throw error;
      throw misconfigured(
        "The value is encrypted under a key that is no longer the secret's, and the principal " +
          "who configured the rotation may not decrypt it. Re-encrypt it with " +
          `${quotedCommand("secret update", "NAME", { kmsKey: "KEY" })}, then rotate again.`,
      );
    }
  }

  /** Completes the rotation and makes its version current. Throws `OvertakenError`. */
  async finish(): Promise<void> {
    const { target, ownCall, attempt } = this.#deps;
    if (attempt === undefined) return;
    await changeRotation(ownCall(), target, (secret, now) => {
      const { rotation, run } = requireUnderWay(secret, attempt);
      return afterSuccess(rotation, run, now);
    });
  }
}

async function currentSecret(call: OperationCall, { arn }: SecretTarget): Promise<SecretRecord> {
  await call.deps.group.readBarrier(call.caller);
  return findSecret(call, arn);
}

/** For example, after a failover, if a principal of another region configured the rotation. */
const isUnreachable =
  "The rotation reads another secret, but no principal of this region configured it. Abandon " +
  `the rotation, then run ${quotedCommand("secret rotate", "NAME", { function: "FUNCTION" })}.`;

/** Returns the call as the principal who configured the rotation. Throws `RotationError`. */
export function inNameOf(
  { deps, caller, keyring }: OperationCall,
  { principal: written }: SecretRotation,
): OperationCall {
  const principal = principalIn(written);
  if (principal === undefined) throw misconfigured(isUnreachable);
  const { requestId, deadlineMs, signal } = caller;
  return {
    deps,
    caller: { requestId, deadlineMs, signal, principal, ...decodeOrigin(written) },
    keyring,
  };
}

/** The attempt was superseded, or the rotation has ended. The attempt must simply stop. */
export class OvertakenError extends Error {
  override readonly name = "OvertakenError";
}

/** Returns the current run if `attempt` is still in progress. Otherwise throws `OvertakenError`. */
export function requireUnderWay(
  { rotation, deletion }: SecretRecord,
  attempt: RotationRun,
): { readonly rotation: NonNullable<SecretRecord["rotation"]>; readonly run: RotationRun } {
  const run = rotation?.run;
  const isSame =
    run?.state === "running" &&
    run.startedAt === attempt.startedAt &&
    run.attempt === attempt.attempt &&
    run.versionId === attempt.versionId;
  if (!isSame || rotation === undefined || deletion !== undefined) {
    throw new OvertakenError("the rotation is no longer this attempt's");
  }
  return { rotation, run };
}

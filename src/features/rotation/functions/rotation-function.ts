// The contract between the leader and a function that changes one kind of credential, in the four
// steps of AWS Secrets Manager. Any step may be repeated after a crash, a timeout or an election.
import type { Objection } from "../shared/objections.ts";

/** Rotates one kind of credential. */
export interface RotationFunction {
  readonly name: string;

  /** Stores the next value under AWSPENDING, unless the version already has one. */
  createSecret(call: RotationCall): Promise<void>;

  /** Changes the target so that it accepts the pending value. */
  setSecret(call: RotationCall): Promise<void>;

  /** Proves that the pending value works. */
  testSecret(call: RotationCall): Promise<void>;

  /** Moves AWSCURRENT to the pending version. */
  finishSecret(call: RotationCall): Promise<void>;

  /**
   * A dry run: tests what a rotation will need, with the current value, and leaves the target
   * unchanged. Reports problems as findings, and throws only if `signal` aborts.
   */
  check?(call: CheckCall): Promise<readonly Finding[]>;

  /** Tries the current value at the target, and changes nothing. Throws `RotationError`. */
  tryCurrent?(call: CheckCall, instead?: string): Promise<LoginState>;
}

export interface LoginState {
  /** `repairable`: it is rejected, and the secret names a superuser. */
  readonly verdict: "works" | "rejected" | "repairable" | "unreachable" | "untried";
  readonly reason?: string | undefined;
}

export interface CheckCall {
  /** The full ARN, as AWS hands it to a rotation function. */
  readonly secretArn: string;
  /** Aborts the step. Each step also times out after 30 seconds. */
  readonly signal: AbortSignal;
  readonly secrets: SecretsPort;
  /** The check must not create a temporary user. */
  readonly isReadOnly?: boolean | undefined;
  /** AWS: ExternalSecretRotationMetadata. Settings for a secret whose value has no fields. */
  readonly metadata?: readonly { readonly key: string; readonly value: string }[] | undefined;
}

export interface RotationCall extends CheckCall {
  /** The id of the version that is pending. */
  readonly clientRequestToken: string;
  /**
   * Call just before changing the target. Throws if this attempt has been superseded: a leader that
   * was paused must not set a password that a later rotation has replaced. Pass `again` to repeat a
   * value that the target already has, which is allowed after the deadline.
   */
  readonly confirm?: ((change?: "again") => Promise<void>) | undefined;
  /**
   * No earlier attempt has sent this version to the target. A function then need not try the
   * pending password first: that failed login would count toward the account's lockout.
   */
  readonly isTargetUntouched?: boolean | undefined;
  /**
   * The current value was the account's before a restore or a failover, so the superuser may set a
   * new password although no version logs in.
   */
  readonly isAccountProven?: boolean | undefined;
  /**
   * Notes in the history where the old password may still work, although the rotation finishes.
   * `doctor` also reports a message of `testSecret`.
   */
  readonly warn?: ((message: string) => void) | undefined;
  /** AWS: RotationToken. External functions pass it to PutSecretValue. */
  readonly rotationToken?: string | undefined;
}

/** The result of one part of a check. */
export interface Finding {
  readonly verdict: "works" | "fails" | "untried";
  /** A message that says what was tested and the outcome. Never contains a password. */
  readonly sentence: string;
  readonly objection?: Objection;
  /** A client stops a set-up unless the user accepts the finding by this name. */
  readonly risk?: string;
  readonly hasMoved?: true;
}

/**
 * How a step can fail.
 *
 * - `transport`: the target was unreachable, did not respond, or does not know the value yet. It
 *   may have accepted the value, so retry with the same one and never replace it.
 * - `refused`: the target rejected this value and did not store it. Another value may work.
 * - `misconfigured`: retrying cannot help. An operator must act.
 * - `kept`: the target does not have the value and must no longer be sent it. `confirm` throws this
 *   when a rotation has run out of time.
 * - `taken_back`: like `kept`, but the target had the value for a moment. Each further try would
 *   interrupt logins, so the rotation waits for an operator.
 */
export type RotationFailure = "transport" | "refused" | "misconfigured" | "kept" | "taken_back";

/**
 * Why a login failed, when the password was not the cause.
 *
 * - `blocked`: the server verified the password and then denied the session (locked, at its limit).
 * - `barred`: the server did not get as far as the password (a host rule, a lockout).
 */
export type LoginObstacle = "blocked" | "barred";

/** Why a step failed. The message is for operators and logs, and never contains a password. */
export class RotationError extends Error {
  override readonly name = "RotationError";
  readonly failure: RotationFailure;
  readonly obstacle: LoginObstacle | undefined;

  constructor(failure: RotationFailure, message: string, obstacle?: LoginObstacle) {
    super(message);
    this.failure = failure;
    this.obstacle = obstacle;
  }
}

/** Whether repeating the same request cannot help. */
export function isLasting(error: unknown): error is RotationError {
  return error instanceof RotationError && error.failure === "misconfigured";
}

/** Whether the server turned a login down, as opposed to being unreachable or unusable. */
export function isLoginRejection(error: unknown): error is RotationError {
  if (!(error instanceof RotationError)) return false;
  return error.failure === "refused" || error.obstacle !== undefined;
}

/** For `catch`, where the account may lack a privilege that is not essential. */
export function ignoreLasting(error: unknown): undefined {
  if (!isLasting(error)) throw error;
  return undefined;
}

/** The five calls that AWS's rotation functions make. Errors are `RefusedError`. */
export interface SecretsPort {
  /**
   * AWS: GetSecretValue, of AWSCURRENT by default. If `selection` has both fields, the version must
   * have that label. Undefined if there is no such secret, version, label or SecretString.
   */
  getSecretValue(secretId: string, selection?: VersionSelection): Promise<string | undefined>;

  /** AWS: PutSecretValue, to the secret that is being rotated. */
  putSecretValue(
    clientRequestToken: string,
    secretString: string,
    versionStages: readonly string[],
  ): Promise<void>;

  /**
   * AWS: ListSecretVersionIds, of the secret that is being rotated: its versions, newest first, and
   * their labels. Versions without a label may be omitted, as in DescribeSecret.
   */
  describeVersions(): Promise<ReadonlyMap<string, readonly string[]>>;

  /** AWS: UpdateSecretVersionStage, of the secret that is being rotated. */
  updateVersionStage(change: StageChange): Promise<void>;

  /** AWS: GetRandomPassword. */
  getRandomPassword(wish: PasswordWish): Promise<string>;
}

export interface VersionSelection {
  readonly versionId?: string | undefined;
  readonly versionStage?: string | undefined;
}

export interface StageChange {
  readonly versionStage: string;
  readonly moveToVersionId?: string | undefined;
  readonly removeFromVersionId?: string | undefined;
}

export interface PasswordWish {
  readonly passwordLength: number;
  readonly excludeCharacters: string;
  readonly excludeLowercase?: boolean;
  readonly excludeUppercase?: boolean;
  readonly excludeNumbers?: boolean;
  readonly excludePunctuation?: boolean;
}

export function misconfigured(message: string): RotationError {
  return new RotationError("misconfigured", message);
}

// The contract between the leader and a function that changes one kind of credential, in the four
// steps of AWS Secrets Manager. Any step may be repeated after a crash, a timeout or an election.
import { RefusedError, type RefusalCode } from "../../contract/errors/errors.ts";

/** One kind of credential that holdfast can rotate. */
export interface RotationFunction {
  readonly name: string;

  /** Puts the next value under AWSPENDING, unless it is there. */
  createSecret(call: RotationCall): Promise<void>;

  /** Teaches the credential's home to accept the pending value. */
  setSecret(call: RotationCall): Promise<void>;

  /** Proves that the pending value works. */
  testSecret(call: RotationCall): Promise<void>;

  /** Moves AWSCURRENT to the pending version. */
  finishSecret(call: RotationCall): Promise<void>;

  /**
   * Tries beforehand what a rotation will need, with the current value, and leaves the target as it
   * was. What is wrong is a finding; only a `signal` that fires is thrown.
   */
  check?(call: CheckCall): Promise<readonly Finding[]>;
}

export interface CheckCall {
  /** The full ARN, as AWS hands it to a rotation function. */
  readonly secretArn: string;
  /** Ends the step. Each step also has an end of its own, 30 seconds after it began. */
  readonly signal: AbortSignal;
  readonly secrets: SecretsPort;
  /** AWS: ExternalSecretRotationMetadata. Settings for a secret whose value has no fields. */
  readonly metadata?: readonly { readonly key: string; readonly value: string }[] | undefined;
}

export interface RotationCall extends CheckCall {
  /** The id of the version that is pending. */
  readonly clientRequestToken: string;
  /**
   * Called right before the target is changed. Throws when this run has been overtaken: a leader
   * that was paused must not set a password that a later rotation has replaced. `again`: with the
   * value that it has already, which is never too late.
   */
  readonly confirm?: ((change?: "again") => Promise<void>) | undefined;
  /**
   * No earlier attempt has sent this version to the target. A function then need not try the
   * pending password first: that failed login would count toward the account's lockout.
   */
  readonly isTargetUntouched?: boolean | undefined;
  /** AWS: RotationToken. Functions elsewhere hand it on with PutSecretValue. */
  readonly rotationToken?: string | undefined;
}

/** One thing that a check looked at. */
export interface Finding {
  readonly verdict: "works" | "fails" | "untried";
  /** What was looked at, and what came of it, for a person. Never a password. */
  readonly sentence: string;
}

/**
 * What can come of a step that fails.
 *
 * - `transport`: the target was not reached, or did not answer, or does not know the value yet. Try
 *   again with the same value: it may have been taken. Never put another in its place.
 * - `refused`: the target will not have this value, and has not taken it. Another may do.
 * - `misconfigured`: trying again helps nobody. A person must act.
 * - `kept`: the target has not taken the value, and is not to be given it any more. This is what
 *   `confirm` throws when a rotation has run out of time.
 */
export type RotationFailure = "transport" | "refused" | "misconfigured" | "kept";

/**
 * Why a login failed, when the password was not the cause.
 *
 * - `blocked`: the server verified the password and then denied the session (locked, at its limit).
 * - `barred`: the server did not get as far as the password (a host rule, a lockout).
 */
export type LoginObstacle = "blocked" | "barred";

/** Why a step failed. The message is for people and logs, and never holds a password. */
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
   * AWS: GetSecretValue, of AWSCURRENT unless told otherwise. With both members, the version must
   * have that label. Undefined when there is no such secret, version or label, or no text in it.
   */
  getSecretValue(secretId: string, selection?: VersionSelection): Promise<string | undefined>;

  /** AWS: PutSecretValue, to the secret that is being rotated. */
  putSecretValue(
    clientRequestToken: string,
    secretString: string,
    versionStages: readonly string[],
  ): Promise<void>;

  /**
   * AWS: ListSecretVersionIds, of the secret that is being rotated: its versions, the newest first,
   * and their labels. Those without one may be missing, as from DescribeSecret.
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

const transientCodes: ReadonlySet<RefusalCode> = new Set([
  "no_leader",
  "outcome_unknown",
  "timed_out",
  "low_space",
  "upgrade_under_way",
  "records_changed",
  "overloaded",
  "rate_exceeded",
  "node_locked",
  "audit_unavailable",
]);

/** Whether the region rejected a request that is worth repeating. */
export function isTransient(error: unknown): boolean {
  return error instanceof RefusedError && transientCodes.has(error.refusal.code);
}

export function misconfigured(message: string): RotationError {
  return new RotationError("misconfigured", message);
}

// What a rotation function may ask of the secrets manager: the same five calls that AWS's own
// rotation functions make. Refusals are thrown as `RefusedError`.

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

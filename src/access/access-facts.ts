// What a decision can rest on, as plain facts: who asks, from where, for what, and about which
// secret. Whoever has the request collects them; nothing here looks anything up.
import type { PolicyCaller } from "./policy-principal.ts";
import type { Claims, WebIdentity } from "./web-identity.ts";

export interface AccessFacts {
  readonly caller: CallerFacts;
  readonly connection: ConnectionFacts;
  readonly request: RequestFacts;
  /**
   * Absent for an operation without one, and for a secret that is not there. A secret that is
   * about to be made is given as it is to be, with its tags.
   */
  readonly secret?: SecretFacts | undefined;
}

export interface FactTag {
  readonly key?: string | undefined;
  readonly value?: string | undefined;
}

export interface CallerFacts extends PolicyCaller {
  /** Of an IAM user only. */
  readonly userName?: string | undefined;
  /** Of a session, the ARN of its role with its path, where it is known. */
  readonly roleArn?: string | undefined;
  readonly tags?: readonly FactTag[] | undefined;
  /** When temporary credentials were made; absent for lasting ones. Milliseconds since 1970. */
  readonly tokenIssuedAt?: number | undefined;
  /** When a second factor was shown; absent when none was. */
  readonly secondFactorAt?: number | undefined;
  readonly sourceIdentity?: string | undefined;
  /** Of the holder of an OIDC token, and of the session that it started. */
  readonly webIdentity?: WebIdentity | undefined;
  /** Of the holder only: a session does not keep them. */
  readonly claims?: Claims | undefined;
}

export interface ConnectionFacts {
  readonly region: string;
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly isSecure: boolean;
  /** Absent where there is no network between the caller and the node. */
  readonly sourceIp?: string | undefined;
  readonly userAgent?: string | undefined;
}

/** The members of a request that policies know of; a request has more, and mostly few of these. */
export interface RequestFacts {
  readonly name?: string | undefined;
  readonly description?: string | undefined;
  readonly type?: string | undefined;
  readonly kmsKeyId?: string | undefined;
  /** What `kmsKeyId` names, which is not in the request itself. */
  readonly kmsKeyArn?: string | undefined;
  readonly tags?: readonly FactTag[] | undefined;
  readonly tagKeys?: readonly string[] | undefined;
  /** Of a request that may give tags as well as take them. */
  readonly removeTags?: readonly string[] | undefined;
  readonly addReplicaRegions?: readonly { readonly region?: string | undefined }[] | undefined;
  readonly forceOverwriteReplicaSecret?: boolean | undefined;
  readonly versionId?: string | undefined;
  readonly versionStage?: string | undefined;
  readonly recoveryWindowInDays?: number | undefined;
  readonly forceDeleteWithoutRecovery?: boolean | undefined;
  readonly blockPublicPolicy?: boolean | undefined;
  readonly rotationLambdaArn?: string | undefined;
  readonly externalSecretRotationRoleArn?: string | undefined;
  readonly rotationRules?: object | undefined;
  readonly rotateImmediately?: boolean | undefined;
  /** Of a session that somebody wants to begin. */
  readonly sessionName?: string | undefined;
  readonly sourceIdentity?: string | undefined;
  readonly transitiveTagKeys?: readonly string[] | undefined;
  /** What a role's owner has given to those who may act as it, to be sure whom they act for. */
  readonly externalId?: string | undefined;
  /** Only where a KMS key is used for a secret: the caller did not ask for it in these words. */
  readonly keyUse?: KeyUseFacts | undefined;
  /** Of a call on a KMS key. */
  readonly keyId?: string | undefined;
  readonly pendingWindowInDays?: number | undefined;
  readonly rotationPeriodInDays?: number | undefined;
  /** The managed policy to attach or detach. */
  readonly policyArn?: string | undefined;
  /** The permissions boundary that the request sets, or else the one that its target has. */
  readonly boundaryArn?: string | undefined;
  readonly [member: string]: unknown;
}

/** What AWS tells KMS of a call that Secrets Manager makes for somebody. */
export interface KeyUseFacts {
  readonly viaService: string;
  readonly secretArn: string;
  readonly secretVersionId: string;
}

/** Also of a KMS key, which has an ARN and tags. */
export interface SecretFacts {
  readonly arn: string;
  readonly tags?: readonly FactTag[] | undefined;
  readonly type?: string | undefined;
  readonly rotationLambdaArn?: string | undefined;
  /** Of a secret that is in several regions only. */
  readonly primaryRegion?: string | undefined;
  /** Of a KMS key only. */
  readonly aliases?: readonly string[] | undefined;
}

// What an audit record tells of one request, or of one thing that a node did by itself: in the
// names of CloudTrail where it has them, so that what reads its records reads ours. Only what is
// listed here is ever written; no value, no token and no key has a place in it.
import type { NodeId } from "../base/ids.ts";

/** Members in the order in which they are written. */
export interface AuditEvent {
  /** ISO 8601, with milliseconds. */
  readonly eventTime: string;
  /** Such as `secretsmanager.amazonaws.com`. */
  readonly eventSource: string;
  /** The operation, or what the node did. */
  readonly eventName: string;
  readonly eventType: "AwsApiCall" | "AwsServiceEvent";
  readonly awsRegion: string;
  readonly recipientAccountId: string;
  readonly sourceIPAddress: string;
  readonly userAgent: string;
  readonly userIdentity: UserIdentity;
  /** By an allow-list for each operation; null when the request did not come so far. */
  readonly requestParameters: AuditFields | null;
  readonly responseElements: AuditFields | null;
  readonly additionalEventData?: AuditFields | undefined;
  /** Absent when the request did what it asked for. */
  readonly errorCode?: string | undefined;
  readonly errorMessage?: string | undefined;
  readonly requestID: string | null;
  readonly eventID: string;
  readonly resources?: readonly AuditedResource[] | undefined;
  readonly readOnly: boolean;
  /** Of callers who came with a certificate of their own. */
  readonly tlsDetails?: { readonly clientCertificate: string } | undefined;
}

export type AuditFields = Readonly<Record<string, unknown>>;

export interface UserIdentity {
  /** `Unknown` for whoever did not prove to be anybody. */
  readonly type: string;
  /** Of a session: its role's unique id, a colon and its name. */
  readonly principalId?: string | undefined;
  readonly arn?: string | undefined;
  readonly accountId?: string | undefined;
  /** As the request had it: public, and proved only if the request was not refused for it. */
  readonly accessKeyId?: string | undefined;
  /** The region that the request was signed for, if this one only stands in for it. */
  readonly signedForRegion?: string | undefined;
  readonly invokedBy?: string | undefined;
  readonly sessionContext?: SessionContext | undefined;
}

/** Which role somebody acted as, and since when. */
export interface SessionContext {
  readonly sessionIssuer: {
    readonly type: "Role";
    readonly principalId: string;
    readonly arn: string;
    readonly accountId: string;
    readonly userName: string;
  };
  readonly attributes: { readonly creationDate: string; readonly mfaAuthenticated: "false" };
}

export interface AuditedResource {
  readonly ARN: string;
  readonly accountId: string;
  readonly type: "AWS::SecretsManager::Secret";
}

/** Whose trail it is. */
export interface TrailHome {
  readonly nodeId: NodeId;
  readonly region: string;
  readonly account: string;
}

// What the audit trail tells of an operation and its answer: which secret, which version, and of
// many secrets that were read at once, each by itself.
import type { AuditFields } from "../audit/audit-event.ts";
import type { Caller } from "../services/authorization/caller.ts";
import {
  accessOperationNames,
  clusterOperationNames,
  isKeyOperation,
  isSecretOperation,
  keyOperationNames,
  operationKind,
  regionOperationNames,
  rotationOperationNames,
  secretOperationNamed,
  type DraftOf,
  type PublicOperationName,
} from "../contract/operations.ts";
import { auditedRequest, fittingText } from "./audited-members.ts";
import type { AuditedRequest, EventSource, RequestOutcome } from "./audited-event.ts";

/** Copies what it tells: the operation may wipe what it is given. */
export function askedBy<Name extends PublicOperationName>(
  operation: Name,
  { principal, requestId, sourceIp, userAgent, accessKeyId, clientCertificate }: Caller,
  draft: DraftOf<Name>,
): AuditedRequest {
  return {
    eventName: operation,
    source: sourceOf(operation),
    readOnly: operationKind(operation) !== "write",
    parameters: auditedRequest(operation, draft),
    principal,
    requestId,
    sourceIp,
    userAgent,
    accessKeyId,
    clientCertificate,
    allowedBy: undefined,
    invokedBy: undefined,
  };
}

export function sourceOf(operation: PublicOperationName | undefined): EventSource {
  if (operation === undefined) return "holdfast";
  if (isKeyOperation(operation)) return "kms.amazonaws.com";
  if (operation === "AssumeRole") return "sts.amazonaws.com";
  return isSecretOperation(operation) ? "secretsmanager.amazonaws.com" : "holdfast";
}

export function publicOperationNamed(text: string): PublicOperationName | undefined {
  const others = [
    ...keyOperationNames,
    ...clusterOperationNames,
    ...rotationOperationNames,
    ...accessOperationNames,
    ...regionOperationNames,
  ];
  return secretOperationNamed(text) ?? others.find((name) => name === text);
}

/** What gRPC has besides the operations, under the names that it has in the trail. */
const otherCalls: ReadonlyMap<string, string> = new Map([
  ["/holdfast.v1.Backup/Create", "CreateBackup"],
  ["/holdfast.v1.Watch/Watch", "Watch"],
  ["/holdfast.v1.Cluster/Status", "Status"],
]);

/** The event of a gRPC path; nothing for a path that somebody made up. */
export function eventNameOf(path: string): string | undefined {
  return otherCalls.get(path) ?? publicOperationNamed(path.slice(path.lastIndexOf("/") + 1));
}

/** As far as answers have them. */
interface Answer {
  readonly arn?: string | undefined;
  readonly name?: string | undefined;
  readonly versionId?: string | undefined;
  readonly deletionDate?: number | undefined;
  readonly keyId?: string | undefined;
  /** Which credentials somebody has from now on. */
  readonly accessKeyId?: string | undefined;
  readonly keyMetadata?: { readonly keyId?: string | undefined } | undefined;
  readonly secretValues?: readonly Answer[] | undefined;
  readonly errors?: readonly BatchError[] | undefined;
}

interface BatchError {
  readonly secretId?: string | undefined;
  readonly errorCode?: string | undefined;
  readonly message?: string | undefined;
}

/** One record, and as with AWS one more for each secret of a BatchGetSecretValue. */
export function answeredWith(
  asked: AuditedRequest,
  response: object,
): readonly (readonly [AuditedRequest, RequestOutcome])[] {
  const answer: Answer = response;
  const { secretValues = [], errors = [] } = answer;
  const own = [asked, toldOf(asked, answer)] as const;
  if (secretValues.length + errors.length === 0) return [own];
  const one: AuditedRequest = { ...asked, eventName: "GetSecretValue", allowedBy: undefined };
  return [
    own,
    ...secretValues.map(
      (value) => [{ ...one, parameters: idOf(value.arn) }, toldOf(one, value)] as const,
    ),
    ...errors.map(
      ({ secretId, errorCode, message = "" }) =>
        [
          { ...one, parameters: idOf(secretId) },
          { refused: { errorCode: errorCode ?? "", errorMessage: fittingText(message) } },
        ] as const,
    ),
  ];
}

function idOf(secretId: string | undefined): AuditFields {
  return { secretId: fittingText(secretId ?? "") };
}

function toldOf({ readOnly }: AuditedRequest, answer: Answer): RequestOutcome {
  const { arn, name, versionId, deletionDate, keyMetadata, keyId = keyMetadata?.keyId } = answer;
  const { accessKeyId } = answer;
  // Some answers say who somebody is.
  const secrets = arn?.startsWith("arn:aws:secretsmanager:") === true ? [arn] : [];
  // CloudTrail tells no answer of a read; which version left, whoever reads this wants to know.
  if (readOnly) {
    const isTold = versionId !== undefined || accessKeyId !== undefined;
    return { secrets, additionalEventData: isTold ? { versionId, accessKeyId } : undefined };
  }
  const date = deletionDate === undefined ? undefined : new Date(deletionDate).toISOString();
  const told = { arn, name, versionId, keyId, deletionDate: date };
  const isEmpty = Object.values(told).every((member) => member === undefined);
  return { secrets, responseElements: isEmpty ? undefined : told };
}

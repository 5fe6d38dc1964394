// Builds the audit record of a request and its outcome, in CloudTrail's format.
import type { AuditedResource, AuditEvent, AuditFields } from "../audit/audit-event.ts";
import type { Principal } from "../access/principal.ts";
import { identityOf } from "./audited-identity.ts";
import { secretNameIn } from "../../base/arn.ts";
import type { Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";
import type { DraftChange } from "../../contract/batch.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { Origin, Caller, RequestSubject } from "../services/authorization/caller.ts";
import type { ApiErrors } from "./api-request.ts";
import { decisionIn } from "./auth/authenticator.ts";
import { internalError, wireStatus } from "./wire-status.ts";
import { auditedDryRun, auditedRequest, fittingText, idOf } from "./audited-parameters.ts";
import {
  callNames,
  operationKind,
  operations,
  publicOperationNamed,
  type DraftOf,
  type PublicOperationName,
  type ResponseOf,
} from "../../contract/operations.ts";

export interface EventDeps {
  readonly region: string;
  readonly account: string;
  readonly clock: Pick<Clock, "now">;
  readonly entropy: Pick<Entropy, "uuid">;
}

/** What is known about a request, at whichever stage it ended. */
export interface AuditedRequest extends Origin {
  /** This is true if the secrets of a dry run may share records. */
  readonly isCompact?: true;
  /** Undefined if the request names no known operation. */
  readonly eventName: string | undefined;
  readonly requestId: string;
  readonly principal?: Principal | undefined;
  readonly parameters?: AuditFields | undefined;
  readonly readOnly: boolean;
  /** The policy statement that allowed the request. */
  readonly allowedBy?: string | undefined;
  /** The access request whose grant allowed it, or a part of it. */
  readonly accessRequestId?: string | undefined;
  /** The `eventID` of an earlier record of this request, whose outcome did not happen. */
  readonly supersedes?: string | undefined;
  readonly source: EventSource;
  /** The internal service that made the call, for itself or on behalf of `principal`. */
  readonly invokedBy?: EventSource | undefined;
  /** What the authorization checks applied to. Filled in while the request runs. */
  readonly subject?: RequestSubject | undefined;
  /** The changes of a batch. Only fields that the `audit` columns list are recorded. */
  readonly changes?: readonly DraftChange[] | undefined;
  /** Present for a failed request of an API that has its own names for errors. */
  readonly errors?: ApiErrors | undefined;
}

/** The AWS service that defines the operation, or "holdfast" if none does. */
export type EventSource =
  | "secretsmanager.amazonaws.com"
  | "kms.amazonaws.com"
  | "sts.amazonaws.com"
  | "holdfast";

export interface RequestOutcome {
  readonly error?: unknown;
  /** Replaces `error` for a failed item that a successful response reports. */
  readonly refused?: Pick<AuditEvent, "errorCode" | "errorMessage">;
  readonly responseElements?: AuditFields | undefined;
  readonly additionalEventData?: AuditFields | undefined;
  /** ARNs of secrets. */
  readonly secrets?: readonly string[];
}

export function requestEvent(
  deps: EventDeps,
  request: AuditedRequest,
  cameTo: RequestOutcome,
): AuditEvent {
  const { region, account, clock, entropy } = deps;
  const { responseElements = null, secrets, error } = cameTo;
  const { clientCertificate, invokedBy: inside = "" } = request;
  const { errorCode, errorMessage } = cameTo.refused ?? errorMembers(error, request.errors);
  return {
    eventTime: timeText(clock.now()),
    eventSource: request.source,
    eventName: request.eventName ?? "Unknown",
    eventType: "AwsApiCall",
    awsRegion: region,
    recipientAccountId: account,
    sourceIPAddress: request.sourceIp ?? inside,
    userAgent: request.userAgent ?? inside,
    userIdentity: identityOf(request),
    requestParameters: request.parameters ?? null,
    responseElements,
    additionalEventData: additionalDataOf(request, cameTo),
    errorCode,
    errorMessage,
    requestID: request.requestId,
    traceparent: request.traceparent,
    eventID: entropy.uuid(),
    resources: resourcesOf(request, secrets, account),
    readOnly: request.readOnly,
    tlsDetails: clientCertificate === undefined ? undefined : { clientCertificate },
  };
}

let lastTime = { ms: NaN, text: "" };

/** ISO 8601. A busy node has many events in one millisecond. */
function timeText(ms: number): string {
  if (ms !== lastTime.ms) lastTime = { ms, text: new Date(ms).toISOString() };
  return lastTime.text;
}

function additionalDataOf(
  { allowedBy, subject, accessRequestId, supersedes }: AuditedRequest,
  outcome: RequestOutcome,
): AuditFields | undefined {
  const { error } = outcome;
  const grantsAccessTo = subject?.grantsAccessTo;
  const approval = subject?.approval;
  const protection = subject?.protection;
  const additionalEventData =
    (grantsAccessTo ?? accessRequestId ?? supersedes ?? approval ?? protection) === undefined
      ? outcome.additionalEventData
      : {
          grantsAccessTo,
          accessRequestId,
          supersedes,
          ...approval,
          ...protection,
          ...outcome.additionalEventData,
        };
  if (allowedBy !== undefined) return { allowedBy, ...additionalEventData };
  const decisionId = decisionIn(error);
  return decisionId === undefined ? additionalEventData : { decisionId, ...additionalEventData };
}

function errorMembers(
  error: unknown,
  errors: ApiErrors | undefined,
): Pick<AuditEvent, "errorCode" | "errorMessage"> {
  if (error === undefined) return {};
  // The message of an internal error may contain anything, so it is not recorded.
  if (!(error instanceof RefusedError)) {
    return { errorCode: errors?.describe(undefined).exception ?? internalError.awsType };
  }
  const sent = errors?.describe(error.refusal);
  return {
    errorCode: sent?.exception ?? wireStatus[error.refusal.code].awsType,
    errorMessage: fittingText(sent?.message ?? error.message),
  };
}

function resourcesOf(
  { subject }: AuditedRequest,
  secrets: readonly string[] | undefined,
  accountId: string,
): readonly AuditedResource[] | undefined {
  if (subject?.key !== undefined) {
    const keys = [subject.key, ...(subject.secondKey ? [subject.secondKey] : [])];
    return keys.map(({ arn }) => ({ ARN: arn, accountId, type: "AWS::KMS::Key" }));
  }
  const ARN = secrets?.[0] ?? subject?.secret;
  return ARN === undefined ? undefined : [{ ARN, accountId, type: "AWS::SecretsManager::Secret" }];
}

/** Copies the fields that it records, because the operation may wipe the request. */
export function askedBy<Name extends PublicOperationName>(
  operation: Name,
  {
    principal,
    requestId,
    sourceIp,
    userAgent,
    traceparent,
    accessKeyId,
    clientCertificate,
  }: Caller,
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
    traceparent,
    accessKeyId,
    clientCertificate,
    allowedBy: undefined,
    accessRequestId: undefined,
    supersedes: undefined,
    invokedBy: undefined,
    subject: { secret: undefined, key: undefined, grantsAccessTo: undefined },
    changes:
      operation === "ChangeSecrets" ? (draft as DraftOf<"ChangeSecrets">).changes : undefined,
  };
}

const awsSources: readonly EventSource[] = [
  "secretsmanager.amazonaws.com",
  "kms.amazonaws.com",
  "sts.amazonaws.com",
];

/** The AWS service that has the operation, by the prefix of its policy action. */
const sources = new Map(
  callNames.map((name) => {
    const host = operations[name].action.replace(/:.*/, ".amazonaws.com");
    return [name, awsSources.find((source) => source === host)];
  }),
);

export function sourceOf(operation: PublicOperationName | undefined): EventSource {
  return (operation && sources.get(operation)) ?? "holdfast";
}

/** The response fields that may be recorded. Each response has only some of them. */
interface Reply {
  readonly arn?: string | undefined;
  readonly name?: string | undefined;
  readonly versionId?: string | undefined;
  readonly deletionDate?: number | undefined;
  readonly keyId?: string | undefined;
  /** This and the next two fields identify a newly issued credential. */
  readonly accessKeyId?: string | undefined;
  readonly tokenId?: string | undefined;
  readonly identityId?: string | undefined;
  /** An access request. */
  readonly request?: AccessRequest | undefined;
  readonly proposal?: object | undefined;
  readonly keyMetadata?: { readonly keyId?: string | undefined } | undefined;
  readonly errors?: readonly BatchError[] | undefined;
}

type AccessRequest = NonNullable<ResponseOf<"RequestAccess">["request"]>;

interface BatchError {
  readonly secretId?: string | undefined;
  readonly errorCode?: string | undefined;
  readonly message?: string | undefined;
}

export const respondedWith: typeof recordsOf = (request, response) => {
  const records = recordsOf(request, response);
  return request.subject?.reads ? [...records, ...quotedBy(request, response)] : records;
};

/** Each version that a plan, a review or an error quotes is recorded as GetSecretValue. */
export const quotedBy: typeof recordsOf = (request, response) => {
  const reads = request.subject?.reads ?? [];
  const one = {
    ...request,
    eventName: "GetSecretValue",
    source: sourceOf("GetSecretValue"),
    readOnly: true,
  };
  const { proposal, review } = response as ResponseOf<"GetProposal">;
  const { versionId: proposed, proposalId } = proposal ?? {};
  const purpose = isForHistory(request) && { forHistory: true };
  return reads.map((read) => {
    const each = { ...one, allowedBy: undefined, parameters: { ...idOf(read.arn), ...purpose } };
    if (read.versionId !== proposed) return [each, reportOf(one, read)] as const;
    // A secret that a proposal would create has no ARN yet, and is recorded by its name.
    const arn = read.arn.replace(/^.*:secret:(.*)-\?+$/, "$1");
    const parameters = { ...idOf(arn), proposalId, ...settingFlag(review, secretNameIn(arn)) };
    return [{ ...each, parameters, subject: undefined }, reportOf(one, { ...read, arn })] as const;
  });
};

/** An offboarding needs this flag, because a proposal's values are erased when it is closed. */
function settingFlag(
  changes: ResponseOf<"GetProposal">["review"],
  name: string | undefined,
): AuditFields {
  return changes?.some((each) => each.name === name && each.isSetting) ? { isSetting: true } : {};
}

/** Such a call shows only settings and names, so no program is left holding an old value. */
function isForHistory({ eventName, parameters }: AuditedRequest): boolean {
  if (eventName === "GetPastEnvironment") return parameters?.["view"] !== "values";
  return eventName === "GetEnvironmentHistory";
}

/** One record, and for a batch one more for each secret, as in CloudTrail. */
export function recordsOf(
  request: AuditedRequest,
  response: object,
): readonly (readonly [AuditedRequest, RequestOutcome])[] {
  const reply: Reply = response;
  const own = [request, reportOf(request, reply)] as const;
  if (request.changes !== undefined) return [own, ...recordsOfBatch(request, response)];
  if (reply.proposal !== undefined) return recordsOfProposal(request, response);
  const operation = publicOperationNamed(request.eventName ?? "");
  const each = operation && operations[operation].auditEach;
  if (each === undefined) return [own];
  const items = (Reflect.get(response, each.of) ?? []) as readonly Reply[];
  const { errors = [] } = reply;
  const one: AuditedRequest = { ...request, eventName: each.as, allowedBy: undefined };
  return [
    own,
    ...items.map(
      (value) => [{ ...one, parameters: idOf(value.arn) }, reportOf(one, value)] as const,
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

/** The call's record, and one for each proposed value that its caller wrote. */
function recordsOfProposal(
  request: AuditedRequest,
  { proposal = {} }: ResponseOf<"GetProposal">,
): readonly (readonly [AuditedRequest, RequestOutcome])[] {
  const { proposalId, proposer: proposedByName, versionId, changes = [] } = proposal;
  const own = [request, { additionalEventData: { proposalId, proposedByName } }] as const;
  if (request.eventName !== "CreateProposal") return [own];
  const written = changes.filter(({ action }) => action !== "delete");
  const each = written.flatMap((change) => {
    const parameters = { ...request.parameters, ...settingFlag([change], change.name) };
    return attemptsOf({ ...request, parameters, subject: undefined, changes: [change] });
  });
  const outcome = { additionalEventData: { proposalId, versionId } };
  return [own, ...each.map((one) => [one, outcome] as const)];
}

function recordsOfBatch(
  batch: AuditedRequest,
  response: ResponseOf<"ChangeSecrets">,
): readonly (readonly [AuditedRequest, RequestOutcome])[] {
  const { replayed } = response;
  if (replayed === true) {
    return attemptsOf(batch).map((each) => [each, { additionalEventData: { replayed } }] as const);
  }
  if (batch.parameters?.["dryRun"] !== true) return stepsOf(batch, response);
  if (batch.isCompact !== true) return attemptsOf(batch).map((each) => [each, {}]);
  return auditedDryRun(batch.parameters, batch.changes).map((parameters) => [
    { ...batch, parameters },
    {},
  ]);
}

const changesShape = operations.ChangeSecrets.input["changes"]?.shape;
const maxBatchChanges = changesShape?.kind === "list" ? changesShape.max : 0;

/** For a batch that changed nothing: one record for each secret that it names. */
export function attemptsOf(batch: AuditedRequest): readonly AuditedRequest[] {
  const names = new Set(batch.changes?.slice(0, maxBatchChanges).map(({ name = "" }) => name));
  return [...names].map((name) => ({
    ...batch,
    parameters: { ...batch.parameters, ...idOf(name) },
  }));
}

/** Each step of a batch is recorded as the single operation is, with the batch's request ID. */
function stepsOf(
  batch: AuditedRequest,
  { results = [] }: ResponseOf<"ChangeSecrets">,
): readonly (readonly [AuditedRequest, RequestOutcome])[] {
  return results.flatMap(({ name, arn, steps = [] }, at) =>
    steps.map(({ operation: eventName = "", versionId, label }) => {
      const operation = publicOperationNamed(eventName) ?? "ChangeSecrets";
      const change = batch.changes?.[at];
      const draft = {
        ...change,
        arn,
        secretId: name,
        tagKeys: change?.removeTagKeys,
        clientRequestToken: versionId,
        versionStages: change?.versions?.find(
          (each) => (each.versionId ?? batch.parameters?.["clientRequestToken"]) === versionId,
        )?.versionStages,
        versionStage: label,
        moveToVersionId: versionId,
      };
      const one = {
        ...batch,
        eventName,
        source: sourceOf(operation),
        readOnly: operationKind(operation) !== "write",
        parameters: auditedRequest(operation, draft),
      };
      return [one, reportOf(one, { arn, name, versionId })] as const;
    }),
  );
}

export function reportOf({ readOnly, subject }: AuditedRequest, response: Reply): RequestOutcome {
  if (subject?.key?.versionId !== undefined) {
    const keyVersionId = subject.key.versionId;
    const destinationKeyVersionId = subject.secondKey?.versionId;
    return { additionalEventData: { keyVersionId, destinationKeyVersionId } };
  }
  const { arn, versionId, accessKeyId } = response;
  // In some responses, `arn` identifies a principal instead of a secret.
  const secrets = arn?.startsWith("arn:aws:secretsmanager:") === true ? [arn] : [];
  // CloudTrail records no response for a read, but auditors need to know which version was read.
  if (readOnly) {
    const isReported = versionId !== undefined || accessKeyId !== undefined;
    return { secrets, additionalEventData: isReported ? { versionId, accessKeyId } : undefined };
  }
  return { secrets, responseElements: responseElementsOf(response) };
}

function responseElementsOf(response: Reply): RequestOutcome["responseElements"] {
  const { arn, name, versionId, deletionDate, keyMetadata, keyId = keyMetadata?.keyId } = response;
  const { accessKeyId, tokenId, identityId } = response;
  const { id: accessRequestId, requester, level, prefix, expiresDate } = response.request ?? {};
  const toText = (date: number | undefined) => date && new Date(date).toISOString();
  const fields = {
    arn,
    name,
    versionId,
    keyId,
    deletionDate: toText(deletionDate),
    accessKeyId,
    tokenId,
    identityId,
    accessRequestId,
    // A decision names only the request's ID, but an auditor asks who got what.
    holder: requester,
    level,
    prefix,
    expiresDate: toText(expiresDate),
  };
  const isEmpty = Object.values(fields).every((member) => member === undefined);
  return isEmpty ? undefined : fields;
}

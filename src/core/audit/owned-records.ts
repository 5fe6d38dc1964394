// Reduces an audit record to what the owner of some folders may see.
//
// One record can name the secrets of several teams. If `shared/HOST` is deleted, for example, its
// record names each protected environment that this stops, in an error message or in a list. So the
// result is built from the fields that are listed here, and a field that a later release adds stays
// out. The chain's hash stays out too, because it would confirm a guess at what was removed.
import { folderFields, secretFieldsOf } from "../../contract/audit-search.ts";
import type { AuditEvent, AuditFields } from "./audit-event.ts";

/**
 * Returns the time from which the owner may see the records of a secret or a folder, given by its
 * name or its ARN. The time is infinite if they may see none.
 */
export type OwnedSince = (id: string) => number;

type IsOwned = (id: string) => boolean;

/** The fields in these three lists never name a secret. */
const plainParameters = [
  ...["versionId", "versionStage", "versionStages", "moveToVersionId", "removeFromVersionId"],
  ...["clientRequestToken", "dryRun", "view", "tags", "tagKeys", "rotationRules", "isProtected"],
  ...["requiresReview", "reviewSeconds"],
  ...["recoveryWindowInDays", "forceDeleteWithoutRecovery", "proposalId", "leaseId"],
  ...["holder", "level", "durationSeconds", "forHistory"],
];
const plainResponse = [
  "versionId",
  "deletionDate",
  "tokenId",
  "accessRequestId",
  "holder",
  "level",
  "expiresDate",
];
const plainData = [
  ...["versionId", "decisionId", "accessRequestId", "proposalId", "proposedBy", "proposedByName"],
  ...["replayed", "supersedes", "isProtectionUnchecked", "overrideReason", "leaseId"],
];

/** Returns undefined if the record concerns none of the owner's secrets and folders. */
export function reduceToOwned(event: AuditEvent, ownedSince: OwnedSince): AuditEvent | undefined {
  const isOwned = (id: string): boolean => Date.parse(event.eventTime) >= ownedSince(id);
  const { requestParameters, responseElements, additionalEventData } = event;
  const fields = [...secretFieldsOf(event), ...folderFields];
  const named = pickOwned(requestParameters, fields, isOwned);
  const reported = pickOwned(additionalEventData, ["SecretId"], isOwned);
  const resources = event.resources?.filter(
    ({ type, ARN }) => type === "AWS::SecretsManager::Secret" && isOwned(ARN),
  );
  const decided = pickOwned(responseElements, ["prefix"], isOwned);
  const isConcerned = Object.keys({ ...named, ...reported, ...decided }).length > 0;
  if (!isConcerned && !resources?.length) return undefined;
  return {
    eventTime: event.eventTime,
    eventSource: event.eventSource,
    eventName: event.eventName,
    eventType: event.eventType,
    awsRegion: event.awsRegion,
    recipientAccountId: event.recipientAccountId,
    sourceIPAddress: event.sourceIPAddress,
    userAgent: event.userAgent,
    userIdentity: event.userIdentity,
    requestParameters: requestParameters && {
      ...named,
      ...pick(requestParameters, plainParameters),
    },
    responseElements: responseElements && {
      ...pickOwned(responseElements, ["arn", "name", "prefix"], isOwned),
      ...pick(responseElements, plainResponse),
    },
    additionalEventData: {
      ...reported,
      ...pickOwned(additionalEventData, ["overriddenEnvironments"], isOwned),
      ...pick(additionalEventData, plainData),
    },
    errorCode: event.errorCode,
    requestID: event.requestID,
    eventID: event.eventID,
    resources: resources?.length ? resources : undefined,
    readOnly: event.readOnly,
  };
}

function pick(fields: AuditFields | undefined, names: readonly string[]): AuditFields {
  return Object.fromEntries(Object.entries(fields ?? {}).filter(([name]) => names.includes(name)));
}

/** Each field is one name or a list of names. It is left out if none of them remains. */
function pickOwned(
  fields: AuditFields | null | undefined,
  names: readonly string[],
  isOwned: IsOwned,
): AuditFields {
  const kept: Record<string, unknown> = {};
  for (const name of names) {
    const value = fields?.[name];
    const owned = [value].flat().filter((id) => typeof id === "string" && isOwned(id));
    if (owned.length > 0) kept[name] = Array.isArray(value) ? owned : value;
  }
  return kept;
}

// Filters and summarizes audit records. Searches of files and of a region share this code, so that
// they match and print records identically.
import { secretNameIn } from "../base/arn.ts";
import { valueReads } from "./audit-activity.ts";
import { returnsValues } from "./operations.ts";

/** The fields of a record that a search reads. */
export interface SearchedEvent {
  readonly eventTime: string;
  readonly eventName: string;
  readonly sourceIPAddress: string;
  readonly userIdentity: {
    readonly type: string;
    readonly arn?: string | undefined;
    readonly accessKeyId?: string | undefined;
    readonly person?: string | undefined;
    readonly personName?: string | undefined;
    readonly sessionContext?: { readonly startedBy?: readonly string[] | undefined } | undefined;
  };
  readonly requestParameters: Readonly<Record<string, unknown>> | null;
  readonly responseElements?: Readonly<Record<string, unknown>> | null;
  readonly additionalEventData?: Readonly<Record<string, unknown>> | undefined;
  readonly errorCode?: string | undefined;
  readonly readOnly?: boolean | undefined;
  readonly resources?: readonly { readonly ARN: string }[] | undefined;
}

export const auditOutcomes = ["success", "denied", "error"] as const;
export type AuditOutcome = (typeof auditOutcomes)[number];

export const auditCategories = ["reads", "changes"] as const;
type AuditCategory = (typeof auditCategories)[number];

/** As in SearchAuditRequest, with times in ISO 8601. */
export interface AuditFilter {
  readonly principal?: string | undefined;
  readonly secret?: string | undefined;
  /** The ID of the key that `secret` names, if any. The records of that key match `secret` too. */
  readonly keyId?: string | undefined;
  readonly secretName?: string | undefined;
  readonly folder?: string | undefined;
  readonly category?: AuditCategory | undefined;
  readonly action?: string | undefined;
  readonly outcome?: AuditOutcome | undefined;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
}

export function auditMatcher(filter: AuditFilter): (event: SearchedEvent) => boolean {
  const { principal = "", secret, secretName, action, outcome, since = "", until = "~" } = filter;
  const { folder, category } = filter;
  const subjects = [secret, filter.keyId].filter((text) => text !== undefined);
  const isWanted = (named: string): boolean => subjects.some((text) => named.includes(text));
  const conditions: readonly ((event: SearchedEvent) => boolean)[] = [
    ({ eventTime }) => eventTime >= since && eventTime < until,
    ({ eventName }) => action === undefined || eventName.toLowerCase() === plainAction(action),
    (event) => principal === "" || namesOf(event).some((name) => name?.includes(principal)),
    (event) => outcome === undefined || outcomeOf(event) === outcome,
    (event) => secret === undefined || [...secretsOf(event), ...keysOf(event)].some(isWanted),
    (event) => secretName === undefined || secretsOf(event).map(secretNameIn).includes(secretName),
    (event) => folder === undefined || placesOf(event).some((name) => name.startsWith(folder)),
    (event) => category === undefined || categoryOf(event) === category,
  ];
  return (event) => conditions.every((holds) => holds(event));
}

/** The caller, its credential, and everyone in its chain of sessions, also by ARN. */
function namesOf(event: SearchedEvent): readonly (string | undefined)[] {
  const { userIdentity: identity, additionalEventData: { proposedBy, proposedByName } = {} } =
    event;
  // The steps of an approved change are also its proposer's.
  const proposer = typeof proposedBy === "string" ? [proposedBy, String(proposedByName)] : [];
  const { arn, accessKeyId, person, personName, sessionContext } = identity;
  const prefix = `arn:aws:iam::${arn?.split(":")[4] ?? ""}:`;
  const starters = sessionContext?.startedBy?.map((id) => prefix + id) ?? [];
  return [arn, accessKeyId, person, personName, ...starters, ...proposer];
}

/** Undefined if the caller's ARN already identifies the person. */
function otherPersonOf({
  arn,
  person,
  personName,
}: SearchedEvent["userIdentity"]): string | undefined {
  const isCaller = arn?.startsWith("arn:aws:iam:") === true && person?.includes("#") === false;
  return personName ?? (isCaller ? undefined : person);
}

/** Policies write an action with its service, and in any letter case. */
export function plainAction(action: string): string {
  return action.slice(action.indexOf(":") + 1).toLowerCase();
}

function secretsOf(event: SearchedEvent): readonly string[] {
  const { requestParameters, additionalEventData, resources = [] } = event;
  const { secretId, name, secretIdList } = requestParameters ?? {};
  const named = [secretId, name, secretIdList, additionalEventData?.["SecretId"]].flat();
  return [...named.filter((id) => typeof id === "string"), ...resources.map(({ ARN }) => ARN)];
}

/** These fields of a request name folders. */
export const folderFields = ["prefix", "folder", "folders"] as const;

/** In other operations, `name` is that of a webhook or a token, for example. */
const secretNamers =
  /^(?:Create(?:Leased)?Secret|RecreateSecret|Get(?:Past)?Environment(?:History)?|SetEnvironmentProtection)$/;

/** Returns the fields of the record's request that name secrets or environments. */
export function secretFieldsOf({ eventName }: SearchedEvent): readonly string[] {
  return ["secretId", "secretIdList", ...(secretNamers.test(eventName) ? ["name"] : [])];
}

/** Returns the names of the secrets and folders that the record concerns. */
function placesOf(event: SearchedEvent): readonly string[] {
  const folders = folderFields.flatMap((field) => event.requestParameters?.[field]);
  return [
    ...secretsOf(event).map(secretNameIn),
    ...[...folders, event.responseElements?.["prefix"]].filter((each) => typeof each === "string"),
  ];
}

function categoryOf(event: SearchedEvent): AuditCategory | undefined {
  const { eventName, errorCode, readOnly, requestParameters, userIdentity } = event;
  if (errorCode !== undefined) return undefined;
  if (valueReads.includes(eventName)) return "reads";
  if (eventName === "GetEnvironment") {
    return returnsValues(requestParameters?.["view"] as string | undefined) ? "reads" : undefined;
  }
  // What a node does to a secret, such as a rotation, is a change, but its own start is not.
  const isOfNode = userIdentity.type === "AWSService" && secretsOf(event).length === 0;
  return readOnly === false && !isDryRun(event) && !isOfNode ? "changes" : undefined;
}

/**
 * Returns the keys as a call of KMS or an event has named them. A record has no ARN if its key does
 * not exist, or if 0.8.0 or an earlier release wrote it for a change of the key.
 */
function keysOf(event: SearchedEvent): readonly string[] {
  const { requestParameters, responseElements, additionalEventData } = event;
  const { keyId, sourceKeyId, destinationKeyId, targetKeyId, aliasName } = requestParameters ?? {};
  const reported = [responseElements?.["keyId"], additionalEventData?.["keyId"]];
  const named = [keyId, sourceKeyId, destinationKeyId, targetKeyId, aliasName, ...reported];
  return named.filter((id) => typeof id === "string");
}

/**
 * Returns a warning if `secret` looks like an alias that the search has not resolved to `keyId`.
 * Many records lack the alias: a request to decrypt, for example, need not name its key at all.
 */
export function warnOfAlias({
  secret = "",
  keyId,
}: Pick<AuditFilter, "secret" | "keyId">): string | undefined {
  if (keyId !== undefined || !/^(?:arn:aws:kms:[^/]*:)?alias\//.test(secret)) return undefined;
  return `This search cannot tell which key ${secret} names, so it finds only the calls that used this alias. To find all calls on the key, search for the key's ID.`;
}

/** The exceptions of failed authentication and authorization. */
const denial =
  /^(AccessDenied|UnrecognizedClient|MissingAuthentication|ExpiredToken|(Invalid|Incomplete)Signature)/;

function outcomeOf({ errorCode, additionalEventData }: SearchedEvent): AuditOutcome {
  if (errorCode === undefined) return "success";
  const isDenial = additionalEventData?.["decisionId"] !== undefined || denial.test(errorCode);
  return isDenial ? "denied" : "error";
}

export interface EventSummary {
  readonly eventName: string;
  readonly principal: string;
  readonly person: string | undefined;
  /** The proposer of an approved change. The caller is then its approver. */
  readonly proposedBy: string | undefined;
  readonly secret: string | undefined;
  readonly sourceAddress: string;
  readonly outcome: AuditOutcome;
  readonly errorCode: string | undefined;
  readonly decisionId: string | undefined;
}

export function summarizeEvent(event: SearchedEvent): EventSummary {
  const { eventName, userIdentity, sourceIPAddress, errorCode } = event;
  const { decisionId, proposedBy, proposedByName } = event.additionalEventData ?? {};
  const proposer = proposedByName ?? proposedBy;
  return {
    eventName,
    principal: userIdentity.arn ?? userIdentity.type,
    person: otherPersonOf(userIdentity),
    proposedBy: typeof proposer === "string" ? proposer : undefined,
    secret: secretsOf(event)[0] ?? keysOf(event)[0],
    sourceAddress: sourceIPAddress,
    outcome: outcomeOf(event),
    errorCode,
    decisionId: typeof decisionId === "string" ? decisionId : undefined,
  };
}

/** The call changed nothing, whatever its name says. */
export function isDryRun({ requestParameters }: Pick<SearchedEvent, "requestParameters">): boolean {
  return requestParameters?.["dryRun"] === true;
}

/** Says whose access a grant or an access request concerns, as in `read on shop/ for user/ann`. */
export function describeAccess(event: SearchedEvent): string | undefined {
  if (!/^(?:(?:Put|Delete)Grant|RequestAccess|\w+AccessRequest)$/.test(event.eventName)) return;
  const fields = { ...event.requestParameters, ...event.responseElements };
  const {
    prefix,
    holder,
    level = "access",
    durationSeconds,
  } = fields as Partial<Record<string, string>>;
  if (prefix === undefined) return undefined;
  const isTimed = event.eventName === "PutGrant" && durationSeconds !== undefined;
  const end = isTimed
    ? new Date(Date.parse(event.eventTime) + Number(durationSeconds) * 1_000).toJSON()
    : fields["expiresDate"];
  const until = typeof end === "string" ? ` until ${end}` : "";
  return `${level} on ${prefix}${holder === undefined ? "" : ` for ${holder}`}${until}`;
}

function describeOverride({ additionalEventData }: SearchedEvent): string {
  const overridden = additionalEventData?.["overriddenEnvironments"];
  const passed = additionalEventData?.["overrideReason"] === undefined ? "protection" : "review";
  return Array.isArray(overridden) ? `overrode the ${passed} of ${overridden.join(", ")}` : "";
}

/** One line for a terminal, in printable ASCII. */
export function eventLine(event: SearchedEvent): string {
  const summary = summarizeEvent(event);
  const { eventName, principal, errorCode = "", decisionId = "" } = summary;
  const access = describeAccess(event) ?? "";
  const secret = summary.secret ?? "-";
  const by = summary.person === undefined ? "" : `by ${summary.person}`;
  const why = [
    isDryRun(event) ? "dry run" : "",
    errorCode,
    decisionId,
    describeOverride(event),
    access,
    by,
  ]
    .filter((text) => text !== "")
    .join(" ");
  return [event.eventTime, eventName, principal, secret, summary.sourceAddress, why]
    .map((text) => text.replace(/[^\x20-\x7e]/g, "?"))
    .join("  ")
    .trimEnd();
}

// Reduces audit records to who did what, how often and when last.
import { secretNameIn } from "../../base/arn.ts";
import {
  activityKey,
  decryptions,
  encryptions,
  valueReads,
  valueWrites,
  type Activity,
} from "../../contract/audit-activity.ts";
import { returnsValues } from "../../contract/operations.ts";
import { folderOf } from "../../contract/references.ts";
import type { AuditEvent, UserIdentity } from "./audit-event.ts";
import { expandRecord } from "./source-records.ts";
import { SupersededRecords } from "./superseded-records.ts";
import { lastingOperations } from "../../contract/lasting-operations.ts";

export interface ActivityFilter {
  readonly view: "reads" | "exposure" | "calls";
  readonly secretName?: string | undefined;
  /** A user or role, such as `user/alice`. */
  readonly principal?: string | undefined;
  /** A person of an identity provider, who has this subject or this name. */
  readonly person?: Readonly<Record<"issuer" | "subject" | "name", string>> | undefined;
  /** ISO 8601. */
  readonly since?: string | undefined;
}

/** The request fields that no permission depends on, and that would make every call a new row. */
const incidental =
  /^(clientRequestToken|.*[vV]ersionId|sessionName|sourceIdentity|filters|secretIdList|maxResults|since|until|policy|.*[eE]ncryptionContext|.*Policy|policyDocument)$/;

type Counted = Activity & { count: number; lastDate: number; firstDate?: number | undefined };

export class ActivityCounter {
  /** The reader notes later records here before it adds a line. */
  readonly superseded: SupersededRecords = new SupersededRecords();
  readonly #filter: ActivityFilter;
  /** What the line of a matching record contains. Most lines then need no parsing. */
  readonly #needle: RegExp;
  readonly #rows = new Map<string, Counted>();
  /** About the size of `rows` as JSON. */
  bytes = 0;

  constructor(filter: ActivityFilter) {
    const { secretName, principal, person } = filter;
    const names = person ? [person.subject, person.name] : [principal?.slice(4) ?? secretName];
    const patterns = names.map((name = "") => RegExp.escape(JSON.stringify(name).slice(1, -1)));
    this.#filter = filter;
    this.#needle = new RegExp(patterns.join("|"), person && "i");
  }

  get rows(): readonly Activity[] {
    return [...this.#rows.values()];
  }

  /** False for a damaged line that may match. */
  add(line: string): boolean {
    try {
      if (this.#needle.test(line)) for (const event of expandRecord(line)) this.#count(event);
      return true;
    } catch {
      return false;
    }
  }

  #count(event: AuditEvent): void {
    const activity = activityOf(event, this.#filter);
    if (activity === undefined || this.superseded.has(event)) return;
    const key = activityKey(activity);
    const row: Counted = this.#rows.get(key) ?? { ...activity, count: 0, lastDate: 0 };
    if (row.count === 0) this.bytes += key.length + 120;
    row.count += 1;
    const time = Date.parse(event.eventTime);
    row.lastDate = Math.max(row.lastDate, time);
    if (row.through !== undefined) row.firstDate = Math.min(row.firstDate ?? time, time);
    this.#rows.set(key, row);
  }
}

function activityOf(event: AuditEvent, filter: ActivityFilter): Activity | undefined {
  const { userIdentity: identity } = event;
  const principal = principalOf(identity);
  if (principal === "" || event.eventTime < (filter.since ?? "")) return undefined;
  const applied = filter.view === "exposure" ? appliedIn(event, filter) : undefined;
  if (applied !== undefined) return applied;
  if (filter.view === "exposure" && isSetUpBy(identity, filter)) {
    const seen = readIn(event) ?? writeIn(event);
    return seen && { ...seen, operation: event.eventName, principal, through: identity.personName };
  }
  const detail = isBy(identity, principal, filter) ? views[filter.view](event, filter) : undefined;
  if (detail === undefined) return undefined;
  const { operation = event.eventName, target, id, request, isSetting } = detail;
  if ((filter.secretName ?? target) !== target) return undefined;
  const { personName } = identity;
  const person = personOf(identity);
  const activity = { person, personName, principal, operation, target, id, request };
  return isSetting ? { ...activity, isSetting } : activity;
}

/** Shows that a version, which its proposer or approver may have seen, came to exist. */
function appliedIn(event: AuditEvent, filter: ActivityFilter): Activity | undefined {
  const person = textOr(event.additionalEventData?.["proposedBy"]);
  const id = textOr(event.responseElements?.["versionId"]);
  if (person === undefined || id === undefined || filter.secretName !== undefined) return undefined;
  const isTheirs =
    isBy({ type: "Unknown", person }, person, filter) ||
    isBy(event.userIdentity, principalOf(event.userIdentity), filter);
  return isTheirs
    ? { operation: "ApproveProposal", id: `${secretIn(event) ?? ""} ${id}` }
    : undefined;
}

/** Empty unless it is a user, a role or a session. */
function principalOf({ arn = "", sessionContext }: UserIdentity): string {
  const [, kind, name] =
    /:(user|role)\/(?:.*\/)?(.+)$/.exec(sessionContext?.sessionIssuer.arn ?? arn) ?? [];
  return name === undefined ? "" : `${kind ?? ""}/${name}`;
}

/** Records of 0.2.0 and earlier have no `person`. */
function personOf(identity: UserIdentity): string {
  return identity.person ?? principalOf(identity);
}

function isBy(identity: UserIdentity, caller: string, filter: ActivityFilter): boolean {
  const { principal = caller, person, view } = filter;
  const starters = identity.sessionContext?.startedBy ?? [];
  // A call in an assumed role uses that role's permissions.
  if (person !== undefined) {
    return isPerson(identity, person) && (view !== "calls" || starters.length === 0);
  }
  return principal === caller || (view !== "calls" && starters.includes(principal));
}

/** Whether the caller is a service token or a sync that the filter's person has set up. */
function isSetUpBy({ setUpBy }: UserIdentity, { principal, person }: ActivityFilter): boolean {
  if (setUpBy === undefined) return false;
  if (person === undefined) return setUpBy === principal;
  // Someone who has no record is named only by their address.
  const id = setUpBy.includes("#") ? setUpBy : `${person.issuer}#${setUpBy}`;
  return isPerson({ type: "Unknown", person: id, personName: setUpBy }, person);
}

function isPerson(
  { person = "", personName = "" }: UserIdentity,
  { issuer, subject, name }: NonNullable<ActivityFilter["person"]>,
): boolean {
  if (!person.startsWith(`${issuer}#`)) return false;
  const folded = (text: string): string => (text.includes("@") ? text.toLowerCase() : text);
  const isSubject = folded(person.slice(issuer.length + 1)) === folded(subject);
  return isSubject || folded(personName) === folded(name);
}

type View = (
  event: AuditEvent,
  filter: ActivityFilter,
) => Pick<Activity, "operation" | "target" | "id" | "request" | "isSetting"> | undefined;

const views: Readonly<Record<ActivityFilter["view"], View>> = {
  reads: (event, { secretName }) =>
    (event.requestParameters?.["forHistory"] === true ? undefined : readIn(event)) ??
    (secretName === undefined ? undefined : environmentReadIn(event)),
  // Any other record still tells under which names the person is known.
  exposure: (event) =>
    proposalIn(event) ??
    readIn(event) ??
    writeIn(event) ??
    plaintextUseIn(event) ??
    creationIn(event) ??
    accessChangeIn(event) ??
    {},
  calls: callIn,
};

function readIn(event: AuditEvent): ReturnType<View> {
  if (!valueReads.includes(event.eventName) || event.errorCode !== undefined) return undefined;
  return versionIn(event, event.additionalEventData?.["versionId"]);
}

/**
 * The record's resource is the environment or its definition. A list of folders has none. Neither
 * has the record of a sync, which names its environment only in the request.
 */
function environmentReadIn(event: AuditEvent): ReturnType<View> {
  const { eventName, errorCode, resources, requestParameters, additionalEventData } = event;
  if (errorCode !== undefined || !(resources ?? isOfSync(event))) return undefined;
  const view = textOr(requestParameters?.["view"]);
  const target = folderOf(secretIn(event) ?? "");
  if (eventName === "GetPastEnvironment" && view === "values") return { target, id: "past" };
  if (eventName !== "GetEnvironment" || !returnsValues(view)) return undefined;
  return { target, id: textOr(additionalEventData?.["versionId"]) };
}

function proposalIn(event: AuditEvent): ReturnType<View> {
  const { eventName, requestParameters, additionalEventData } = event;
  const isSetting = requestParameters?.["isSetting"] === true;
  if (eventName === "CreateProposal") {
    const written = versionIn(event, additionalEventData?.["versionId"]);
    return written && { ...written, isSetting };
  }
  const read = requestParameters?.["proposalId"] === undefined ? undefined : readIn(event);
  return read && { ...read, operation: "GetProposal", isSetting };
}

function writeIn(event: AuditEvent): ReturnType<View> {
  const { eventName, errorCode, requestParameters, responseElements } = event;
  if (!valueWrites.includes(eventName)) return undefined;
  // A write whose outcome is unknown may have been applied.
  return errorCode === "InternalServiceError"
    ? versionIn(event, requestParameters?.["clientRequestToken"])
    : versionIn(event, responseElements?.["versionId"]);
}

/**
 * A rotation reads and writes as the principal that configured it, which sees nothing. Holdfast
 * itself makes a sync's calls too, but a sync hands the values out.
 */
function versionIn(event: AuditEvent, id: unknown): ReturnType<View> {
  const target = secretIn(event);
  const isSeen = event.userIdentity.invokedBy === undefined || isOfSync(event);
  return isSeen && target !== undefined && typeof id === "string" ? { target, id } : undefined;
}

/** A sync is the only internal caller whose name begins with "sync ". See `nameServiceToken`. */
function isOfSync({ userIdentity: { invokedBy, personName } }: AuditEvent): boolean {
  return invokedBy !== undefined && personName?.startsWith("sync ") === true;
}

function secretIn({ resources, requestParameters }: AuditEvent): string | undefined {
  const { secretId, name } = requestParameters ?? {};
  const named = resources?.[0]?.ARN ?? textOr(secretId ?? name);
  return named && secretNameIn(named);
}

/** Returns the ARNs of the keys that a call is about. For ReEncrypt, the source comes first. */
function keysIn({ resources = [] }: AuditEvent): readonly string[] {
  return resources.flatMap(({ type, ARN }) => (type === "AWS::KMS::Key" ? ARN : []));
}

function plaintextUseIn(event: AuditEvent): ReturnType<View> {
  if (event.errorCode !== undefined) return undefined;
  const keyId = keysIn(event)[0]?.replace(/^.*\//, "");
  if (decryptions.includes(event.eventName)) return { target: keyId };
  return encryptions.includes(event.eventName) ? { id: keyId } : undefined;
}

function creationIn(event: AuditEvent): ReturnType<View> {
  const field = lastingOperations.get(event.eventName);
  if (field === undefined || event.errorCode !== undefined) return undefined;
  const target = textOr(event.requestParameters?.["principal"]) ?? secretIn(event);
  return { target: target ?? event.awsRegion, id: textOr(event.responseElements?.[field]) };
}

/** The delegation guard marks every change of access but these, which rest on a resource. */
const sharing = /^Put(Grant|ApprovalRule|ResourcePolicy|KeyPolicy)$/;
const subjectFields =
  "holder principal group policyName provider level prefix secretId keyId region";

function accessChangeIn(event: AuditEvent): ReturnType<View> {
  const { eventName, errorCode, additionalEventData, requestParameters } = event;
  const isChange = sharing.test(eventName) || additionalEventData?.["grantsAccessTo"] !== undefined;
  if (!isChange || errorCode !== undefined || requestParameters?.["dryRun"] === true) {
    return undefined;
  }
  const words = subjectFields.split(" ").flatMap((name) => textOr(requestParameters?.[name]) ?? []);
  return words.length === 0 ? undefined : { target: words.join(" ") };
}

/** A call that found nothing, or found that its work was done, needed its permission too. */
function callIn(event: AuditEvent): ReturnType<View> {
  const { errorCode, requestParameters } = event;
  if (errorCode !== undefined && !/NotFound|NoSuch|Exists/.test(errorCode)) return undefined;
  const fields = Object.entries(requestParameters ?? {})
    .filter(([name]) => !incidental.test(name))
    .map(([name, value]) => [name, name === "secretId" ? secretIn(event) : value]);
  // A request to decrypt need not name its key.
  const [key] = decryptions.includes(event.eventName) ? keysIn(event) : [];
  if (key) fields.push([event.eventName === "Decrypt" ? "keyId" : "sourceKeyId", key]);
  const id = textOr(event.additionalEventData?.["allowedBy"]);
  const call = { id, request: JSON.stringify(Object.fromEntries(fields)) };
  // GetSecretValue of an environment is recorded as GetEnvironment.
  const isRenamed = event.eventName === "GetEnvironment" && requestParameters?.["secretId"];
  return isRenamed ? { ...call, operation: "GetSecretValue" } : call;
}

function textOr(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

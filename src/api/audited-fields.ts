// What the audit log records of a request and its response. The `audit` column of the operation's
// row is an allowlist: a new field is not recorded until it is listed there.
import type { AuditFields } from "../audit/audit-event.ts";
import { beginningOf, wellFormed } from "../base/bytes.ts";
import {
  callNames,
  operationKind,
  operations,
  publicOperationNamed,
  type DraftOf,
  type PublicOperationName,
} from "../contract/operations.ts";
import type { Caller } from "../services/authorization/caller.ts";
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

const eventNames: ReadonlyMap<string, string> = new Map(
  callNames.map((name) => {
    const { service, method } = operations[name];
    return [`/holdfast.v1.${service}/${method}`, name];
  }),
);

/** The event name of a gRPC path; undefined for an unknown path, which is untrusted input. */
export function eventNameOf(path: string): string | undefined {
  return eventNames.get(path);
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
  readonly errors?: readonly BatchError[] | undefined;
}

interface BatchError {
  readonly secretId?: string | undefined;
  readonly errorCode?: string | undefined;
  readonly message?: string | undefined;
}

/** One record, and for a batch one more for each secret, as in CloudTrail. */
export function answeredWith(
  asked: AuditedRequest,
  response: object,
): readonly (readonly [AuditedRequest, RequestOutcome])[] {
  const answer: Answer = response;
  const own = [asked, toldOf(asked, answer)] as const;
  const operation = publicOperationNamed(asked.eventName ?? "");
  const each = operation && operations[operation].auditEach;
  if (each === undefined) return [own];
  const items = (Reflect.get(response, each.of) ?? []) as readonly Answer[];
  const { errors = [] } = answer;
  const one: AuditedRequest = { ...asked, eventName: each.as, allowedBy: undefined };
  return [
    own,
    ...items.map((value) => [{ ...one, parameters: idOf(value.arn) }, toldOf(one, value)] as const),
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

/** A request may be too long to be taken, and is recorded none the less: the beginning of it. */
const textBytes = 2_048;
const listItems = 20;

/** What is recorded of a request as it came in, before anybody has checked it. */
function auditedRequest(operation: PublicOperationName, draft: object): AuditFields {
  const told: Record<string, unknown> = {};
  for (const name of operations[operation].audit) {
    const member: unknown = Object.hasOwn(draft, name) ? Reflect.get(draft, name) : undefined;
    if (member === undefined) continue;
    told[name] = name === "tags" ? tagKeys(member) : fitting(member);
  }
  return told;
}

/** The values of tags are what people write into them. */
function tagKeys(tags: unknown): unknown {
  if (!Array.isArray(tags)) return null;
  return tags.slice(0, listItems).map(({ key }: { readonly key?: unknown }) => ({
    key: fitting(key),
  }));
}

export function fittingText(text: string): string {
  return beginningOf(wellFormed(text), textBytes);
}

function fitting(member: unknown): unknown {
  if (typeof member === "string") return fittingText(member);
  if (Array.isArray(member)) return member.slice(0, listItems).map(fitting);
  if (typeof member === "number" || typeof member === "boolean") return member;
  if (typeof member !== "object" || member === null || member instanceof Uint8Array) return null;
  return Object.fromEntries(Object.entries(member).map(([name, inner]) => [name, fitting(inner)]));
}

// What IAM's calls share: the form of a translation, paging, and the XML of each entity.
import { iamName, iamPath } from "../../../base/arn.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { DraftOf, PublicOperationName, ResponseOf } from "../../../contract/operations.ts";
import { invalidQuery, xmlDate, type Query, type XmlElements } from "./aws-query.ts";

export interface IamCall {
  readonly operation: PublicOperationName;
  readonly draft: object;
  /** Absent for a call without output. */
  readonly result: ((response: object) => XmlElements) | undefined;
}

/** By action. Each reads its parameters, and names the one operation that does the work. */
export type Translations = Readonly<Record<string, (query: Query, callerArn: string) => IamCall>>;

export function as<Name extends PublicOperationName>(
  operation: Name,
  draft: DraftOf<Name>,
  result?: (response: ResponseOf<Name>) => XmlElements,
): IamCall {
  return { operation, draft, result: result as IamCall["result"] };
}

export type Kind = "User" | "Role" | "Group";

/** `role/deploy` from `RoleName=deploy`. */
export function idIn(query: Query, kind: Kind): string {
  return `${kind.toLowerCase()}/${query.required(`${kind}Name`)}`;
}

function maxItems(query: Query): number {
  const max = query.integer("MaxItems") ?? 100;
  if (max < 1 || max > 1_000) throw invalidQuery("MaxItems must be between 1 and 1000.");
  return max;
}

/** For an operation that pages. IAM may return fewer items than were requested. */
export function pageIn(query: Query): Pick<DraftOf<"ListGroups">, "maxResults" | "nextToken"> {
  return { maxResults: Math.min(maxItems(query), 100), nextToken: query.text("Marker") };
}

export function pageOut(nextToken: string | undefined): XmlElements {
  return { IsTruncated: nextToken !== undefined, Marker: nextToken };
}

/** Pages a short list that an operation returns whole. The marker is the last key returned. */
export function pager(
  query: Query,
  element: string,
): (items: readonly (readonly [key: string, xml: string | XmlElements])[]) => XmlElements {
  const max = maxItems(query);
  const marker = query.text("Marker");
  if (marker?.startsWith("after:") === false) throw refuseCall("invalid_next_token", {});
  const after = decodeMarker(marker);
  return (items) => {
    const left = items.filter(([key]) => key > after).sort(([a], [b]) => (a < b ? -1 : 1));
    const last = left.length > max ? left[max - 1]?.[0] : undefined;
    const next =
      last === undefined ? undefined : `after:${Buffer.from(last).toString("base64url")}`;
    return { [element]: left.slice(0, max).map(([, xml]) => xml), ...pageOut(next) };
  };
}

function decodeMarker(marker = ""): string {
  return Buffer.from(marker.slice("after:".length), "base64url").toString();
}

type Principal = NonNullable<ResponseOf<"DescribePrincipal">["principal"]>;
type Tags = Principal["tags"];

export function tagPager(query: Query): (tags: Tags) => XmlElements {
  const page = pager(query, "Tags");
  return (tags = []) =>
    page(tags.map(({ key = "", value = "" }) => [key, { Key: key, Value: value }]));
}

/** IAM omits an empty list of tags. */
export function tagsXml(tags: Tags = []): XmlElements[] | undefined {
  if (tags.length === 0) return undefined;
  return tags.map(({ key, value = "" }) => ({ Key: key, Value: value }));
}

export function dateXml(date: number | undefined): string | undefined {
  return date === undefined ? undefined : xmlDate(date);
}

/** IAM returns policies percent-encoded (RFC 3986). */
export function documentXml(document: string | undefined): string | undefined {
  return (
    document &&
    encodeURIComponent(document).replace(
      /[!'()*]/g,
      (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
    )
  );
}

/** The elements that users, roles, groups and policies have in common. */
export function entityXml(
  kind: Kind | "Policy",
  { arn = "", uniqueId, createdDate }: Pick<Principal, "arn" | "uniqueId" | "createdDate"> = {},
): XmlElements {
  return {
    Path: iamPath(arn),
    [`${kind}Name`]: iamName(arn),
    [`${kind}Id`]: uniqueId,
    Arn: arn,
    CreateDate: dateXml(createdDate),
  };
}

/** Reported for a role that was created without a maximum session duration. */
const longestSessionSeconds = 43_200;

export function principalXml(kind: "User" | "Role", principal: Principal = {}): XmlElements {
  const { permissionsBoundaryArn: boundary, maxSessionSeconds = longestSessionSeconds } = principal;
  return {
    ...entityXml(kind, principal),
    PermissionsBoundary:
      boundary === undefined
        ? undefined
        : { PermissionsBoundaryType: "Policy", PermissionsBoundaryArn: boundary },
    Tags: tagsXml(principal.tags),
    ...(kind === "Role" && {
      AssumeRolePolicyDocument: documentXml(principal.trustPolicy),
      Description: principal.description,
      MaxSessionDuration: maxSessionSeconds,
    }),
  };
}

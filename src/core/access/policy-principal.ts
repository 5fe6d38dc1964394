// Parses and matches the principals of a resource policy (AWS: IAM JSON policy, Principal).
import { displayText, type PolicyJson, type PolicyObject } from "./policy-json.ts";
import { hasWildcard } from "./policy-pattern.ts";
import { type ProblemList, textsOf } from "./policy-problems.ts";
import { issuerInArn } from "./web-identity.ts";

export type PolicyPrincipal =
  /** `"*"` or the equivalent `{"AWS": "*"}`: any caller, known or not. */
  | { readonly kind: "anyone" }
  /** Every principal of the account, written as twelve digits or as the ARN of its root. */
  | { readonly kind: "account"; readonly account: string }
  /** One user, role or session. */
  | { readonly kind: "arn"; readonly arn: string }
  /** The unique ID of a user or role, which AWS shows after that principal is deleted. */
  | { readonly kind: "unique_id"; readonly id: string }
  /** Such as `secretsmanager.amazonaws.com`. */
  | { readonly kind: "service"; readonly service: string }
  | { readonly kind: "federated"; readonly provider: string }
  | { readonly kind: "canonical_user"; readonly id: string };

const accountForm = /^[0-9]{12}$/;
const arnForm =
  /^arn:aws(?:-[a-z]+)*:(iam|sts)::([0-9]{12}):(root|(?:user|role|assumed-role|federated-user)\/.+)$/s;
const uniqueIdForm = /^A[A-Z]{3}[A-Z0-9]{12,124}$/;
const serviceForm = /^[a-z0-9-]+(?:\.[a-z0-9-]+)*\.(?:amazonaws\.com(?:\.cn)?|amazon\.com)$/;
const canonicalUserForm = /^[0-9a-f]{64}$/;
const maxCharacters = 2048;

type PrincipalReader = (text: string) => PolicyPrincipal | undefined;

/** A parser for each of AWS's principal types. */
const readers: ReadonlyMap<string, PrincipalReader> = new Map<string, PrincipalReader>([
  ["AWS", readAwsPrincipal],
  ["Service", (service) => (serviceForm.test(service) ? { kind: "service", service } : undefined)],
  [
    "Federated",
    (provider) => (isPlainName(provider) ? { kind: "federated", provider } : undefined),
  ],
  [
    "CanonicalUser",
    (id) => (canonicalUserForm.test(id) ? { kind: "canonical_user", id } : undefined),
  ],
]);

/** Reports invalid principals. `*` is valid only alone, never as part of a name. */
export function readPrincipals(
  json: PolicyJson,
  at: string,
  problems: ProblemList,
): readonly PolicyPrincipal[] {
  if (json.kind === "text" && json.text === "*") return [{ kind: "anyone" }];
  if (json.kind !== "object") {
    const reason =
      json.kind === "text"
        ? `${displayText(json.text)} is neither "*" nor an object`
        : '"*" or an object is expected';
    problems.report("syntax", at, reason);
    return [];
  }
  return readByKind(json, at, problems);
}

function readByKind(
  { members }: PolicyObject,
  at: string,
  problems: ProblemList,
): readonly PolicyPrincipal[] {
  if (members.size === 0) problems.report("syntax", at, "it names no principal");
  return [...members].flatMap(([kind, named]) => {
    const read = readers.get(kind);
    if (read === undefined) {
      const known = [...readers.keys()].join(", ");
      problems.report("syntax", at, `${displayText(kind)} is not a principal type (${known})`);
      return [];
    }
    return readOfKind(kind, read, { json: named, at: `${at}.${kind}` }, problems);
  });
}

function readOfKind(
  kind: string,
  read: PrincipalReader,
  { json, at }: { readonly json: PolicyJson; readonly at: string },
  problems: ProblemList,
): readonly PolicyPrincipal[] {
  return textsOf(json, at, problems).flatMap(({ text, at: textAt }) => {
    const principal = text.length > maxCharacters ? undefined : read(text);
    if (principal !== undefined) return [principal];
    const problem = kind === "Service" ? "service_principal" : "principal";
    problems.report(problem, textAt, `${displayText(text)} is not a valid principal`);
    return [];
  });
}

function readAwsPrincipal(text: string): PolicyPrincipal | undefined {
  if (text === "*") return { kind: "anyone" };
  if (accountForm.test(text)) return { kind: "account", account: text };
  if (uniqueIdForm.test(text)) return { kind: "unique_id", id: text };
  const [, , account, resource] = arnForm.exec(text) ?? [];
  if (account === undefined || hasWildcard(text)) return undefined;
  return resource === "root" ? { kind: "account", account } : { kind: "arn", arn: text };
}

function isPlainName(text: string): boolean {
  return text !== "" && !hasWildcard(text);
}

/** The caller's identity, as policies match it. */
export interface PolicyCaller {
  readonly arn: string;
  readonly account: string;
  /** The unique ID, such as `AIDAEXAMPLE`. For a session: `ROLE_ID:SESSION_NAME`. */
  readonly userId?: string | undefined;
}

const sessionForm = /^arn:(aws[a-z-]*):sts::([0-9]{12}):assumed-role\/([^/]+)\//;

/** A session also matches a principal that names its role. */
export function isCoveredBy(caller: PolicyCaller, principal: PolicyPrincipal): boolean {
  switch (principal.kind) {
    case "anyone":
      return true;
    case "account":
      return principal.account === caller.account;
    case "arn":
      return principal.arn === caller.arn || isRoleOf(caller.arn, principal.arn);
    case "unique_id":
      return caller.userId !== undefined && idOf(caller.userId) === principal.id;
    case "federated":
      return isProviderOf(caller, principal.provider);
    case "service":
    case "canonical_user":
      return false;
  }
}

/** Whether it names the calling user or role under any path. Names are unique across paths. */
export function isNamesake({ arn }: PolicyCaller, principal: PolicyPrincipal): boolean {
  const withoutPath = (text: string): string => text.replace(/(:(?:user|role)\/).*\//s, "$1");
  return principal.kind === "arn" && withoutPath(principal.arn) === withoutPath(arn);
}

/** Whether the caller is the holder of an OIDC token, and not yet in a session. */
export function isWebIdentity({ arn }: PolicyCaller): boolean {
  return arn.startsWith(":oidc-provider/", "arn:aws:iam::000000000000".length);
}

/** Matches by ARN, or by issuer as AWS names its built-in providers: `accounts.google.com`. */
function isProviderOf(caller: PolicyCaller, provider: string): boolean {
  return isWebIdentity(caller) && [caller.arn, issuerInArn(caller.arn)].includes(provider);
}

/** The ARN of a session has the name of its role, and not the role's path. */
function isRoleOf(session: string, role: string): boolean {
  const [, partition, account, name] = sessionForm.exec(session) ?? [];
  if (partition === undefined || account === undefined || name === undefined) return false;
  return role.startsWith(`arn:${partition}:iam::${account}:role/`) && role.endsWith(`/${name}`);
}

/**
 * The ID of the record that would hold the principal with this ARN, such as `user/alice`. For a
 * session, the ID of its role.
 */
export function recordNamed(arn: string): string {
  const [kind = "", ...names] = arn.slice(arn.lastIndexOf(":") + 1).split("/");
  return kind === "assumed-role" ? `role/${names[0] ?? ""}` : `${kind}/${names.at(-1) ?? ""}`;
}

/**
 * Whether a principal that matches the caller refers to it, not to an earlier owner of its name.
 * `named` holds the unique IDs that the policy named when it was put; without it, the name
 * suffices. A caller without a unique ID has no record, so its name is never reused.
 */
export function isMeantBy(
  { userId }: PolicyCaller,
  principal: PolicyPrincipal,
  named: readonly string[] | undefined,
): boolean {
  if (principal.kind !== "arn" || named === undefined || userId === undefined) return true;
  return named.includes(idOf(userId));
}

/** For a session, the unique ID of its role. */
function idOf(userId: string): string {
  return userId.split(":")[0] ?? userId;
}

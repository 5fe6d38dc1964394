// Names of principals, groups and shared policies: a short ID such as `user/alice`, or the ARN that
// AWS would assign.
import { iamName } from "../../base/arn.ts";
import { digestOf } from "../crypto/digest.ts";
import { entityNamePattern } from "../../contract/limits.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { PlannedRecords } from "./change-records.ts";
import type { PrincipalRecord } from "../../generated/record-types.ts";
import { recordTables } from "../storage/codecs/record-tables.ts";

export type EntityKind = "user" | "role" | "group" | "policy" | "provider";

const idForm = new RegExp(`^(user|role|group|policy|provider)/(${entityNamePattern})$`);
const pathForm = /\/(?:[\w+=,.@-]+\/)+/;

export interface EntityName {
  readonly kind: EntityKind;
  readonly name: string;
  /** Set only for an entity that is about to be created. Names are unique across paths. */
  readonly path?: string | undefined;
}

/** The entity kinds that each request field accepts. */
const kindsOf = {
  principal: ["user", "role"],
  group: ["group"],
  role: ["role"],
  provider: ["provider"],
  holder: ["user", "role", "group"],
} as const satisfies Readonly<Record<string, readonly EntityKind[]>>;

/** The short ID, such as `user/alice`. Also the key of a principal's record. */
export function entityId({ kind, name }: { readonly kind: string; readonly name: string }): string {
  return `${kind}/${name}`;
}

export function entityArn(account: string, { kind, name, path = "/" }: EntityName): string {
  return `${arnPrefix(account)}${kind}${path}${name}`;
}

/** From a managed policy's name or ARN. `needPolicy` checks the rest of an ARN. */
export function policyNamed(text: string): EntityName {
  return { kind: "policy", name: iamName(text) };
}

/** The unique ID of a group (`AGPA`) or policy (`ANPA`). Their records store none. */
export function derivedId(
  prefix: "AGPA" | "ANPA",
  { arn, createdAt }: { readonly arn: string; readonly createdAt: number },
): string {
  return prefix + digestOf(`${arn} ${createdAt}`).slice(0, 16).toUpperCase();
}

/** Parses a short ID or ARN. Throws `validation_failed` unless the field accepts its kind. */
export function parseEntity(
  account: string,
  field: keyof typeof kindsOf,
  text: string,
): EntityName {
  const found = entityNamed(account, text);
  const kinds: readonly EntityKind[] = kindsOf[field];
  if (found !== undefined && kinds.includes(found.kind)) return found;
  const expected = kinds.map((each) => `${each}/<name>`).join(" or ");
  const spelled = kinds.map((kind) => `${kind}/${text}`);
  const hint = spelled.every((id) => idForm.test(id)) ? `: write ${spelled.join(" or ")}` : "";
  throw refuseCall("validation_failed", {
    violations: [
      `Value at '${field}' failed to satisfy constraint: Member must be ${expected}, or such an ` +
        `ARN of this account${hint}`,
    ],
  });
}

/** Parses a short ID or ARN of any kind. Undefined if the string is neither. */
export function entityNamed(account: string, text: string): EntityName | undefined {
  const prefix = arnPrefix(account);
  const id = text.startsWith(prefix) ? text.slice(prefix.length).replace(pathForm, "/") : text;
  const [, kind, name] = idForm.exec(id) ?? [];
  return name === undefined ? undefined : { kind: kind as EntityKind, name };
}

function arnPrefix(account: string): string {
  return `arn:aws:iam::${account}:`;
}

export function needPrincipal(records: PlannedRecords, id: string): PrincipalRecord {
  const found = records.get(recordTables.principal, id);
  if (found !== undefined) return found;
  const [kind = "", ...name] = id.split("/");
  throw notFound(kind as EntityKind, name.join("/"));
}

/** Throws `entity_not_found`. */

export function notFound(kind: EntityKind, name: string): Error {
  return refuseCall("entity_not_found", { kind, name });
}

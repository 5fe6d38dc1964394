// How principals, groups and shared policies are called: by a short id such as `user/alice`, or by
// the ARN that AWS would give them.
import { entityNamePattern } from "../../contract/limits.ts";
import { refuseCall } from "../../contract/errors/errors.ts";

export type EntityKind = "user" | "role" | "group" | "policy" | "provider";

const idForm = new RegExp(`^(user|role|group|policy|provider)/(${entityNamePattern})$`);

export interface EntityName {
  readonly kind: EntityKind;
  readonly name: string;
}

/** What a member of a request may name. */
const kindsOf = {
  principal: ["user", "role"],
  group: ["group"],
  role: ["role"],
  provider: ["provider"],
  holder: ["user", "role", "group"],
} as const satisfies Readonly<Record<string, readonly EntityKind[]>>;

/** What the record of a principal is found by, and what people call it. */
export function entityId({ kind, name }: { readonly kind: string; readonly name: string }): string {
  return `${kind}/${name}`;
}

export function entityArn(account: string, name: EntityName): string {
  return `${arnPrefix(account)}${entityId(name)}`;
}

/** From `user/alice`, or the ARN. Throws `validation_failed` for what the member may not name. */
export function parseEntity(
  account: string,
  member: keyof typeof kindsOf,
  text: string,
): EntityName {
  const found = entityNamed(account, text);
  const kinds: readonly EntityKind[] = kindsOf[member];
  if (found !== undefined && kinds.includes(found.kind)) return found;
  const expected = kinds.map((each) => `${each}/<name>`).join(" or ");
  const spelled = kinds.map((kind) => `${kind}/${text}`);
  const hint = spelled.every((id) => idForm.test(id)) ? `: write ${spelled.join(" or ")}` : "";
  throw refuseCall("validation_failed", {
    violations: [
      `Value at '${member}' failed to satisfy constraint: Member must be ${expected}, or such an ` +
        `ARN of this account${hint}`,
    ],
  });
}

/** The same, of whatever kind; nothing for a text that names none. */
export function entityNamed(account: string, text: string): EntityName | undefined {
  const prefix = arnPrefix(account);
  const id = text.startsWith(prefix) ? text.slice(prefix.length) : text;
  const [, kind, name] = idForm.exec(id) ?? [];
  return name === undefined ? undefined : { kind: kind as EntityKind, name };
}

function arnPrefix(account: string): string {
  return `arn:aws:iam::${account}:`;
}

// KMS key identifiers: `<id>`, `arn:aws:kms:<region>:<account>:key/<id>`, `alias/<name>`, and the
// ARN of an alias (AWS: KMS Developer Guide, "Key identifiers").
import type { RegionIdentity } from "../../base/arn.ts";
import { accept, refuse, type Outcome } from "../../contract/errors/errors.ts";

/** How a caller named a key. */
export type KeyReference =
  | { readonly kind: "id"; readonly id: string }
  | { readonly kind: "alias"; readonly alias: string }
  /** An ARN of another region or account. The region is absent when it is this one. */
  | { readonly kind: "elsewhere"; readonly region: string | undefined };

const arnForm = /^arn:aws:kms:([a-z0-9-]*):([0-9]*):(?:key\/(.+)|(alias\/.+))$/s;
const aliasForm = /^alias\/[a-zA-Z0-9/_-]+$/;
const aliasLengthMax = 256;
const ownAliases = "alias/aws/";

export function keyArn({ region, account }: RegionIdentity, keyId: string): string {
  return `arn:aws:kms:${region}:${account}:key/${keyId}`;
}

export function aliasArn({ region, account }: RegionIdentity, alias: string): string {
  return `arn:aws:kms:${region}:${account}:${alias}`;
}

/** Never fails: a string in no other form is treated as a key ID, which may not exist. */
export function parseKeyId({ region, account }: RegionIdentity, text: string): KeyReference {
  const [isArn, arnRegion, arnAccount, id, alias] = arnForm.exec(text) ?? [];
  if (isArn === undefined) {
    return text.startsWith("alias/") ? { kind: "alias", alias: text } : { kind: "id", id: text };
  }
  if (arnRegion !== region) return { kind: "elsewhere", region: arnRegion };
  if (arnAccount !== account) return { kind: "elsewhere", region: undefined };
  return alias === undefined ? { kind: "id", id: id ?? "" } : { kind: "alias", alias };
}

/** Validates a new alias. Rejects with `kms_alias_invalid` if it is malformed or reserved. */
export function checkNewAlias(alias: string): Outcome<undefined, undefined> {
  const isWellFormed = aliasForm.test(alias) && alias.length <= aliasLengthMax;
  if (isWellFormed && !alias.startsWith(ownAliases)) return accept(undefined, undefined);
  return refuse("kms_alias_invalid", { alias });
}

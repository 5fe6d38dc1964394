// Secret ARNs, in AWS's format: `arn:aws:secretsmanager:<region>:<account>:secret:<name>-<six
// characters>`.

declare const brand: unique symbol;

/** A secret's complete ARN. It never changes, and is never reused for another secret. */
export type SecretArn = string & { readonly [brand]: "SecretArn" };

/** The region and account in this region's ARNs. */
export interface RegionIdentity {
  readonly region: string;
  /** Twelve digits. */
  readonly account: string;
}

/** How a caller named a secret. */
export type SecretReference =
  | { readonly kind: "name"; readonly name: string }
  /** A complete ARN, to be matched exactly: a wrong suffix never falls back to the name. */
  | { readonly kind: "arn"; readonly name: string; readonly arn: SecretArn }
  /** An ARN of another region, account or service, which no secret here can have. */
  | { readonly kind: "elsewhere" };

const suffixLength = 6;
const suffixAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
const completeTail = /^(.+)-[A-Za-z0-9]{6}$/s;

/** Generates a new ARN for `name`. `below` returns a random integer in `[0, limit)`. */
export function mintSecretArn(
  identity: RegionIdentity,
  name: string,
  below: (limit: number) => number,
): SecretArn {
  const suffix = Array.from({ length: suffixLength }, () =>
    suffixAlphabet.charAt(below(suffixAlphabet.length)),
  ).join("");
  return `${arnPrefix(identity)}${name}-${suffix}` as SecretArn;
}

/**
 * The placeholder ARN of a secret that does not exist. Six question marks replace the random
 * suffix, so that policy patterns for any suffix match it (AWS: CreateSecret).
 */
export function unmintedArn(identity: RegionIdentity, name: string): string {
  return `${arnPrefix(identity)}${name}-${"?".repeat(suffixLength)}`;
}

/** Brands an ARN that this region generated and stored, without validating it. */
export function storedSecretArn(arn: string): SecretArn {
  return arn as SecretArn;
}

export function regionOf(arn: SecretArn): string {
  return arn.split(":", 4)[3] ?? "";
}

/** The same secret's ARN in another region (AWS: "Replicate secrets"). */
export function inRegion(arn: SecretArn, region: string): SecretArn {
  const parts = arn.split(":");
  parts[3] = region;
  return parts.join(":") as SecretArn;
}

/** An ARN of any service in region `from` as it reads in `to`. Any other string is unchanged. */
export function arnIn(text: string, from: string, to: string): string {
  const [prefix = "", service, region] = /^(arn:aws:[a-z]+):([^:]*):/.exec(text) ?? [];
  return region === from ? `${service}:${to}:${text.slice(prefix.length)}` : text;
}

/** The region in a `SecretId`, if that is a secret's ARN. */
export function secretRegionIn(secretId: string): string | undefined {
  return /^arn:aws:secretsmanager:([^:]*):/.exec(secretId)?.[1];
}

/** The name in a `SecretId`, whichever region an ARN is of. */
export function secretNameIn(secretId: string): string {
  const [, tail] = /^arn:aws:secretsmanager:[^:]*:[^:]*:secret:(.*)/s.exec(secretId) ?? [];
  return tail === undefined ? secretId : (completeTail.exec(tail)?.[1] ?? tail);
}

/**
 * The same, for an ARN that may lack its suffix: that of `shop/api-backup` must not name
 * `shop/api`. `arnOf` looks a secret up by name. Unless a secret has the ARN's account, name and
 * suffix, this returns everything after `secret:`, without removing a suffix.
 */
export function exactNameIn(secretId: string, arnOf: (name: string) => string | undefined): string {
  const name = secretNameIn(secretId);
  if (name === secretId) return name;
  const [, , , , account = "", , tail = ""] = secretId.split(":");
  const [, , , , own, , ownTail] = arnOf(name)?.split(":") ?? [];
  return own === account && ownTail === tail ? name : tail;
}

/** The name in a rotation function's name or ARN. */
export function functionNameIn(id: string): string {
  return id.replace(/^arn:.*:function:/, "");
}

/** The six characters that distinguish secrets of one name. They are the same in every region. */
export function arnSuffix(arn: SecretArn): string {
  return arn.slice(-suffixLength);
}

/**
 * Reads a `SecretId`: a friendly name, a complete ARN, or an ARN without its six characters.
 *
 * An ARN whose tail looks like `-xxxxxx` is complete, even when that tail belongs to the name: AWS
 * does not find such a secret by its partial ARN either (AWS: "Secrets Manager ... ARN" notes).
 */
export function parseSecretId(identity: RegionIdentity, secretId: string): SecretReference {
  if (!secretId.startsWith("arn:")) return { kind: "name", name: secretId };
  const prefix = arnPrefix(identity);
  if (!secretId.startsWith(prefix)) return { kind: "elsewhere" };
  const rest = secretId.slice(prefix.length);
  const name = completeTail.exec(rest)?.[1];
  if (name === undefined) return { kind: "name", name: rest };
  return { kind: "arn", name, arn: secretId as SecretArn };
}

function arnPrefix({ region, account }: RegionIdentity): string {
  return `arn:aws:secretsmanager:${region}:${account}:secret:`;
}

/** The last segment of an IAM ARN or ID: `deploy` of `…:role/ci/deploy`. */
export function iamName(arn: string): string {
  return arn.slice(arn.lastIndexOf("/") + 1);
}

/** `/ci/` of `…:role/ci/deploy`, and `/` of `…:role/deploy`. */
export function iamPath(arn: string): string {
  return arn.slice(arn.indexOf("/"), arn.lastIndexOf("/") + 1);
}

// How policies name an OIDC provider and the claims of its tokens (AWS: IAM User Guide, "Available
// keys for AWS OIDC federation").

/** A verified OIDC token, or what a session keeps of the one that started it. */
export interface WebIdentity {
  /** The provider's name and creation time. A provider recreated under the name does not match. */
  readonly provider: string;
  readonly providerCreatedAt: number;
  /** The issuer without its scheme: the prefix of its condition keys. */
  readonly issuer: string;
  readonly subject: string;
  /** The first of the token's audiences that the provider accepts. */
  readonly audience: string;
}

/** Keyed by claim name, or by JSON Pointer for a nested claim. */
export type Claims = ReadonlyMap<string, readonly string[]>;

/** Claims by which a token sets its session's tags and source identity, as in AWS. */
export const sessionClaims = {
  tags: "https://aws.amazon.com/tags",
  tagPrefix: "https://aws.amazon.com/tags/principal_tags/",
  transitiveTagKeys: "https://aws.amazon.com/tags/transitive_tag_keys",
  sourceIdentity: "https://aws.amazon.com/source_identity",
} as const;

export function withoutScheme(issuer: string): string {
  return issuer.replace(/^https?:\/\//, "");
}

export function oidcProviderArn(account: string, issuer: string): string {
  return `arn:aws:iam::${account}:oidc-provider/${withoutScheme(issuer)}`;
}

/** `HOST/PATH`, if this is the ARN of an OIDC provider. */
export function issuerInArn(arn: string): string | undefined {
  return /^arn:aws:iam::\d{12}:oidc-provider\/(.+)$/s.exec(arn)?.[1];
}

/** Whether it has the form `HOST/PATH:claim`. The prefix of AWS's own keys has no dot or slash. */
export function isClaimKey(key: string): boolean {
  return /^(?:localhost|\[[\da-f:]+\]|[\w-]+(?:\.[\w-]+)+|[\w-]+(?=\/))(?:[:/]\S*)?:\S/i.test(key);
}

/** The values of a lower-case condition key `HOST/PATH:claim`. */
export function claimValues(
  key: string,
  { issuer, subject, audience }: WebIdentity,
  claims: Claims | undefined,
): readonly string[] | undefined {
  const prefix = `${issuer.toLowerCase()}:`;
  if (!key.startsWith(prefix)) return undefined;
  const name = key.slice(prefix.length);
  if (name === "sub") return [subject];
  if (name === "aud") return [audience];
  const wanted = name === "oaud" ? "aud" : name;
  // Claims that differ only in case are one key with several values, as tags are.
  const found = [...(claims ?? [])].filter(([claim]) => claim.toLowerCase() === wanted);
  return found.length === 0 ? undefined : found.flatMap(([, values]) => values);
}

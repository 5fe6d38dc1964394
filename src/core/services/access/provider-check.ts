// Validates the configuration of an identity provider.
import { audiencesOf } from "../authorization/outside-identity.ts";
import type { JWK } from "jose";
import { certificatesIn } from "../../crypto/certificate-text.ts";
import { hasSecretKey, signingKeysOf } from "../../crypto/signing-jwk.ts";
import type { IdentityProvider } from "../../../generated/record-types.ts";
import { isAllowedHost, isLoopback, type FunctionRules, settingOf } from "../outbound-hosts.ts";
import type { RequestOf } from "../../../contract/operations.ts";
import { hostOf } from "../../../base/outbound-proxy.ts";
import { invalid } from "../../../contract/errors/invalid.ts";
import { defaultAudience } from "../../../contract/environment-metadata.ts";

type ProviderRequest = RequestOf<"PutIdentityProvider">;
type ProviderSettings = Pick<
  IdentityProvider,
  | "kind"
  | "issuer"
  | "audience"
  | "moreAudiences"
  | "thumbprints"
  | "keys"
  | "keysUrl"
  | "authorities"
>;

const defaultIssuers: ReadonlyMap<string | undefined, string> = new Map([
  ["provider/github", "https://token.actions.githubusercontent.com"],
  ["provider/gitlab", "https://gitlab.com"],
]);

/**
 * Returns the issuer that the provider's name implies, if the request gives neither an issuer nor
 * CAs. A provider that already has another issuer, such as a company's own GitLab, gets no default.
 */
export function findDefaultIssuer(
  { provider, issuer, authorities }: Pick<ProviderRequest, "provider" | "issuer" | "authorities">,
  before: { readonly issuer: string } | undefined,
): string | undefined {
  if (issuer !== undefined || authorities !== undefined) return undefined;
  const usual = defaultIssuers.get(provider);
  return (before?.issuer ?? usual) === usual ? usual : undefined;
}

/** A company's own GitHub or GitLab gets the default audience, or keeps the stored audiences. */
function withUsualAudiences(
  request: ProviderRequest,
  before: IdentityProvider | undefined,
): ProviderRequest {
  const { provider, issuer, audience, audiences = [] } = request;
  const hasAudience = audience !== undefined || audiences.length > 0;
  if (hasAudience || !defaultIssuers.has(provider)) return request;
  if (before === undefined) return { ...request, audience: defaultAudience };
  return before.issuer === issuer ? { ...request, audiences: audiencesOf(before) } : request;
}

/** `before` is the provider that the request replaces. Throws `validation_failed`. */
export function validatedProvider(
  request: ProviderRequest,
  rules: FunctionRules,
  before: IdentityProvider | undefined,
): ProviderSettings {
  if (request.issuer !== undefined) {
    return oidcSettings({ ...withUsualAudiences(request, before), issuer: request.issuer }, rules);
  }
  const { audience, audiences = [], authorities, keys, keysUrl, thumbprints = [] } = request;
  const issuer = findDefaultIssuer(request, before);
  const given = [audience, audiences[0], authorities, keys, keysUrl, thumbprints[0]];
  const isBare = given.every((each) => each === undefined);
  if (isBare && before !== undefined && (request.forOwners ?? issuer) !== undefined) return before;
  if (issuer === undefined && isBare && request.forOwners !== undefined) {
    throw invalid("issuer", "not be null for a new provider, unless it is named github or gitlab");
  }
  if (issuer === undefined) return certificateSettings(request);
  const first = audiences.length > 0 ? audience : (audience ?? defaultAudience);
  return oidcSettings({ ...request, issuer, audience: first }, rules);
}

function oidcSettings(
  request: ProviderRequest & { issuer: string },
  rules: FunctionRules,
): ProviderSettings {
  const { issuer, audience, audiences = [], keys, keysUrl, authorities = "" } = request;
  if (!isFetchableUrl(issuer, rules)) throw invalid("issuer", "be a URL that begins with https://");
  const accepted = audience === undefined ? audiences : [audience, ...audiences];
  // IAM creates a provider first and may add its audiences later.
  if (accepted.length === 0 && request.provider !== undefined) {
    throw invalid("audience", "not be null when issuer is set");
  }
  requireKeySource(request, rules);
  if (authorities !== "") requireAuthorities(authorities);
  const thumbprints = [...(request.thumbprints ?? [])];
  const stored = storedAudiences(accepted);
  return { kind: "oidc", issuer, ...stored, thumbprints, keys, keysUrl, authorities };
}

const maxAudiences = 100;

/** Throws `validation_failed`. */
export function storedAudiences(
  audiences: readonly string[],
): Pick<IdentityProvider, "audience" | "moreAudiences"> {
  const [audience = "", ...moreAudiences] = new Set(audiences);
  if (moreAudiences.length < maxAudiences) return { audience, moreAudiences };
  throw invalid("audiences", `have length less than or equal to ${maxAudiences}`);
}

function requireKeySource(
  { issuer, keys, keysUrl }: ProviderRequest & { issuer: string },
  rules: FunctionRules,
): void {
  if ((keys ?? keysUrl) === undefined) requireDiscoverable(issuer, rules);
  if (keys !== undefined && keysUrl !== undefined) {
    throw invalid("keys", "not be set together with keysUrl");
  }
  if (keysUrl !== undefined) requireKeysUrl(keysUrl, rules);
  if (keys !== undefined && !isKeySet(keys)) {
    throw invalid(
      "keys",
      "be a JSON Web Key Set of public keys, with a signing key: RSA of 2,048 bits or more, P-256, P-384, P-521 or Ed25519",
    );
  }
}

/**
 * `rotation.functionHosts` does not apply to a `keysUrl`, which an administrator names directly.
 */
export function isListedKeysUrl(url: string, { identityProviders: own }: FunctionRules): boolean {
  return own?.setting === undefined || isAllowedHost(hostOf(url), own.hosts);
}

function requireKeysUrl(url: string, rules: FunctionRules): void {
  if (!isFetchableUrl(url, rules)) throw invalid("keysUrl", "be a URL that begins with https://");
  if (!isListedKeysUrl(url, rules)) {
    throw invalid("keysUrl", "have a host that outbound.identityProviderHosts allows");
  }
}

function requireDiscoverable(issuer: string, rules: FunctionRules): void {
  const problem = issuer.includes("?") ? "have no query" : discoveryProblem(issuer, rules);
  if (problem !== undefined) throw invalid("issuer", problem);
}

/** The constraint that a discovery URL violates, if any, worded to follow "Member must". */
export function discoveryProblem(url: string, rules: FunctionRules): string | undefined {
  if (!isFetchableUrl(url, rules)) return "be a URL that begins with https://";
  const own = rules.identityProviders ?? rules;
  return isAllowedHost(hostOf(url), own.hosts)
    ? undefined
    : `have a host that ${settingOf(own)} allows`;
}

function certificateSettings(request: ProviderRequest): ProviderSettings {
  const { authorities = "", audience, keys, keysUrl } = request;
  const lists = [request.audiences?.[0], request.thumbprints?.[0]];
  if ([audience, keys, keysUrl, ...lists].some((field) => field !== undefined)) {
    throw invalid("issuer", "not be null when audience or keys is set");
  }
  const issuer = requireAuthorities(authorities);
  const none = { audience: "", moreAudiences: [], thumbprints: [] };
  return { kind: "certificates", issuer, ...none, keys, keysUrl, authorities };
}

/** Returns the subject that all the CA certificates share. Throws `validation_failed`. */
export function requireAuthorities(pem: string): string {
  const names = new Set<string>();
  try {
    for (const certificate of certificatesIn(pem)) {
      if (!certificate.ca) throw new TypeError("not a CA certificate");
      names.add(certificate.subject);
    }
  } catch {
    // Unparsable input and non-CA certificates get the same validation error, below.
    names.clear();
  }
  const [name, ...others] = names;
  if (name !== undefined && others.length === 0) return name;
  throw invalid("authorities", "be PEM certificates of a single CA");
}

/** Requires HTTPS, or HTTP on loopback if `plainOnLoopback`. Rejects user info and fragments. */
export function isFetchableUrl(text: string, { plainOnLoopback }: FunctionRules): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password, hash } = new URL(text);
  if (username !== "" || password !== "" || hash !== "") return false;
  const host = hostOf(text);
  return protocol === "https:" || (protocol === "http:" && plainOnLoopback && isLoopback(host));
}

function isKeySet(text: string): boolean {
  try {
    const { keys } = JSON.parse(text) as { readonly keys: readonly JWK[] };
    return signingKeysOf(keys).length > 0 && !keys.some(hasSecretKey);
  } catch {
    // Malformed JSON and malformed keys are both invalid.
    return false;
  }
}

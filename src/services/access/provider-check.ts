// Whether an identity provider can be trusted the way it is described.
import type { JsonWebKey } from "node:crypto";
import { refuseCall } from "../../contract/errors/errors.ts";
import { certificatesIn } from "../../crypto/certificate-text.ts";
import { hasSecretKey, signingKeysOf } from "../../crypto/signing-jwk.ts";
import type { IdentityProvider } from "../../generated/record-types.ts";
import { isAllowedHost, isLoopback, type FunctionRules } from "../function-address.ts";
import type { RequestOf } from "../../contract/operations.ts";

type ProviderRequest = RequestOf<"PutIdentityProvider">;
type Described = Pick<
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

/** Throws `validation_failed`. */
export function describedProvider(request: ProviderRequest, rules: FunctionRules): Described {
  return request.issuer === undefined
    ? ofCertificates(request)
    : ofTokens({ ...request, issuer: request.issuer }, rules);
}

function ofTokens(request: ProviderRequest & { issuer: string }, rules: FunctionRules): Described {
  const { issuer, audience, audiences = [], keys, keysUrl, authorities = "" } = request;
  if (!mayBeAsked(issuer, rules)) throw invalid("issuer", "be a URL that begins with https://");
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
  if (keysUrl !== undefined && !mayBeAsked(keysUrl, rules)) {
    throw invalid("keysUrl", "be a URL that begins with https://");
  }
  if (keys !== undefined && !isKeySet(keys)) {
    throw invalid(
      "keys",
      "be a JSON Web Key Set of public keys, with a signing key: RSA of 2,048 bits or more, P-256, P-384, P-521 or Ed25519",
    );
  }
}

function requireDiscoverable(issuer: string, rules: FunctionRules): void {
  const problem = issuer.includes("?") ? "have no query" : discoveryProblem(issuer, rules);
  if (problem !== undefined) throw invalid("issuer", problem);
}

/** What a URL that discovery fetches must do and does not, if anything. */
export function discoveryProblem(url: string, rules: FunctionRules): string | undefined {
  if (!mayBeAsked(url, rules)) return "be a URL that begins with https://";
  if (isAllowedHost(hostOf(url), rules.hosts)) return undefined;
  return "have a host that rotation.functionHosts allows";
}

export function hostOf(url: string): string {
  return new URL(url).hostname.replace(/^\[(.*)\]$/, "$1");
}

function ofCertificates(request: ProviderRequest): Described {
  const { authorities = "", audience, keys, keysUrl } = request;
  const lists = [request.audiences?.[0], request.thumbprints?.[0]];
  if ([audience, keys, keysUrl, ...lists].some((member) => member !== undefined)) {
    throw invalid("issuer", "not be null when audience or keys is set");
  }
  const issuer = requireAuthorities(authorities);
  const none = { audience: "", moreAudiences: [], thumbprints: [] };
  return { kind: "certificates", issuer, ...none, keys, keysUrl, authorities };
}

/** The one name of them all. */
export function requireAuthorities(pem: string): string {
  const names = new Set<string>();
  try {
    for (const certificate of certificatesIn(pem)) {
      if (!certificate.ca) throw new TypeError("not a CA certificate");
      names.add(certificate.subject);
    }
  } catch {
    // What cannot be read is said to be none, as what is no authority.
    names.clear();
  }
  const [name, ...others] = names;
  if (name !== undefined && others.length === 0) return name;
  throw invalid("authorities", "be PEM certificates of a single CA");
}

/** By TLS, or on this machine where the configuration lets rotation functions do without. */
export function mayBeAsked(text: string, { plainOnLoopback }: FunctionRules): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password, hash } = new URL(text);
  if (username !== "" || password !== "" || hash !== "") return false;
  const host = hostOf(text);
  return protocol === "https:" || (protocol === "http:" && plainOnLoopback && isLoopback(host));
}

function isKeySet(text: string): boolean {
  try {
    const { keys } = JSON.parse(text) as { readonly keys: readonly JsonWebKey[] };
    return signingKeysOf(keys).length > 0 && !keys.some(hasSecretKey);
  } catch {
    // Not JSON, or not keys: the answer is the same.
    return false;
  }
}

export function invalid(member: string, what: string): Error {
  return refuseCall("validation_failed", {
    violations: [`Value at '${member}' failed to satisfy constraint: Member must ${what}`],
  });
}

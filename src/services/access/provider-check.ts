// Whether an identity provider can be trusted the way it is described.
import type { JsonWebKey } from "node:crypto";
import { refuseCall } from "../../contract/errors/errors.ts";
import { certificatesIn } from "../../crypto/certificate-text.ts";
import { hasSecretKey, signingKeysOf } from "../../crypto/signing-jwk.ts";
import type { IdentityProvider } from "../../generated/record-types.ts";
import { isLoopback, type FunctionRules } from "../function-address.ts";
import type { RequestOf } from "../../contract/operations.ts";

type ProviderRequest = RequestOf<"PutIdentityProvider">;
type Described = Pick<
  IdentityProvider,
  "kind" | "issuer" | "audience" | "keys" | "keysUrl" | "authorities"
>;

/** Throws `validation_failed`. */
export function describedProvider(request: ProviderRequest, rules: FunctionRules): Described {
  return request.issuer === undefined
    ? ofCertificates(request)
    : ofTokens({ ...request, issuer: request.issuer }, rules);
}

function ofTokens(
  { issuer, audience, keys, keysUrl, authorities = "" }: ProviderRequest & { issuer: string },
  rules: FunctionRules,
): Described {
  if (!mayBeAsked(issuer, rules)) throw invalid("issuer", "be a URL that begins with https://");
  if (audience === undefined) throw invalid("audience", "not be null when issuer is set");
  if ((keys === undefined) === (keysUrl === undefined)) {
    throw invalid("keys", "be set if and only if keysUrl is not");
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
  if (authorities !== "") requireAuthorities(authorities);
  return { kind: "oidc", issuer, audience, keys, keysUrl, authorities };
}

function ofCertificates(request: ProviderRequest): Described {
  const { authorities = "", audience, keys, keysUrl } = request;
  if ([audience, keys, keysUrl].some((member) => member !== undefined)) {
    throw invalid("issuer", "not be null when audience or keys is set");
  }
  const issuer = requireAuthorities(authorities);
  return { kind: "certificates", issuer, audience: "", keys, keysUrl, authorities };
}

/** The one name of them all. */
function requireAuthorities(pem: string): string {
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
  const { protocol, hostname, username, password, hash } = new URL(text);
  if (username !== "" || password !== "" || hash !== "") return false;
  const host = hostname.replace(/^\[(.*)\]$/, "$1");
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

function invalid(member: string, what: string): Error {
  return refuseCall("validation_failed", {
    violations: [`Value at '${member}' failed to satisfy constraint: Member must ${what}`],
  });
}

// What a caller proves who they are with: an access key for signed requests, a bearer token for
// gRPC.
import type { Principal } from "../../access/principal.ts";
import { utf8 } from "../../base/bytes.ts";
import { assert } from "../../base/assert.ts";
import { readShownToken } from "../../crypto/credential-text.ts";
import { isSameSecret } from "../../crypto/same-secret.ts";
import { oneTimeCredential } from "../../services/authorization/known-principals.ts";
import { scopeText, signingKey, type Scope } from "./signature.ts";
import { UsedSignatures } from "./used-signatures.ts";

/** What a signature is checked with. */
export interface Signer {
  /** Absent: nobody can sign with the access key id. Whatever was signed is not taken then. */
  readonly principal: Principal | undefined;
  /** Good for one day, in one region, for one service. */
  readonly signingKey: Uint8Array;
}

export interface CredentialStore {
  /**
   * Whose the access key id is, which is public: it travels in every signed request. An id that
   * nobody has costs the same work as any other. Keys that do not last have a session token with
   * them. Throws `credentials_expired` when they are over.
   */
  signer(accessKeyId: string, scope: Scope, sessionToken?: string): Signer;

  /**
   * Whom the token stands for. Takes the same time for every token that was not shown just before,
   * good or not. Throws `credentials_expired` for one that is over.
   */
  bearerToken(token: string): Principal | undefined;

  /** Those of the access keys that must not be taken a second time. */
  readonly usedSignatures: UsedSignatures;

  /** Of the administrator of the configuration file, good or not: no record knows it. */
  readonly administratorKeyId?: string | undefined;
}

/**
 * What a signature is checked against when nobody has the access key id, so that a stranger's
 * request costs the same work as a wrong signature. Nothing it signs is ever accepted.
 */
export const decoySecretAccessKey = "0000000000000000000000000000000000000000";

export interface AdministratorCredentials {
  readonly principalArn: string;
  readonly account: string;
  /** SHA-256 of the bearer token: 64 lower-case hexadecimal digits. */
  readonly tokenSha256: string;
  /** Both or neither: a token is enough for everything but the AWS endpoint. */
  readonly accessKeyId?: string | undefined;
  readonly secretAccessKey?: string | undefined;
  /** Good for the beginning only: see `oneTimeCredential`. */
  readonly oneTime?: boolean | undefined;
  /** Then until this time at most, in ISO 8601. */
  readonly until?: string | undefined;
}

/** The store that knows the administrator of the configuration file, and nobody else. */
export function administratorCredentials(
  settings: AdministratorCredentials | undefined,
): CredentialStore {
  if (settings === undefined) return nobodysCredentials();
  const { secretAccessKey } = settings;
  assert(/^[0-9a-f]{64}$/.test(settings.tokenSha256), "a token is kept as its SHA-256 in hex");
  const tokenSha256 = Buffer.from(settings.tokenSha256, "hex");
  const principal: Principal = {
    arn: settings.principalArn,
    account: settings.account,
    kind: "administrator",
    ...(settings.oneTime === true ? { credential: oneTimeCredential(settings.until) } : {}),
  };
  const ownKey = signingKeyOf(secretAccessKey ?? decoySecretAccessKey);
  const decoyKey = signingKeyOf(decoySecretAccessKey);
  return {
    usedSignatures: new UsedSignatures(),
    administratorKeyId: settings.accessKeyId,

    signer: (accessKeyId, scope) =>
      accessKeyId === settings.accessKeyId && secretAccessKey !== undefined
        ? { principal, signingKey: ownKey(scope) }
        : { principal: undefined, signingKey: decoyKey(scope) },

    bearerToken: (token) =>
      isSameSecret(readShownToken(token).sha256, tokenSha256) ? principal : undefined,
  };
}

/** Of a region whose administrator has done its part, and is in no configuration any more. */
function nobodysCredentials(): CredentialStore {
  const decoyKey = signingKeyOf(decoySecretAccessKey);
  return {
    usedSignatures: new UsedSignatures(),
    signer: (_accessKeyId, scope) => ({ principal: undefined, signingKey: decoyKey(scope) }),
    bearerToken: () => undefined,
  };
}

/** Derives it anew only when the day has changed, the region or the service. */
function signingKeyOf(secretAccessKey: string): (scope: Scope) => Uint8Array {
  let last: { readonly place: string; readonly key: Uint8Array } | undefined;
  return (scope) => {
    const place = scopeText(scope);
    if (last?.place !== place) last = { place, key: signingKey(utf8(secretAccessKey), scope) };
    return last.key;
  };
}

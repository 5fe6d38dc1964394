// Looks up the credentials that callers authenticate with: access keys for signed requests, and
// bearer tokens for gRPC.
import type { Principal, ConsoleGrant } from "../../access/principal.ts";
import { utf8 } from "../../../base/bytes.ts";
import { assert } from "../../../base/assert.ts";
import { parsePresentedToken, readBearer, type SessionKeys } from "../../crypto/credential-text.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import {
  effectivePolicies,
  sessionEndReason,
} from "../../services/authorization/effective-policies.ts";
import {
  isTemporaryCredentialSpent,
  oneTimeCredential,
  type OneTimeTerms,
} from "../../services/authorization/temporary-administrators.ts";
import type { KnownPrincipals } from "../../services/authorization/known-principals.ts";
import { scopeText, sha256Hex, signingKey, UsedSignatures, type Scope } from "./signature.ts";
import type { Clock } from "../../../base/clock.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { LruCache } from "../../../base/lru-cache.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { AccessKeyRecord, PrincipalRecord } from "../../../generated/record-types.ts";
import { openSession, sessionPrincipal } from "../../services/access/session-credentials.ts";
import { requireKeyring, type KeyringHolder } from "../../services/deps.ts";
import { nameServiceToken } from "../../access/principal.ts";

export interface Signer {
  /** Undefined if the access key is unknown or unusable. The request must then be rejected. */
  readonly principal: Principal | undefined;
  /** The SigV4 signing key, valid for one day, region and service. */
  readonly signingKey: Uint8Array;
}

export interface CredentialStore {
  /**
   * Looks up an access key ID, which is public: every signed request carries it. An unknown ID
   * costs the same work as a known one. Temporary keys come with a session token. Throws
   * `credentials_expired` if the session has expired.
   */
  signer(accessKeyId: string, scope: Scope, sessionToken?: string): Signer;

  /**
   * Returns the token's principal. Takes the same time for valid and invalid tokens, unless the
   * token was presented recently. Throws `credentials_expired` for an expired session.
   */
  bearerToken(token: string): Principal | undefined;

  /** Signatures that must not be accepted again (replay protection). */
  readonly usedSignatures: UsedSignatures;

  /** The key ID of the configuration file's administrator, even if expired. It has no record. */
  readonly administratorKeyId?: string | undefined;
}

/**
 * Signatures with an unknown access key ID are checked against this key, so that they cost the same
 * work as a wrong signature. Nothing signed with it is ever accepted.
 */
export const decoySecretAccessKey = "0000000000000000000000000000000000000000";

export interface AdministratorCredentials extends OneTimeTerms {
  readonly principalArn: string;
  readonly account: string;
  /** SHA-256 of the bearer token: 64 lower-case hexadecimal digits. */
  readonly tokenSha256: string;
  /** Both or neither: a token is enough for everything but the AWS endpoint. */
  readonly accessKeyId?: string | undefined;
  readonly secretAccessKey?: string | undefined;
  /** Valid only for bootstrapping: see `oneTimeCredential`. */
  readonly oneTime?: boolean | undefined;
}

/** A store that holds only the administrator of the configuration file. */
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
    ...(settings.oneTime === true ? { credential: oneTimeCredential(settings) } : {}),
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
      isSameSecret(parsePresentedToken(token).sha256, tokenSha256) ? principal : undefined,
  };
}

/** An empty store, for a region whose bootstrap administrator is no longer configured. */
function nobodysCredentials(): CredentialStore {
  const decoyKey = signingKeyOf(decoySecretAccessKey);
  return {
    usedSignatures: new UsedSignatures(),
    signer: (_accessKeyId, scope) => ({ principal: undefined, signingKey: decoyKey(scope) }),
    bearerToken: () => undefined,
  };
}

/** Caches the signing key until the day, region or service changes. */
function signingKeyOf(secretAccessKey: string): (scope: Scope) => Uint8Array {
  let last: { readonly place: string; readonly key: Uint8Array } | undefined;
  return (scope) => {
    const place = scopeText(scope);
    if (last?.place !== place) last = { place, key: signingKey(utf8(secretAccessKey), scope) };
    return last.key;
  };
}

// All credentials of a region: those in its records, self-contained session credentials, and those
// of the configuration file's administrator. Secret access keys are decrypted only briefly; only
// the daily signing keys derived from them are cached.

export interface RegionCredentialDeps {
  readonly administrator: CredentialStore;
  readonly known: KnownPrincipals;
  readonly keys: KeyringHolder;
  readonly account: string;
  readonly clock: Pick<Clock, "now">;
}

const maxCachedKeys = 10_000;
const noSecret = new Uint8Array(32);

export function regionCredentials(deps: RegionCredentialDeps): CredentialStore {
  const { administrator, known, clock } = deps;
  const day = dayKeysOf(deps.keys);
  return {
    usedSignatures: administrator.usedSignatures,
    get administratorKeyId() {
      return administrator.administratorKeyId;
    },

    signer: (accessKeyId, scope, sessionToken): Signer => {
      const presented = sessionToken && inSession({ accessKeyId, sessionToken }, deps);
      if (presented) {
        return { principal: presented.principal, signingKey: day().ofSession(presented, scope) };
      }
      const signer = administrator.signer(accessKeyId, scope);
      if (signer.principal !== undefined) {
        const isOver = isTemporaryCredentialSpent(signer.principal, known, clock.now());
        return isOver ? { ...signer, principal: undefined } : signer;
      }
      const key = known.accessKey(accessKeyId);
      const holder = key && holderOfCredential(key.id, deps);
      if (key === undefined || holder === undefined) {
        return { principal: undefined, signingKey: day().ofNobody(accessKeyId, scope) };
      }
      const principal = principalOf(holder, accessKeyId, deps);
      return { principal, signingKey: day().of(key, scope) };
    },

    bearerToken: (token) => {
      const keys = readBearer(token);
      if (keys !== undefined) return bearerInSession(keys, deps);
      const first = administrator.bearerToken(token);
      const credential = provenToken(token, known);
      const holder = credential && holderOfCredential(credential, deps);
      if (holder) return principalOf(holder, credential, deps);
      return first !== undefined && isTemporaryCredentialSpent(first, known, clock.now())
        ? undefined
        : first;
    },
  };
}

interface PresentedSession {
  readonly principal: Principal;
  readonly secretAccessKey: string;
}

/** Returns undefined if the credential is disabled or expired, or its principal is disabled. */
function holderOfCredential(
  credential: string,
  { known, clock }: Pick<RegionCredentialDeps, "known" | "clock">,
): PrincipalRecord | undefined {
  const id = known.holderOf(credential, clock.now());
  const holder = id === undefined ? undefined : known.principal(id)?.record;
  return holder?.disabled === false ? holder : undefined;
}

/** Returns undefined for an invalid session. Throws `credentials_expired` and `node_locked`. */
function inSession(
  presented: Omit<SessionKeys, "secretAccessKey">,
  { keys, known, clock, account }: RegionCredentialDeps,
): PresentedSession | undefined {
  const opened = openSession(requireKeyring(keys), presented, known.sessionKey());
  if (opened === undefined) return undefined;
  const { session, user, secretAccessKey } = opened;
  // Either function returns a string only to say why the credentials have ended.
  const end = user
    ? effectivePolicies(user, known, clock.now())
    : sessionEndReason(session, known, clock.now());
  if (end === "expired") throw refuseCall("credentials_expired", {});
  if (typeof end === "string") return undefined;
  const principal = user ?? sessionPrincipal(account, session, presented.accessKeyId);
  return { principal, secretAccessKey };
}

function bearerInSession(keys: SessionKeys, deps: RegionCredentialDeps): Principal | undefined {
  const presented = inSession(keys, deps);
  if (presented === undefined) return undefined;
  const isShown = isSameSecret(utf8(keys.secretAccessKey), utf8(presented.secretAccessKey));
  return isShown ? presented.principal : undefined;
}

/** Returns the ID of a valid Holdfast token. Does the same work whether or not the ID exists. */
function provenToken(token: string, known: KnownPrincipals): string | undefined {
  const { claim } = parsePresentedToken(token);
  const kept = claim && known.accessToken(claim.id);
  const presented = claim?.secretSha256 ?? noSecret;
  const isShown = isSameSecret(presented, kept?.secretSha256 ?? noSecret);
  return isShown ? kept?.id : undefined;
}

/** Every authorization decision checks again that the principal and credential are valid. */
function principalOf(
  { arn, uniqueId, serviceToken }: PrincipalRecord,
  credential: string,
  { account, known }: RegionCredentialDeps,
): Principal {
  const user = { arn, kind: "user", userId: uniqueId, account, credential } as const;
  if (serviceToken === undefined) return user;
  const setUpBy = (known.accessKey(credential) ?? known.accessToken(credential))?.receiver?.name;
  return { ...user, serviceTokenName: nameServiceToken(serviceToken), setUpBy };
}

/**
 * Caches the daily signing keys derived with one keyring, and is wiped with that keyring. Unknown
 * key IDs and sessions have separate caches, so they cannot evict the keys of users.
 */
class DayKeys implements Disposable {
  readonly #keyring: Keyring;
  readonly #derived = maxCachedDayKeys();
  readonly #strangers = maxCachedDayKeys();
  readonly #sessions = maxCachedDayKeys();
  readonly #decoy: Uint8Array;

  constructor(keyring: Keyring) {
    this.#keyring = keyring;
    keyring.attach(this);
    using secret = Plaintext.take(utf8(decoySecretAccessKey));
    this.#decoy = keyring.sealAccessKey(nobody, secret);
  }

  of(key: AccessKeyRecord, scope: Scope): Uint8Array {
    return cached(this.#derived, placeOf(key.id, scope), () => {
      using secret = this.#keyring.openAccessKey(key, key.sealedSecret);
      return signingKey(secret.reveal(), scope);
    });
  }

  /** Only the derivation is cached: the caller decrypts and checks the session on every request. */
  ofSession({ secretAccessKey }: PresentedSession, scope: Scope): Uint8Array {
    return cached(this.#sessions, placeOf(sha256Hex(secretAccessKey), scope), () => {
      using secret = Plaintext.take(utf8(secretAccessKey));
      return signingKey(secret.reveal(), scope);
    });
  }

  /** For an unknown or unusable key: does the same work as `of`, with the decoy secret. */
  ofNobody(accessKeyId: string, scope: Scope): Uint8Array {
    return cached(this.#strangers, placeOf(accessKeyId, scope), () => {
      using secret = this.#keyring.openAccessKey(nobody, this.#decoy);
      return signingKey(secret.reveal(), scope);
    });
  }

  [Symbol.dispose](): void {
    this.#derived.clear();
    this.#strangers.clear();
    this.#sessions.clear();
  }
}

/** Returns a getter for the current keyring's cache. It throws `node_locked` while sealed. */
function dayKeysOf(keys: KeyringHolder): () => DayKeys {
  let last: { readonly keyring: Keyring; readonly day: DayKeys } | undefined;
  return () => {
    const keyring = requireKeyring(keys);
    if (last?.keyring !== keyring) last = { keyring, day: new DayKeys(keyring) };
    return last.day;
  };
}

/** Callers must use a key immediately: the next lookup may evict and wipe it. */
function maxCachedDayKeys(): LruCache<string, Uint8Array> {
  return new LruCache(maxCachedKeys, { onForgotten: (key) => key.fill(0) });
}

const nobody = { id: "HFKAAAAAAAAAAAAAAAAA", principal: "" };

function cached(
  memory: LruCache<string, Uint8Array>,
  place: string,
  derive: () => Uint8Array,
): Uint8Array {
  const known = memory.get(place);
  if (known !== undefined) return known;
  const derived = derive();
  memory.set(place, derived);
  return derived;
}

function placeOf(accessKeyId: string, scope: Scope): string {
  return `${accessKeyId}/${scopeText(scope)}`;
}

export interface ConsoleCredential {
  readonly kind: Exclude<ConsoleGrant["kind"], "aws">;
  readonly token: string;
  /** For a `code`: the PKCE challenge of the CLI process that may redeem it. */
  readonly challenge?: string | undefined;
}

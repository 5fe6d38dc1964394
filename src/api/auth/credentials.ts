// What a caller proves who they are with: an access key for signed requests, a bearer token for
// gRPC.
import type { Principal } from "../../access/principal.ts";
import { utf8 } from "../../base/bytes.ts";
import { assert } from "../../base/assert.ts";
import { readShownToken, readBearer, type SessionKeys } from "../../crypto/credential-text.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import {
  oneTimeCredential,
  sessionEndReason,
  isOneTimeCredentialSpent,
} from "../../services/authorization/effective-policies.ts";
import type { KnownPrincipals } from "../../services/authorization/known-principals.ts";
import { scopeText, signingKey, UsedSignatures, type Scope } from "./signature.ts";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { LruCache } from "../../base/lru-cache.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { AccessKeyRecord, PrincipalRecord } from "../../generated/record-types.ts";
import { openSession, sessionPrincipal } from "../../services/access/session-credentials.ts";
import { requireKeyring, type KeyringHolder } from "../../services/deps.ts";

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

// The credentials of a whole region: those in its records, those of sessions, which say themselves
// what they are, and those of the administrator whom the configuration file names. Raw secrets of
// access keys are opened for a moment only; what is kept is what they sign with on one day.

export interface RegionCredentialDeps {
  readonly administrator: CredentialStore;
  readonly known: KnownPrincipals;
  readonly keys: KeyringHolder;
  readonly account: string;
  readonly clock: Pick<Clock, "now">;
}

const rememberedKeys = 10_000;
const noSecret = new Uint8Array(32);

export function regionCredentials(deps: RegionCredentialDeps): CredentialStore {
  const { administrator, known, account, clock } = deps;
  const day = dayKeysOf(deps.keys);
  return {
    usedSignatures: administrator.usedSignatures,
    administratorKeyId: administrator.administratorKeyId,

    signer: (accessKeyId, scope, sessionToken): Signer => {
      const shown = sessionToken && inSession({ accessKeyId, sessionToken }, deps);
      if (shown) return signerIn(shown, scope);
      const signer = administrator.signer(accessKeyId, scope);
      if (signer.principal !== undefined) {
        const isOver = isOneTimeCredentialSpent(signer.principal, known, clock.now());
        return isOver ? { ...signer, principal: undefined } : signer;
      }
      const key = known.accessKey(accessKeyId);
      const holder = key && holderOfCredential(key.id, deps);
      if (key === undefined || holder === undefined) {
        return { principal: undefined, signingKey: day().ofNobody(accessKeyId, scope) };
      }
      const principal = principalOf(holder, { account, credential: accessKeyId });
      return { principal, signingKey: day().of(key, scope) };
    },

    bearerToken: (token) => {
      const keys = readBearer(token);
      if (keys !== undefined) return bearerInSession(keys, deps);
      const first = administrator.bearerToken(token);
      const credential = provenToken(token, known);
      const holder = credential === undefined ? undefined : holderOfCredential(credential, deps);
      if (holder !== undefined) return principalOf(holder, { account, credential });
      return first !== undefined && isOneTimeCredentialSpent(first, known, clock.now())
        ? undefined
        : first;
    },
  };
}

interface ShownSession {
  readonly principal: Principal;
  readonly secretAccessKey: string;
}

/** Nothing for a credential that is off or over, and for one of somebody who is disabled. */
function holderOfCredential(
  credential: string,
  { known, clock }: Pick<RegionCredentialDeps, "known" | "clock">,
): PrincipalRecord | undefined {
  const id = known.holderOf(credential, clock.now());
  const holder = id === undefined ? undefined : known.principal(id)?.record;
  return holder?.disabled === false ? holder : undefined;
}

function signerIn({ principal, secretAccessKey }: ShownSession, scope: Scope): Signer {
  using secret = Plaintext.take(utf8(secretAccessKey));
  return { principal, signingKey: signingKey(secret.reveal(), scope) };
}

/** Whose the session is, as long as it is good. Throws `credentials_expired` and `node_locked`. */
function inSession(
  shown: Omit<SessionKeys, "secretAccessKey">,
  { keys, known, clock, account }: RegionCredentialDeps,
): ShownSession | undefined {
  const opened = openSession(requireKeyring(keys), shown, known.sessionKey());
  if (opened === undefined) return undefined;
  const { session, secretAccessKey } = opened;
  const end = sessionEndReason(session, known, clock.now());
  if (end === "expired") throw refuseCall("credentials_expired", {});
  if (end !== undefined) return undefined;
  return { principal: sessionPrincipal(account, session, shown.accessKeyId), secretAccessKey };
}

function bearerInSession(keys: SessionKeys, deps: RegionCredentialDeps): Principal | undefined {
  const shown = inSession(keys, deps);
  if (shown === undefined) return undefined;
  const isShown = isSameSecret(utf8(keys.secretAccessKey), utf8(shown.secretAccessKey));
  return isShown ? shown.principal : undefined;
}

/** The id of a token that was made here. The same work whether there is one with the id or not. */
function provenToken(token: string, known: KnownPrincipals): string | undefined {
  const { claim } = readShownToken(token);
  const kept = claim && known.accessToken(claim.id);
  const shown = claim?.secretSha256 ?? noSecret;
  const isShown = isSameSecret(shown, kept?.secretSha256 ?? noSecret);
  return isShown ? kept?.id : undefined;
}

/** Whether it may still do anything is asked with every decision. */
function principalOf(
  { arn, uniqueId }: PrincipalRecord,
  { account, credential }: Pick<Principal, "account" | "credential">,
): Principal {
  return { arn, kind: "user", userId: uniqueId, account, credential };
}

/**
 * What was derived for a day, with one keyring: it is wiped with that. Strangers have a memory of
 * their own, and push nobody out.
 */
class DayKeys implements Disposable {
  readonly #keyring: Keyring;
  readonly #derived = rememberedDayKeys();
  readonly #strangers = rememberedDayKeys();
  readonly #decoy: Uint8Array;

  constructor(keyring: Keyring) {
    this.#keyring = keyring;
    keyring.attach(this);
    using secret = Plaintext.take(utf8(decoySecretAccessKey));
    this.#decoy = keyring.sealAccessKey(nobody, secret);
  }

  of(key: AccessKeyRecord, scope: Scope): Uint8Array {
    return remembered(this.#derived, placeOf(key.id, scope), () => {
      using secret = this.#keyring.openAccessKey(key, key.sealedSecret);
      return signingKey(secret.reveal(), scope);
    });
  }

  /** The same work with the same result every time, for a key that nobody can sign with. */
  ofNobody(accessKeyId: string, scope: Scope): Uint8Array {
    return remembered(this.#strangers, placeOf(accessKeyId, scope), () => {
      using secret = this.#keyring.openAccessKey(nobody, this.#decoy);
      return signingKey(secret.reveal(), scope);
    });
  }

  [Symbol.dispose](): void {
    this.#derived.clear();
    this.#strangers.clear();
  }
}

/** Gives those of the keyring that is open at the time. They throw `node_locked` when none is. */
function dayKeysOf(keys: KeyringHolder): () => DayKeys {
  let last: { readonly keyring: Keyring; readonly day: DayKeys } | undefined;
  return () => {
    const keyring = requireKeyring(keys);
    if (last?.keyring !== keyring) last = { keyring, day: new DayKeys(keyring) };
    return last.day;
  };
}

/** Whoever is given one signs with it at once: it may be wiped by the next. */
function rememberedDayKeys(): LruCache<string, Uint8Array> {
  return new LruCache(rememberedKeys, { onForgotten: (key) => key.fill(0) });
}

const nobody = { id: "HFKAAAAAAAAAAAAAAAAA", principal: "" };

function remembered(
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

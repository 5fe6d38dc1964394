// The credentials of a whole region: those in its records, those of sessions, which say themselves
// what they are, and those of the administrator whom the configuration file names. Raw secrets of
// access keys are opened for a moment only; what is kept is what they sign with on one day.
import type { Principal } from "../../access/principal.ts";
import { utf8 } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { LruCache } from "../../base/lru-cache.ts";
import { readShownToken, readBearer, type SessionKeys } from "../../crypto/credential-text.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { isSameSecret } from "../../crypto/same-secret.ts";
import type { AccessKeyRecord, PrincipalRecord } from "../../generated/record-types.ts";
import {
  endOf,
  isSpent,
  type KnownPrincipals,
} from "../../services/authorization/known-principals.ts";
import { openSession, sessionPrincipal } from "../../services/access/session-credentials.ts";
import { requireKeyring, type KeyringHolder } from "../../services/parts.ts";
import { decoySecretAccessKey, type CredentialStore, type Signer } from "./credential-store.ts";
import { scopeText, signingKey, type Scope } from "./signature.ts";

export interface RegionCredentialParts {
  readonly administrator: CredentialStore;
  readonly known: KnownPrincipals;
  readonly keys: KeyringHolder;
  readonly account: string;
  readonly clock: Pick<Clock, "now">;
}

const rememberedKeys = 10_000;
const noSecret = new Uint8Array(32);

export function regionCredentials(parts: RegionCredentialParts): CredentialStore {
  const { administrator, known, account, clock } = parts;
  const day = dayKeysOf(parts.keys);
  return {
    usedSignatures: administrator.usedSignatures,
    administratorKeyId: administrator.administratorKeyId,

    signer: (accessKeyId, scope, sessionToken): Signer => {
      const shown = sessionToken && inSession({ accessKeyId, sessionToken }, parts);
      if (shown) return signerIn(shown, scope);
      const signer = administrator.signer(accessKeyId, scope);
      if (signer.principal !== undefined) {
        const isOver = isSpent(signer.principal, known, clock.now());
        return isOver ? { ...signer, principal: undefined } : signer;
      }
      const key = known.accessKey(accessKeyId);
      const holder = key && holderOfCredential(key.id, parts);
      if (key === undefined || holder === undefined) {
        return { principal: undefined, signingKey: day().ofNobody(accessKeyId, scope) };
      }
      const principal = principalOf(holder, { account, credential: accessKeyId });
      return { principal, signingKey: day().of(key, scope) };
    },

    bearerToken: (token) => {
      const keys = readBearer(token);
      if (keys !== undefined) return bearerInSession(keys, parts);
      const first = administrator.bearerToken(token);
      const credential = provenToken(token, known);
      const holder = credential === undefined ? undefined : holderOfCredential(credential, parts);
      if (holder !== undefined) return principalOf(holder, { account, credential });
      return first !== undefined && isSpent(first, known, clock.now()) ? undefined : first;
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
  { known, clock }: Pick<RegionCredentialParts, "known" | "clock">,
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
  { keys, known, clock, account }: RegionCredentialParts,
): ShownSession | undefined {
  const opened = openSession(requireKeyring(keys), shown);
  if (opened === undefined) return undefined;
  const { session, secretAccessKey } = opened;
  const end = endOf(session, known, clock.now());
  if (end === "expired") throw refuseCall("credentials_expired", {});
  if (end !== undefined) return undefined;
  return { principal: sessionPrincipal(account, session, shown.accessKeyId), secretAccessKey };
}

function bearerInSession(keys: SessionKeys, parts: RegionCredentialParts): Principal | undefined {
  const shown = inSession(keys, parts);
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

// The region's unwrapped keys and their operations: encrypting and decrypting values, computing
// fingerprints that identify retries, and protecting page tokens. The keys never leave this object.
import { createHmac } from "node:crypto";
import { inspect } from "node:util";
import { assert } from "../../base/assert.ts";
import type { SecretArn } from "../../base/arn.ts";
import { hasSameBytes } from "../../base/bytes.ts";
import type { Entropy } from "../../base/entropy.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { LruCache } from "../../base/lru-cache.ts";
import type { AuditSigner } from "./curve-keys.ts";
import { contextOf, u32be, purposes, type Purpose } from "./purpose.ts";
import type { KeyMaterials, SealedMaterial } from "./key-material.ts";
import type { KeyringHome } from "./keyring-fields.ts";
import { OpenError } from "./open-error.ts";
import { BlobOpener, keyRefOf, open, seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";
import { pad, valueIn } from "./value-padding.ts";
import type { EncryptedField } from "../../contract/encrypted-fields.ts";

/** The secret version that a value is bound to. The value decrypts as no other version. */
export interface ValueHome {
  readonly arn: SecretArn;
  readonly versionId: string;
  readonly kind: "string" | "binary";
}

type DataKeyHome = Pick<ValueHome, "arn" | "versionId">;

interface MaterialChoice {
  readonly keyRef: string;
  readonly stored: SealedMaterial | undefined;
}

/** The access key and principal that a secret key is bound to. It decrypts for no other. */
export interface AccessKeyHome {
  readonly id: string;
  /** ID in the `principal` table. Undefined for the unbound form, which 0.1.0 may have stored. */
  readonly principal: string | undefined;
}

/** A fingerprint is bound to the name, because a retried CreateSecret generates another ARN. */
export interface FingerprintHome {
  readonly name: string;
  readonly versionId: string;
  readonly kind: "string" | "binary";
}

export interface SealedVersion {
  /** The key version that wraps the data key: `<key id>#<version>`. */
  readonly keyRef: string;
  readonly sealedValue: Uint8Array;
  readonly sealedDataKey: Uint8Array;
}

type SealedBlobs = Pick<SealedVersion, "sealedValue" | "sealedDataKey">;

/** The unwrapped keys of a keyring, which takes ownership of them. */
export interface OpenKeys {
  readonly defaultKeyId: string;
  /** The default key's initial material by key reference. The last encrypts; all decrypt. */
  readonly material: ReadonlyMap<string, SecretKey>;
  /** Unwraps the material of all other keys, and of later versions of the default key. */
  readonly materials: KeyMaterials;
  readonly fingerprintKey: SecretKey;
  readonly pageTokenKey: SecretKey;
  readonly auditSigner: AuditSigner;
}

const pageTokenKeyRef = "page-token#1";

/** A cache entry: one version's box key and the wrapped data key it came from. Never a value. */
interface OpenedVersion extends Omit<ValueHome, "arn"> {
  /** Of the key version that seals the data key. */
  readonly keyRef: string;
  readonly sealedDataKey: Uint8Array;
  readonly opener: BlobOpener;
}

/** Cache capacity. At least half this many entries are retained: see `LruCache`. */
const maxCachedOpeners = 32_768;

export interface PartDigester extends Disposable {
  digest(scope: string, bytes: Uint8Array): string;
}

export class Keyring implements Disposable {
  readonly #home: KeyringHome;
  readonly #keys: OpenKeys;
  readonly #entropy: Entropy;
  /**
   * The most recently decrypted version of each secret, by ARN, so that repeated reads derive its
   * keys only once. Reading another version replaces the entry and wipes its key.
   */
  readonly #opened = new LruCache<string, OpenedVersion>(maxCachedOpeners, {
    onForgotten: ({ opener }) => {
      opener[Symbol.dispose]();
    },
  });
  readonly #attached: Disposable[] = [];

  constructor(home: KeyringHome, keys: OpenKeys, entropy: Entropy) {
    assert(keys.material.size > 0, "a key has a version");
    this.#home = home;
    this.#keys = keys;
    this.#entropy = entropy;
  }

  /** The region's default key, `alias/aws/secretsmanager`. */
  get defaultKeyId(): string {
    return this.#keys.defaultKeyId;
  }

  get auditSigner(): AuditSigner {
    return this.#keys.auditSigner;
  }

  /** Generates wrapped material for a new key or key version. */
  drawMaterial(keyId: string, version: number): SealedMaterial {
    return this.#keys.materials.draw(keyId, version);
  }

  /** Whether this is an initial version of the default key, which can never be removed. */
  isFirst(keyRef: string): boolean {
    return this.#keys.material.has(keyRef);
  }

  /**
   * Envelope encryption: encrypts the value under a new data key, and wraps that key with the KMS
   * key version `under`, or by default with the default key's initial material.
   */
  sealValue(home: ValueHome, plaintext: Plaintext, under?: SealedMaterial): SealedVersion {
    const keyRef =
      under === undefined ? [...this.#keys.material.keys()].at(-1) : keyRefOfKey(under);
    assert(keyRef !== undefined, "a key has a version");

    using dataKey = SecretKey.take(this.#entropy.bytes(keyBytes));
    const context = this.#valueContext(home, keyRef);
    using padded = Plaintext.take(pad(plaintext.reveal()));
    return {
      keyRef,
      sealedValue: seal(
        { key: dataKey, keyRef, context, plaintext: padded.reveal() },
        this.#entropy,
      ),
      sealedDataKey: this.#sealDataKey(home, dataKey, { keyRef, stored: under }),
    };
  }

  /**
   * Rewraps a data key under another key version. The encrypted value does not change. Throws
   * `OpenError`.
   */
  rewrapDataKey(
    home: DataKeyHome,
    sealedDataKey: Uint8Array,
    { from, to }: { readonly from: SealedMaterial | undefined; readonly to: SealedMaterial },
  ): Pick<SealedVersion, "keyRef" | "sealedDataKey"> {
    using dataKey = this.#openDataKey(home, sealedDataKey, from);
    const keyRef = keyRefOfKey(to);
    return { keyRef, sealedDataKey: this.#sealDataKey(home, dataKey, { keyRef, stored: to }) };
  }

  /**
   * Decrypts a value of the version `home`. Throws only `OpenError`, whatever the input.
   *
   * Each blob is decrypted by its own key reference, because the data key may have been rewrapped
   * since the value was encrypted. `under` is the key version that wraps the data key, unless that
   * is initial material (`isFirst`). The caller must check on every call that `under` may be used.
   */
  openValue(home: ValueHome, sealed: SealedBlobs, under?: SealedMaterial): Plaintext {
    return valueIn(this.#openerOf(home, sealed, under).open(sealed.sealedValue));
  }

  /** Like `openValue`, but bypasses the cache, so that a scan evicts no entry that readers need. */
  openValueOnce(home: ValueHome, sealed: SealedBlobs, under?: SealedMaterial): Plaintext {
    using dataKey = this.#openDataKey(home, sealed.sealedDataKey, under);
    const context = this.#valueContext(home, keyRefOf(sealed.sealedValue));
    return valueIn(open(dataKey, context, sealed.sealedValue));
  }

  /** An HMAC that is equal for the same value of the same version, and useless without the key. */
  fingerprint(home: FingerprintHome, plaintext: Plaintext): Uint8Array {
    const value = plaintext.reveal();
    const context = contextOf(purposes.fingerprint, [home.name, home.versionId, home.kind]);
    const hmac = createHmac("sha256", this.#keys.fingerprintKey.reveal());
    return Uint8Array.from(hmac.update(context).update(u32be(value.length)).update(value).digest());
  }

  /** Digests that are equal for equal parts of values, in every region that has the shared key. */
  partDigester(
    shared: { readonly id: string; readonly sealedKey: Uint8Array } | undefined,
  ): PartDigester {
    const opened = shared && this.openSessionKey(shared.id, shared.sealedKey);
    const key = opened ?? this.#keys.fingerprintKey;
    return {
      digest: (scope, bytes) => {
        const hmac = createHmac("sha256", key.reveal()).update(
          contextOf(purposes.valuePart, [scope]),
        );
        return hmac.update(bytes).digest("base64url").slice(0, 12);
      },
      [Symbol.dispose]: () => opened?.[Symbol.dispose](),
    };
  }

  /**
   * The secret's identifier from `epoch` on, sent to its replica regions. Knowing it proves that a
   * region holds, or held, the secret. Deterministic, even after a restore.
   */
  familyOf(arn: SecretArn, epoch: number): string {
    const context = contextOf(purposes.secretFamily, [arn, String(epoch)]);
    const digest = createHmac("sha256", this.#keys.fingerprintKey.reveal()).update(context);
    return digest.digest("base64url");
  }

  /** Encrypts a page token. Base64url, so that every transport can carry it. */
  sealPageToken(content: Uint8Array): string {
    const blob = seal(
      {
        key: this.#keys.pageTokenKey,
        keyRef: pageTokenKeyRef,
        context: this.#pageTokenContext(),
        plaintext: content,
      },
      this.#entropy,
    );
    return Buffer.from(blob).toString("base64url");
  }

  /** Throws `OpenError` for anything that `sealPageToken` of this region did not make. */
  openPageToken(token: string): Uint8Array {
    return open(this.#keys.pageTokenKey, this.#pageTokenContext(), blobOf(token));
  }

  /**
   * Encrypts a secret access key, bound to its ID and principal. A digest would not do, because
   * verifying a signature needs the secret itself.
   */
  sealAccessKey(home: AccessKeyHome, secret: Plaintext): Uint8Array {
    const { keyRef, material } = this.#newest();
    const context = this.#keyOfPrincipalContext(home, keyRef);
    return seal({ key: material, keyRef, context, plaintext: secret.reveal() }, this.#entropy);
  }

  /** Also decrypts the legacy unbound form. Throws only `OpenError`, whatever the input. */
  openAccessKey(home: AccessKeyHome, sealed: Uint8Array): Plaintext {
    const secret = this.#openAs(home, sealed) ?? this.#openAs(forAnybody(home), sealed);
    if (secret === undefined) throw new OpenError("not_authentic");
    return secret;
  }

  /** Re-encrypts a legacy unbound secret, bound to its principal. Undefined for any other blob. */
  bindAccessKey(home: AccessKeyHome, sealed: Uint8Array): Uint8Array | undefined {
    using secret = this.#openAs(forAnybody(home), sealed);
    return secret && this.sealAccessKey(home, secret);
  }

  /**
   * Encrypts a session's state into the token that the client keeps and presents. The server stores
   * no copy. Base64url, so that any header can carry it.
   */
  sealSession(accessKeyId: string, content: Plaintext): string {
    const { keyRef, material } = this.#newest();
    const context = this.#accessKeyContext(accessKeyId, keyRef, purposes.sessionToken);
    const blob = seal(
      { key: material, keyRef, context, plaintext: content.reveal() },
      this.#entropy,
    );
    return Buffer.from(blob).toString("base64url");
  }

  /** Throws `OpenError` unless `sealSession` of this region made it for the access key ID. */
  openSession(accessKeyId: string, token: string): Plaintext {
    return this.#openWithFirst(blobOf(token), (keyRef) =>
      this.#accessKeyContext(accessKeyId, keyRef, purposes.sessionToken),
    );
  }

  /** Wraps the key that regions share for their sessions (shared-session.ts). */
  sealSessionKey(boundTo: string, key: SecretKey): Uint8Array {
    const { keyRef, material } = this.#newest();
    const context = this.#accessKeyContext(boundTo, keyRef, purposes.sessionKey);
    return seal({ key: material, keyRef, context, plaintext: key.reveal() }, this.#entropy);
  }

  /** Throws `OpenError` unless `sealSessionKey` of this region made it for `boundTo`. */
  openSessionKey(boundTo: string, sealed: Uint8Array): SecretKey {
    const keyRef = keyRefOf(sealed);
    const context = this.#accessKeyContext(boundTo, keyRef, purposes.sessionKey);
    return this.#withMaterial({ keyRef, stored: undefined }, (key) =>
      openKey(key, context, sealed),
    );
  }

  /** Encrypts a cookie or link of the web console. Base64url. */
  sealConsoleToken(kind: string, content: Plaintext): string {
    const { keyRef, material: key } = this.#newest();
    const context = this.#accessKeyContext(kind, keyRef, purposes.consoleToken);
    const blob = seal({ key, keyRef, context, plaintext: content.reveal() }, this.#entropy);
    return Buffer.from(blob).toString("base64url");
  }

  /** Throws `OpenError` unless `sealConsoleToken` of this region made it as that kind. */
  openConsoleToken(kind: string, token: string): Plaintext {
    return this.#openWithFirst(blobOf(token), (keyRef) =>
      this.#accessKeyContext(kind, keyRef, purposes.consoleToken),
    );
  }

  /** Encrypts the private key of the region's CA, bound to the CA's certificate. */
  sealAuthorityKey(certificate: string, key: Plaintext): Uint8Array {
    const { keyRef, material } = this.#newest();
    const context = this.#accessKeyContext(certificate, keyRef, purposes.authorityKey);
    return seal({ key: material, keyRef, context, plaintext: key.reveal() }, this.#entropy);
  }

  /** Throws `OpenError` unless `sealAuthorityKey` of this region made it for the certificate. */
  openAuthorityKey(certificate: string, sealed: Uint8Array): Plaintext {
    return this.#openWithFirst(sealed, (keyRef) =>
      this.#accessKeyContext(certificate, keyRef, purposes.authorityKey),
    );
  }

  /** Encrypts a field of a record, bound to the record's ID. */
  sealField(field: EncryptedField, id: string, content: Plaintext): Uint8Array {
    const { keyRef, material: key } = this.#newest();
    const context = this.#accessKeyContext(id, keyRef, purposes[field]);
    return seal({ key, keyRef, context, plaintext: content.reveal() }, this.#entropy);
  }

  /** Throws `OpenError` unless `sealField` of this region made it for that field and ID. */
  openField(field: EncryptedField, id: string, sealed: Uint8Array): Plaintext {
    return this.#openWithFirst(sealed, (keyRef) =>
      this.#accessKeyContext(id, keyRef, purposes[field]),
    );
  }

  /** Registers an external cache derived from decrypted secrets, to be wiped with the keyring. */
  attach(derived: Disposable): void {
    this.#attached.push(derived);
  }

  toJSON(): string {
    return "[keyring]";
  }

  [inspect.custom](): string {
    return "[keyring]";
  }

  [Symbol.dispose](): void {
    this.#opened.clear();
    for (const derived of this.#attached.splice(0)) derived[Symbol.dispose]();
    for (const key of this.#keys.material.values()) key[Symbol.dispose]();
    this.#keys.fingerprintKey[Symbol.dispose]();
    this.#keys.pageTokenKey[Symbol.dispose]();
    this.#keys.materials[Symbol.dispose]();
  }

  #openerOf(
    home: ValueHome,
    { sealedValue, sealedDataKey }: SealedBlobs,
    under: SealedMaterial | undefined,
  ): BlobOpener {
    const { kind, versionId, arn } = home;
    const known = this.#opened.get(arn);
    if (
      known?.versionId === versionId &&
      known.kind === kind &&
      hasSameBytes(known.sealedDataKey, sealedDataKey) &&
      known.opener.isFor(sealedValue)
    ) {
      // Even on a cache hit, the caller must supply the key version that wraps the data key.
      if (!this.isFirst(known.keyRef)) requireMaterial(known.keyRef, under);
      return known.opener;
    }
    const opener = this.#prove(home, { sealedValue, sealedDataKey }, under);
    const keyRef = keyRefOf(sealedDataKey);
    const ownCopy = new Uint8Array(sealedDataKey);
    this.#opened.set(arn, { versionId, kind, keyRef, sealedDataKey: ownCopy, opener });
    return opener;
  }

  #prove(home: ValueHome, sealed: SealedBlobs, under: SealedMaterial | undefined): BlobOpener {
    using dataKey = this.#openDataKey(home, sealed.sealedDataKey, under);
    const context = this.#valueContext(home, keyRefOf(sealed.sealedValue));
    return BlobOpener.prove(dataKey, context, sealed.sealedValue);
  }

  #sealDataKey(home: DataKeyHome, dataKey: SecretKey, material: MaterialChoice): Uint8Array {
    const { keyRef } = material;
    const context = this.#dataKeyContext(home, keyRef);
    return this.#withMaterial(material, (key) =>
      seal({ key, keyRef, context, plaintext: dataKey.reveal() }, this.#entropy),
    );
  }

  #openDataKey(
    home: DataKeyHome,
    sealedDataKey: Uint8Array,
    stored: SealedMaterial | undefined,
  ): SecretKey {
    const keyRef = keyRefOf(sealedDataKey);
    const context = this.#dataKeyContext(home, keyRef);
    return this.#withMaterial({ keyRef, stored }, (key) => openKey(key, context, sealedDataKey));
  }

  /** Initial material is already unwrapped. Any other is unwrapped only while `use` runs. */
  #withMaterial<Result>(
    { keyRef, stored }: MaterialChoice,
    use: (material: SecretKey) => Result,
  ): Result {
    const first = this.#keys.material.get(keyRef);
    if (first !== undefined) return use(first);
    using material = this.#keys.materials.open(requireMaterial(keyRef, stored));
    return use(material);
  }

  #newest(): { readonly keyRef: string; readonly material: SecretKey } {
    const [keyRef, material] = [...this.#keys.material].at(-1) ?? [];
    assert(keyRef !== undefined && material !== undefined, "a key has a version");
    return { keyRef, material };
  }

  #openAs(home: AccessKeyHome, sealed: Uint8Array): Plaintext | undefined {
    try {
      return this.#openWithFirst(sealed, (keyRef) => this.#keyOfPrincipalContext(home, keyRef));
    } catch (error) {
      if (error instanceof OpenError) return undefined;
      throw error;
    }
  }

  /** Decrypts a blob encrypted under the default key's initial material. Throws `OpenError`. */
  #openWithFirst(sealed: Uint8Array, contextFor: (keyRef: string) => Uint8Array): Plaintext {
    const keyRef = keyRefOf(sealed);
    const material = this.#keys.material.get(keyRef);
    if (material === undefined) throw new OpenError("not_authentic");
    return Plaintext.take(open(material, contextFor(keyRef), sealed));
  }

  #keyOfPrincipalContext({ id, principal }: AccessKeyHome, keyRef: string): Uint8Array {
    if (principal === undefined) return this.#accessKeyContext(id, keyRef);
    const { clusterId, region } = this.#home;
    const fields = [clusterId, region, principal, id, ...keyIdAndVersion(keyRef)];
    return contextOf(purposes.principalAccessKey, fields);
  }

  #accessKeyContext(
    accessKeyId: string,
    keyRef: string,
    purpose: Purpose = purposes.accessKey,
  ): Uint8Array {
    const { clusterId, region } = this.#home;
    return contextOf(purpose, [clusterId, region, accessKeyId, ...keyIdAndVersion(keyRef)]);
  }

  #valueContext({ arn, versionId, kind }: ValueHome, keyRef: string): Uint8Array {
    const { clusterId, region } = this.#home;
    const fields = [clusterId, region, arn, versionId, kind, ...keyIdAndVersion(keyRef)];
    return contextOf(purposes.secretValue, fields);
  }

  #dataKeyContext({ arn, versionId }: DataKeyHome, keyRef: string): Uint8Array {
    const { clusterId, region } = this.#home;
    const fields = [clusterId, region, arn, versionId, ...keyIdAndVersion(keyRef)];
    return contextOf(purposes.dataKey, fields);
  }

  #pageTokenContext(): Uint8Array {
    return contextOf(purposes.pageToken, [this.#home.clusterId, this.#home.region]);
  }
}

/** Unwraps a key. Throws `OpenError`, also if the plaintext is not 32 bytes long. */
export function openKey(key: SecretKey, context: Uint8Array, blob: Uint8Array): SecretKey {
  const opened = open(key, context, blob);
  if (opened.length === keyBytes) return SecretKey.take(opened);
  opened.fill(0);
  throw new OpenError("malformed");
}

/** Accepts only canonical base64url: Buffer skips invalid characters, which aliases tokens. */
export function blobOf(text: string): Uint8Array {
  const blob = Buffer.from(text, "base64url");
  if (blob.toString("base64url") !== text) throw new OpenError("malformed");
  return blob;
}

export function keyRefFor(keyId: string, version: number): string {
  return `${keyId}#${version}`;
}

function keyRefOfKey({ keyId, version }: SealedMaterial): string {
  return keyRefFor(keyId, version);
}

/** Returns `stored` if it is the key version that `keyRef` names; otherwise throws `OpenError`. */
function requireMaterial(keyRef: string, stored: SealedMaterial | undefined): SealedMaterial {
  if (stored !== undefined && keyRefOfKey(stored) === keyRef) return stored;
  throw new OpenError("not_authentic");
}

function forAnybody({ id }: AccessKeyHome): AccessKeyHome {
  return { id, principal: undefined };
}

/** Always two fields. A malformed reference gives a context under which no blob decrypts. */
function keyIdAndVersion(keyRef: string): readonly [string, string] {
  const at = keyRef.lastIndexOf("#");
  if (at === -1) return [keyRef, ""];
  return [keyRef.slice(0, at), keyRef.slice(at + 1)];
}

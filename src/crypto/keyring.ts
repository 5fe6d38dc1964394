// The region's open keys and what they do: seal values, open them, tell retries from other values,
// and keep page tokens honest. The keys never leave this object.
import { createHmac } from "node:crypto";
import { inspect } from "node:util";
import { assert } from "../base/assert.ts";
import type { SecretArn } from "../base/arn.ts";
import { hasSameBytes } from "../base/bytes.ts";
import type { Entropy } from "../base/entropy.ts";
import { Plaintext } from "../base/plaintext.ts";
import { LruCache } from "../base/lru-cache.ts";
import type { AuditSigner } from "./curve-keys.ts";
import { contextOf, u32be, purposes, type Purpose } from "./purpose.ts";
import type { KeyMaterials, SealedMaterial } from "./key-material.ts";
import type { KeyringHome } from "./keyring-fields.ts";
import { OpenError } from "./open-error.ts";
import { BlobOpener, keyRefOf, open, seal } from "./sealed-blob.ts";
import { keyBytes, SecretKey } from "./secret-key.ts";
import { pad, valueIn } from "./value-padding.ts";

/** The version a value belongs to. Bound into it: it opens nowhere else. */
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

/** Whose access key a secret is. Bound into it: it signs for nobody else. */
export interface AccessKeyHome {
  readonly id: string;
  /** Id in table `principal`. Undefined for the unbound form, which 0.1.0 may have stored. */
  readonly principal: string | undefined;
}

/** What a fingerprint is bound to: the name, since a retried CreateSecret plans another ARN. */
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

/** What the keyring is made of once it is open. It takes the keys over. */
export interface OpenKeys {
  readonly defaultKeyId: string;
  /** Material of the default key by key reference; the last seals, all open. */
  readonly material: ReadonlyMap<string, SecretKey>;
  /** Opens the material of every other key, and of what the default key became later. */
  readonly materials: KeyMaterials;
  readonly fingerprintKey: SecretKey;
  readonly pageTokenKey: SecretKey;
  readonly auditSigner: AuditSigner;
}

const pageTokenKeyRef = "page-token#1";

/** What opened a value, and by which data key. No value is ever kept. */
interface OpenedVersion extends Omit<ValueHome, "arn"> {
  /** Of the key version that seals the data key. */
  readonly keyRef: string;
  readonly sealedDataKey: Uint8Array;
  readonly opener: BlobOpener;
}

/** Half of them at least: see `LruCache`. */
const rememberedOpeners = 32_768;

export class Keyring implements Disposable {
  readonly #home: KeyringHome;
  readonly #keys: OpenKeys;
  readonly #entropy: Entropy;
  /**
   * By ARN, the version that was opened last: of what is read again and again, the keys are derived
   * once, and those of a version that nobody reads any more go with the first read of the next.
   */
  readonly #opened = new LruCache<string, OpenedVersion>(rememberedOpeners, {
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

  /** Draws the material of a new key, or of a new version of one. */
  drawMaterial(keyId: string, version: number): SealedMaterial {
    return this.#keys.materials.draw(keyId, version);
  }

  /** Whether the key version is one that the region began with, which nothing can take away. */
  isFirst(keyRef: string): boolean {
    return this.#keys.material.has(keyRef);
  }

  /**
   * Seals a value under a fresh data key of its own, and that under the KMS key version that is
   * given: without one, under the default key as the region began with it.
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
   * Seals a data key again, under another key version: the value that it opens stays as it is.
   * Throws `OpenError`.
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
   * Opens a value of the version it was sealed for. Throws `OpenError`, whatever the bytes are.
   *
   * The value keeps the key reference it was sealed with; the data key may since have been sealed
   * again under another one, so each blob's own reference is asked. `under` is the version that
   * seals the data key, where it is none that the region began with: whether that may be used is
   * for whoever hands it in to ask, each time.
   */
  openValue(home: ValueHome, sealed: SealedBlobs, under?: SealedMaterial): Plaintext {
    return valueIn(this.#openerOf(home, sealed, under).open(sealed.sealedValue));
  }

  /** The same, for whoever goes through many values: it pushes out nothing that readers need. */
  openValueOnce(home: ValueHome, sealed: SealedBlobs, under?: SealedMaterial): Plaintext {
    using dataKey = this.#openDataKey(home, sealed.sealedDataKey, under);
    const context = this.#valueContext(home, keyRefOf(sealed.sealedValue));
    return valueIn(open(dataKey, context, sealed.sealedValue));
  }

  /** A keyed digest: the same for the same value of the same version, useless without the key. */
  fingerprint(home: FingerprintHome, plaintext: Plaintext): Uint8Array {
    const value = plaintext.reveal();
    const context = contextOf(purposes.fingerprint, [home.name, home.versionId, home.kind]);
    const hmac = createHmac("sha256", this.#keys.fingerprintKey.reveal());
    return Uint8Array.from(hmac.update(context).update(u32be(value.length)).update(value).digest());
  }

  /**
   * A word for the secret as it is from `epoch` on, told to the regions that get a copy. Who knows
   * it has, or had, the secret. The same as often as it is made: also after a restore.
   */
  familyOf(arn: SecretArn, epoch: number): string {
    const context = contextOf(purposes.secretFamily, [arn, String(epoch)]);
    const digest = createHmac("sha256", this.#keys.fingerprintKey.reveal()).update(context);
    return digest.digest("base64url");
  }

  /** Base64url, so that it survives every wire. */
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
   * Seals the secret of an access key, for that key of that principal alone. Whoever checks a
   * signature needs it as it is: a digest would not do.
   */
  sealAccessKey(home: AccessKeyHome, secret: Plaintext): Uint8Array {
    const { keyRef, material } = this.#newest();
    const context = this.#keyOfPrincipalContext(home, keyRef);
    return seal({ key: material, keyRef, context, plaintext: secret.reveal() }, this.#entropy);
  }

  /** Throws `OpenError`, whatever the bytes are. */
  openAccessKey(home: AccessKeyHome, sealed: Uint8Array): Plaintext {
    const secret = this.#openAs(home, sealed) ?? this.#openAs(forAnybody(home), sealed);
    if (secret === undefined) throw new OpenError("not_authentic");
    return secret;
  }

  /** The secret sealed for its principal too. Nothing for one that is not sealed for anybody. */
  bindAccessKey(home: AccessKeyHome, sealed: Uint8Array): Uint8Array | undefined {
    using secret = this.#openAs(forAnybody(home), sealed);
    return secret && this.sealAccessKey(home, secret);
  }

  /**
   * Seals what a session is, for the one who is in it to keep and to show: nothing else remembers
   * it. Base64url, so that it survives every header.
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

  /** Throws `OpenError` for anything that `sealSession` of this region did not make for the id. */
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

  /** Encrypts a webhook's URL and signing key, bound to its ID. */
  sealWebhook(id: string, credentials: Plaintext): Uint8Array {
    const { keyRef, material } = this.#newest();
    const context = this.#accessKeyContext(id, keyRef, purposes.webhook);
    return seal({ key: material, keyRef, context, plaintext: credentials.reveal() }, this.#entropy);
  }

  /** Throws `OpenError` unless `sealWebhook` of this region made it for the ID. */
  openWebhook(id: string, sealed: Uint8Array): Plaintext {
    return this.#openWithFirst(sealed, (keyRef) =>
      this.#accessKeyContext(id, keyRef, purposes.webhook),
    );
  }

  /** What was derived of secrets that it opened, and is kept elsewhere, goes when its keys do. */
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
      // Whoever hands in another key, or none, opens nothing, whatever is remembered.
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

  /** What the region began with is open already; everything else is, for as long as `use` takes. */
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

  /** Opens what was sealed under a version that the region began with. Throws `OpenError`. */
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

/** Opens a sealed key. Throws `OpenError`, also when what was sealed is not a key. */
export function openKey(key: SecretKey, context: Uint8Array, blob: Uint8Array): SecretKey {
  const opened = open(key, context, blob);
  if (opened.length === keyBytes) return SecretKey.take(opened);
  opened.fill(0);
  throw new OpenError("malformed");
}

/** Buffer skips what it cannot read: two texts for one token would be one too many. */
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

/** The material that was handed in, if it is what the blob says it was sealed under. */
function requireMaterial(keyRef: string, stored: SealedMaterial | undefined): SealedMaterial {
  if (stored !== undefined && keyRefOfKey(stored) === keyRef) return stored;
  throw new OpenError("not_authentic");
}

function forAnybody({ id }: AccessKeyHome): AccessKeyHome {
  return { id, principal: undefined };
}

/** Two fields always; a reference in another form gives a context that nothing was sealed with. */
function keyIdAndVersion(keyRef: string): readonly [string, string] {
  const at = keyRef.lastIndexOf("#");
  if (at === -1) return [keyRef, ""];
  return [keyRef.slice(0, at), keyRef.slice(at + 1)];
}

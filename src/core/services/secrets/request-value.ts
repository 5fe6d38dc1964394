// A request's value, from decoding to encryption. It is plaintext only inside a `using`.
import type { SecretArn } from "../../../base/arn.ts";
import { Plaintext, valueUtf8 } from "../../../base/plaintext.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { samePasswordPrefix } from "../../../contract/same-password.ts";
import type { SealedMaterial } from "../../crypto/key-material.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { NewVersion, ValueKind, VersionId, SecretRecord } from "../../secrets/secret.ts";
import { sealingMaterial } from "../keys/key-of-secret.ts";
import type { OperationCall } from "../operation-call.ts";

/** The fields that carry a value. A string cannot be wiped; bytes are. */
export interface ValueMembers {
  readonly secretString?: string | undefined;
  readonly secretBinary?: Uint8Array | undefined;
}

class RequestValue implements Disposable {
  readonly kind: ValueKind;
  readonly plaintext: Plaintext;

  /** Takes ownership of the bytes. */
  constructor(kind: ValueKind, bytes: Uint8Array) {
    this.kind = kind;
    this.plaintext = Plaintext.take(bytes);
  }

  [Symbol.dispose](): void {
    this.plaintext[Symbol.dispose]();
  }
}

/** Takes ownership of the value, if there is one. Throws `value_ambiguous` for two. */
export function takeValue(request: ValueMembers): RequestValue | undefined {
  const { secretString, secretBinary } = request;
  if (secretString !== undefined && secretBinary !== undefined) {
    throw refuseCall("value_ambiguous", {});
  }
  if (secretString !== undefined) return new RequestValue("string", valueUtf8(secretString));
  if (secretBinary !== undefined) return new RequestValue("binary", secretBinary);
  return undefined;
}

/** Like `takeValue`, but also throws `value_missing` if there is no value. */
export function requireValue(request: ValueMembers): RequestValue {
  const value = takeValue(request);
  if (value === undefined) throw refuseCall("value_missing", {});
  return value;
}

/** Identifies the version that will hold a value. */
export interface VersionHome {
  readonly name: string;
  readonly arn: SecretArn;
  readonly versionId: VersionId;
  /** The key material that encrypts it; absent for the initial default key. */
  readonly under: SealedMaterial | undefined;
}

/** Encrypts the value for its version, with the digest that distinguishes a retry. */
export function sealVersion(
  keyring: Keyring,
  { name, arn, versionId, under }: VersionHome,
  { kind, plaintext }: Pick<RequestValue, "kind" | "plaintext">,
): NewVersion {
  const { keyRef, sealedValue, sealedDataKey } = keyring.sealValue(
    { arn, versionId, kind },
    plaintext,
    under,
  );
  return {
    versionId,
    keyRef,
    fingerprint: keyring.fingerprint({ name, versionId, kind }, plaintext),
    value: { kind, sealedValue, sealedDataKey },
  };
}

export interface NewValueHome extends Pick<SecretRecord, "name" | "arn" | "kmsKeyId"> {
  readonly versionId: VersionId;
}

/** Encrypts under the secret's chosen key. Throws `encryption_failed`. */
export function sealFor(
  call: OperationCall,
  { name, arn, kmsKeyId, versionId }: NewValueHome,
  value: Pick<RequestValue, "kind" | "plaintext">,
): NewVersion {
  const under = sealingMaterial(call, kmsKeyId);
  const version = sealVersion(call.keyring, { name, arn, versionId, under }, value);
  const keepsSchedule = versionId.startsWith(samePasswordPrefix);
  return keepsSchedule ? { ...version, keepsSchedule } : version;
}

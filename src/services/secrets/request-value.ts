// The value in a request, from the wire to the seal: in the clear only inside a `using`.
import type { SecretArn } from "../../base/arn.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { Plaintext, valueUtf8 } from "../../base/plaintext.ts";
import type { SealedMaterial } from "../../crypto/key-material.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { NewVersion, ValueKind, VersionId } from "../../secrets/secret.ts";

/** The members that carry a value. A string cannot be wiped; bytes are. */
export interface ValueMembers {
  readonly secretString?: string | undefined;
  readonly secretBinary?: Uint8Array | undefined;
}

export class RequestValue implements Disposable {
  readonly kind: ValueKind;
  readonly plaintext: Plaintext;

  /** Takes the bytes over. */
  constructor(kind: ValueKind, bytes: Uint8Array) {
    this.kind = kind;
    this.plaintext = Plaintext.take(bytes);
  }

  [Symbol.dispose](): void {
    this.plaintext[Symbol.dispose]();
  }
}

/** Takes the value over, if there is one. Throws `value_ambiguous` for two. */
export function takeValue(request: ValueMembers): RequestValue | undefined {
  const { secretString, secretBinary } = request;
  if (secretString !== undefined && secretBinary !== undefined) {
    throw refuseCall("value_ambiguous", {});
  }
  if (secretString !== undefined) return new RequestValue("string", valueUtf8(secretString));
  if (secretBinary !== undefined) return new RequestValue("binary", secretBinary);
  return undefined;
}

/** The same, where a value has to be. Throws `value_missing` too. */
export function requireValue(request: ValueMembers): RequestValue {
  const value = takeValue(request);
  if (value === undefined) throw refuseCall("value_missing", {});
  return value;
}

/** The version a value is to become. */
export interface VersionHome {
  readonly name: string;
  readonly arn: SecretArn;
  readonly versionId: VersionId;
  /** What seals it; absent: the default key as the region began with it. */
  readonly under: SealedMaterial | undefined;
}

/** Seals the value for its version, with the digest that tells a retry from another value. */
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

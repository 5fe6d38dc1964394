// Session tokens that several regions accept, because they share a session key.
//
//   "shared-" | base64url(body | issuer's copy | length of the copy, u8)
//
// The body is the session, encrypted under the shared key. The issuer's copy is that key, wrapped
// under the issuing region's own keys and bound to this body. With it a session outlives the shared
// key in the region that issued it, where the key's former holders can forge nothing.
// While the shared key is current, the copy is not read.
import { createHash } from "node:crypto";
import { concat } from "../../base/bytes.ts";
import type { Entropy } from "../../base/entropy.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { blobOf, type Keyring } from "./keyring.ts";
import { contextOf, purposes } from "./purpose.ts";
import { keyRefOf, open, seal } from "./sealed-blob.ts";
import type { SecretKey } from "./secret-key.ts";

export interface WrappedSessionKey {
  readonly id: string;
  /** From `Keyring.sealSessionKey`, bound to the ID. */
  readonly sealedKey: Uint8Array;
}

const prefix = "shared-";

export function isSharedSession(token: string): boolean {
  return token.startsWith(prefix);
}

export function sealSharedSession(
  { keyring, entropy }: { readonly keyring: Keyring; readonly entropy: Entropy },
  wrapped: WrappedSessionKey,
  accessKeyId: string,
  content: Plaintext,
): string {
  const key = unwrapped(keyring, wrapped);
  const context = contextOf(purposes.sharedSession, [accessKeyId]);
  const body = seal({ key, keyRef: wrapped.id, context, plaintext: content.reveal() }, entropy);
  const copy = keyring.sealSessionKey(bindingOf(body), key);
  return (
    prefix + Buffer.from(concat([body, copy, Uint8Array.of(copy.length)])).toString("base64url")
  );
}

/** Throws `OpenError` unless the token is under `current`, or this region issued it. */
export function openSharedSession(
  keyring: Keyring,
  current: WrappedSessionKey | undefined,
  accessKeyId: string,
  token: string,
): Plaintext {
  const bytes = blobOf(token.slice(prefix.length));
  const copyAt = Math.max(bytes.length - 1 - (bytes.at(-1) ?? 0), 0);
  const body = bytes.subarray(0, copyAt);
  const context = contextOf(purposes.sharedSession, [accessKeyId]);
  if (keyRefOf(body) === current?.id) {
    return Plaintext.take(open(unwrapped(keyring, current), context, body));
  }
  using former = keyring.openSessionKey(bindingOf(body), bytes.subarray(copyAt, -1));
  return Plaintext.take(open(former, context, body));
}

/** Longer than any key ID, so an issuer's copy and a stored key cannot pass for each other. */
function bindingOf(body: Uint8Array): string {
  return createHash("sha256").update(body).digest("hex");
}

/** The key that was last used with a keyring. It is wiped with the keyring. */
const lastKeys = new WeakMap<Keyring, { readonly id: string; readonly key: SecretKey }>();

function unwrapped(keyring: Keyring, { id, sealedKey }: WrappedSessionKey): SecretKey {
  const last = lastKeys.get(keyring);
  if (last?.id === id) return last.key;
  const key = keyring.openSessionKey(id, sealedKey);
  last?.key[Symbol.dispose]();
  keyring.attach(key);
  lastKeys.set(keyring, { id, key });
  return key;
}

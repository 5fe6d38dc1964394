// The encrypted part of a webhook: its URL and its signing key.
import { textOf, utf8 } from "../../../base/bytes.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { Webhook } from "../../../generated/record-types.ts";

interface Credentials {
  readonly url: string;
  readonly signingKey: string;
}

export function encryptCredentials(keyring: Keyring, id: string, plain: Credentials): Uint8Array {
  using plaintext = Plaintext.take(utf8(JSON.stringify(plain)));
  return keyring.sealField("webhook", id, plaintext);
}

export function decryptCredentials(keyring: Keyring, { id, credentials }: Webhook): Credentials {
  using plaintext = keyring.openField("webhook", id, credentials);
  return JSON.parse(textOf(plaintext.reveal()) ?? "") as Credentials;
}

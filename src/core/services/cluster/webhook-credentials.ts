// The encrypted part of a webhook: its URL and its signing key.
import { textOf, utf8 } from "../../../base/bytes.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { signingKeyDigest } from "../../crypto/webhook-signature.ts";
import type { Webhook } from "../../../generated/record-types.ts";
import { readRecord } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { webhookNames } from "../webhook-names.ts";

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

/** By the webhook's name. Slack verifies no signature, so its keys are left out. */
export function signingKeyDigests({ group, keys }: ServiceDeps): ReadonlyMap<string, string> {
  const digests = new Map<string, string>();
  for (const name of webhookNames(group.view)) {
    const webhook = readRecord(group.view, recordTables.webhook, name);
    if (webhook === undefined || webhook.format === "slack") continue;
    const { signingKey } = decryptCredentials(requireKeyring(keys), webhook);
    digests.set(name, signingKeyDigest(signingKey, name));
  }
  return digests;
}

// The symmetric signature of Standard Webhooks (standardwebhooks.com, "Signature scheme").
import { createHmac } from "node:crypto";
import type { Entropy } from "../../base/entropy.ts";
import { Plaintext } from "../../base/plaintext.ts";

const keyPrefix = "whsec_";

export function generateSigningKey(entropy: Pick<Entropy, "bytes">): string {
  return keyPrefix + Buffer.from(entropy.bytes(32)).toString("base64");
}

/** Only the form that `generateSigningKey` returns, so that equal keys are equal strings. */
export function isSigningKey(text: string): boolean {
  using key = Plaintext.take(Buffer.from(text.slice(keyPrefix.length), "base64"));
  return key.reveal().length === 32 && generateSigningKey({ bytes: () => key.reveal() }) === text;
}

/** `sentAt`, in epoch milliseconds, is the time of this attempt, not of the event. */
export function signatureHeaders(
  signingKey: string,
  { id, sentAt, body }: { readonly id: string; readonly sentAt: number; readonly body: string },
): Record<string, string> {
  const timestamp = String(Math.floor(sentAt / 1_000));
  using key = Plaintext.take(Buffer.from(signingKey.slice(keyPrefix.length), "base64"));
  const hmac = createHmac("sha256", key.reveal()).update(`${id}.${timestamp}.${body}`);
  return {
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": `v1,${hmac.digest("base64")}`,
  };
}

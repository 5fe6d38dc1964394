// The symmetric signature of Standard Webhooks (standardwebhooks.com, "Signature scheme").
import { hex, utf8 } from "../../base/bytes.ts";
import type { Entropy } from "../../base/entropy.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { hmacSha256 } from "./keyed-hash.ts";

const keyPrefix = "whsec_";

export function generateSigningKey(entropy: Pick<Entropy, "bytes">): string {
  return keyPrefix + Buffer.from(entropy.bytes(32)).toString("base64");
}

/** Only the form that `generateSigningKey` returns, so that equal keys are equal strings. */
export function isSigningKey(text: string): boolean {
  using key = Plaintext.take(Buffer.from(text.slice(keyPrefix.length), "base64"));
  return key.reveal().length === 32 && generateSigningKey({ bytes: () => key.reveal() }) === text;
}

/** Lets two regions compare a webhook's keys. It is never stored or shown, and signs nothing. */
export function signingKeyDigest(signingKey: string, webhook: string): string {
  using key = Plaintext.take(utf8(signingKey));
  return hex(hmacSha256(key.reveal(), [utf8(`signing-key-digest ${webhook}`)]));
}

/** `sentAt`, in epoch milliseconds, is the time of this attempt, not of the event. */
export function signatureHeaders(
  signingKey: string,
  { id, sentAt, body }: { readonly id: string; readonly sentAt: number; readonly body: string },
): Record<string, string> {
  const timestamp = String(Math.floor(sentAt / 1_000));
  using key = Plaintext.take(Buffer.from(signingKey.slice(keyPrefix.length), "base64"));
  const digest = hmacSha256(key.reveal(), [utf8(`${id}.${timestamp}.${body}`)]);
  return {
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": `v1,${Buffer.from(digest).toString("base64")}`,
  };
}

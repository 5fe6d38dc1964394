// What the web console keeps in cookies and URLs, encrypted under the region's keys. Any unsealed
// node can read it, and the region stores nothing until a session is ended or a link is used.
import type { Principal } from "../../access/principal.ts";
import { textOf, utf8 } from "../../base/bytes.ts";
import { Plaintext } from "../../base/plaintext.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { OpenError } from "../../crypto/open-error.ts";

export interface ConsoleSession {
  /** With the credential that signed in, which is looked up again on every request. */
  readonly principal: Principal;
  /** The absolute limit. */
  readonly expiresAt: number;
  /** The last request that the user made, as opposed to polling. */
  readonly activeAt: number;
}

/** The kind is part of the encryption context, so one kind never passes for another. */
interface Contents {
  readonly session: ConsoleSession;
}

export function encryptConsoleToken<Kind extends keyof Contents>(
  keyring: Keyring,
  kind: Kind,
  content: Contents[Kind],
): string {
  using bytes = Plaintext.take(utf8(JSON.stringify(content)));
  return keyring.sealConsoleToken(kind, bytes);
}

/** Undefined for anything that this region did not issue as that kind. */
export function decryptConsoleToken<Kind extends keyof Contents>(
  keyring: Keyring,
  kind: Kind,
  token: string,
): Contents[Kind] | undefined {
  try {
    using bytes = keyring.openConsoleToken(kind, token);
    return JSON.parse(textOf(bytes.reveal()) ?? "") as Contents[Kind];
  } catch (error) {
    if (error instanceof OpenError) return undefined;
    throw error;
  }
}

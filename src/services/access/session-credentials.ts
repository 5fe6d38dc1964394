// What somebody in a session signs in with. The region keeps nothing of it: all there is to know is
// in the session token, under the region's keys, so that any node that has them can tell.
import { compilePolicy } from "../../access/compiled-policy.ts";
import { malformedFindings } from "../../access/policy-findings.ts";
import { type Principal, sessionCaller, type Session } from "../../access/principal.ts";
import { textOf, utf8 } from "../../base/bytes.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { Entropy } from "../../base/entropy.ts";
import { Plaintext } from "../../base/plaintext.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { bearerOf, mintSessionKey, type SessionKeys } from "../../crypto/credential-text.ts";

export interface SessionCredentials extends SessionKeys {
  /** For gRPC: all of the above in one. */
  readonly token: string;
}

export interface SessionSetting {
  readonly keyring: Keyring;
  readonly entropy: Pick<Entropy, "bytes">;
}

/** What is sealed in a session token. */
interface TokenContent {
  readonly secretAccessKey: string;
  readonly session: Session;
}

/** It travels in a header of each request, beside what SDKs and proxies put there. */
const contentBytes = 3_500;
/** The caller does not choose who began the session, so that has an allowance of its own. */
const maxOriginBytes = 500;

/**
 * Makes credentials that prove the session for as long as it lasts. Whether somebody may have them
 * is for the caller to decide.
 *
 * Throws `policy_malformed`, and `access_limit` when its policy and tags are too long together.
 */
export function sessionCredentials(
  session: Session,
  { keyring, entropy }: SessionSetting,
): SessionCredentials {
  requireSoundPolicy(session);
  const minted = mintSessionKey(entropy);
  const { secretAccessKey } = minted;
  const content: TokenContent = { secretAccessKey, session };
  using bytes = Plaintext.take(utf8(JSON.stringify(content)));
  const { signIn, person } = session;
  const originBytes = Buffer.byteLength(JSON.stringify({ signIn, person }));
  if (bytes.reveal().length > contentBytes + Math.min(originBytes, maxOriginBytes)) {
    throw refuseCall("access_limit", { what: "session_bytes", limit: contentBytes });
  }
  const sessionToken = keyring.sealSession(minted.accessKeyId, bytes);
  const keys = { ...minted, sessionToken };
  return { ...keys, token: bearerOf(keys) };
}

/** What a session token says; nothing for one that this region never gave for the access key. */
export function openSession(
  keyring: Keyring,
  { accessKeyId, sessionToken }: Omit<SessionKeys, "secretAccessKey">,
): TokenContent | undefined {
  try {
    using content = keyring.openSession(accessKeyId, sessionToken);
    // What opens was sealed by a node of the region, in this form.
    return JSON.parse(textOf(content.reveal()) ?? "") as TokenContent;
  } catch (error) {
    if (error instanceof OpenError) return undefined;
    throw error;
  }
}

/** As the rest sees who is in it. */
export function sessionPrincipal(
  account: string,
  session: Session,
  credential: string,
): Principal & { readonly userId: string } {
  return {
    ...sessionCaller(account, session),
    account,
    kind: "session",
    credential,
    session,
  } as const;
}

function requireSoundPolicy({ policy }: Session): void {
  if (policy === undefined) return;
  const compilation = compilePolicy(policy, "session");
  if (compilation.ok) return;
  const problems = malformedFindings(compilation, "policy").map(({ sentence }) => sentence);
  throw refuseCall("policy_malformed", { problems });
}

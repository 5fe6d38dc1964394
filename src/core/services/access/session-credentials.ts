// Temporary credentials of a role session or a user. The region stores nothing: the session token
// holds the whole session or user, encrypted under the region's keys or a key that regions share,
// so any unsealed node can verify it.
import { type Principal, sessionCaller, type Session } from "../../access/principal.ts";
import { textOf, utf8 } from "../../../base/bytes.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { Entropy } from "../../../base/entropy.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { bearerOf, mintSessionKey, type SessionKeys } from "../../crypto/credential-text.ts";
import {
  isSharedSession,
  openSharedSession,
  sealSharedSession,
  type WrappedSessionKey,
} from "../../crypto/shared-session.ts";
import { requireValidPolicy } from "./plan-entities.ts";

export interface SessionCredentials extends SessionKeys {
  /** For gRPC: the access key ID, secret key and session token as one bearer token. */
  readonly token: string;
}

export interface SessionSetting {
  readonly keyring: Keyring;
  readonly entropy: Entropy;
  /** If absent, only this region accepts the session. */
  readonly sharedKey?: WrappedSessionKey | undefined;
}

/** Says whom the credentials authenticate. Those of a user end with its grant of the kind `aws`. */
type Holder =
  | { readonly session: Session; readonly user?: never }
  | { readonly user: Principal; readonly session?: never };

/** The plaintext of a session token. */
type TokenContent = Holder & { readonly secretAccessKey: string };

/** The token is sent in a header of every request, and must leave space for other headers. */
const maxContentBytes = 3_500;
/** An extra allowance for `signIn` and `person`, whose size the client does not control. */
const maxOriginBytes = 500;

/**
 * Issues credentials that are valid for the session's lifetime. Does not authorize the request.
 * Throws `policy_malformed`, and `access_limit` if the policy and tags together are too long.
 */
export function sessionCredentials(session: Session, setting: SessionSetting): SessionCredentials {
  if (session.policy !== undefined) requireValidPolicy(session.policy, "session");
  return issue({ session }, setting);
}

/** Only this region accepts the credentials. Does not authorize the request. */
export function userCredentials(
  user: Principal,
  setting: Omit<SessionSetting, "sharedKey">,
): SessionCredentials {
  return issue({ user }, setting);
}

function issue(
  holder: Holder,
  { keyring, entropy, sharedKey }: SessionSetting,
): SessionCredentials {
  const minted = mintSessionKey(entropy);
  const { secretAccessKey } = minted;
  const content: TokenContent = { secretAccessKey, ...holder };
  using bytes = Plaintext.take(utf8(JSON.stringify(content)));
  const { signIn, person }: Partial<Session> = holder.session ?? {};
  const originBytes = Buffer.byteLength(JSON.stringify({ signIn, person }));
  if (bytes.reveal().length > maxContentBytes + Math.min(originBytes, maxOriginBytes)) {
    throw refuseCall("access_limit", { what: "session_bytes", limit: maxContentBytes });
  }
  const sessionToken =
    sharedKey === undefined
      ? keyring.sealSession(minted.accessKeyId, bytes)
      : sealSharedSession({ keyring, entropy }, sharedKey, minted.accessKeyId, bytes);
  const keys = { ...minted, sessionToken };
  return { ...keys, token: bearerOf(keys) };
}

/**
 * Decrypts a session token. Undefined unless it was issued for that access key, by this region or
 * under `sharedKey`.
 */
export function openSession(
  keyring: Keyring,
  { accessKeyId, sessionToken }: Omit<SessionKeys, "secretAccessKey">,
  sharedKey?: WrappedSessionKey,
): TokenContent | undefined {
  try {
    using content = isSharedSession(sessionToken)
      ? openSharedSession(keyring, sharedKey, accessKeyId, sessionToken)
      : keyring.openSession(accessKeyId, sessionToken);
    // The cast is safe: only a node of a trusted region can have encrypted the content.
    return JSON.parse(textOf(content.reveal()) ?? "") as TokenContent;
  } catch (error) {
    if (error instanceof OpenError) return undefined;
    throw error;
  }
}

/** The principal that requests with the session's credentials run as. */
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

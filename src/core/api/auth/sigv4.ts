// Authenticates a request by AWS Signature Version 4 (header form) in two steps: the headers are
// parsed before the body is read, and the signature is verified once the body has arrived.
//
// The `x-amz-*` headers must be signed, because one of them names the operation. A replay within
// five minutes is deduplicated by its client request token. For a write without a token, a node
// accepts the same signature for only five seconds, or again after a request that changed nothing:
// some SDKs (JavaScript v2, .NET, PHP) reuse the previous signature for a retry.
import type { Principal } from "../../access/principal.ts";
import { RefusedError, refuseCall } from "../../../contract/errors/errors.ts";
import type { EpochMs } from "../../../base/ids.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import { operations, type CallName } from "../../../contract/operations.ts";
import type { CredentialStore } from "./credentials.ts";
import {
  canonicalRequest,
  sha256Hex,
  sign,
  stringToSign,
  parseSignedTime,
  skewReason,
  validUntil,
  type Scope,
} from "./signature.ts";
import { unpadSessionToken } from "../../crypto/credential-text.ts";
import { memoized } from "../../../base/lru-cache.ts";
import { tooManyFields } from "../../../contract/guarded-json.ts";

/** The parsed signature headers. The caller is not authenticated yet. */
export interface SignatureClaim {
  readonly headers: ReadonlyMap<string, string>;
  readonly authorization: Authorization;
  readonly scope: Scope;
  readonly signedAt: EpochMs;
}

export interface Verification {
  readonly credentials: CredentialStore;
  readonly now: EpochMs;
}

/**
 * Parses the signature headers and makes the checks that need neither the key nor the body.
 *
 * Throws `missing_authentication`, `incomplete_signature` or `invalid_signature`.
 */
export function readSignatureClaim(
  { values, repeated }: RequestHeaders,
  ownRegion: string,
  service = "secretsmanager",
  standsInFor: readonly string[] = [],
): SignatureClaim {
  const text = values.get("authorization");
  if (text === undefined) throw refuseCall("missing_authentication", {});
  const authorization = parseAuthorization(text);

  const time = values.get("x-amz-date") ?? "";
  const signedAt = parseSignedTime(time);
  if (signedAt === undefined) {
    throw refuseCall("incomplete_signature", {
      reason: "Authorization header requires existence of a valid 'X-Amz-Date' header.",
    });
  }
  // IAM is global in AWS, so clients may sign for its region whatever their own is.
  const isGlobal = service === "iam" && authorization.region === "us-east-1";
  const isAccepted = isGlobal || standsInFor.includes(authorization.region);
  const region = isAccepted ? authorization.region : ownRegion;
  checkScope(authorization, { time, region, service });
  checkSignedHeaders(authorization.signedHeaders, values, repeated);
  checkBodyClaim(values.get("x-amz-content-sha256"));
  return { headers: values, authorization, scope: { time, region, service }, signedAt };
}

/**
 * Verifies the signature and returns the signer, without checking the signing time.
 *
 * An unknown access key ID costs the same work as a wrong signature. Throws `unrecognized_client`
 * for an unknown or disabled key, as AWS does; `invalid_signature`; and `credentials_expired` if
 * the key's session has expired.
 */
export function proveSigner(
  claim: SignatureClaim,
  body: Uint8Array,
  credentials: CredentialStore,
): Principal {
  const { headers, authorization, scope } = claim;
  const bodySha256 = sha256Hex(body);
  const request = canonicalRequest({
    headers,
    signedHeaders: authorization.signedHeaders,
    bodySha256,
  });
  const sessionToken = headers.get("x-amz-security-token");
  const { principal, signingKey } = credentials.signer(
    authorization.accessKeyId,
    scope,
    sessionToken && unpadSessionToken(sessionToken),
  );
  const expected = sign(signingKey, stringToSign(scope, request));
  const isSigned = isSameSecret(expected, Buffer.from(authorization.signature, "hex"));

  if (principal === undefined) throw refuseCall("unrecognized_client", {});
  if (!isSigned) throw mismatch("the signature is another");
  const claimedSha256 = headers.get("x-amz-content-sha256") ?? bodySha256;
  if (claimedSha256 !== bodySha256) throw mismatch("the body is another");
  return principal;
}

/**
 * Checks the signing time. Call it after `proveSigner`, so that only an authenticated caller learns
 * the server's time from the error. Throws `invalid_signature` or `unrecognized_client`.
 */
export function admitSigned(claim: SignatureClaim, now: EpochMs): void {
  const { headers, signedAt } = claim;
  const skew = skewReason(signedAt, now);
  if (skew !== undefined) throw invalid(skew);
  // Long-term keys have no session token.
  const isLasting = !claim.authorization.accessKeyId.startsWith("ASIA");
  if (isLasting && headers.has("x-amz-security-token")) throw refuseCall("unrecognized_client", {});
}

/** The operation that a signed request was decoded to. */
interface SignedCall {
  readonly operation: CallName;
  readonly draft: object;
}

/**
 * Throws `signature_replayed` for a late copy of a write that no client request token deduplicates.
 * Such a copy could redo a change that another caller has since reverted.
 *
 * The signature of a read is never stored. The table of signatures is bounded, so the many calls
 * of an application that decrypts would otherwise evict the signatures of the writes.
 */
export function rejectReplay(
  claim: SignatureClaim,
  call: SignedCall,
  { credentials: { usedSignatures }, now }: Verification,
): void {
  if (operations[call.operation].kind !== "write" || isDeduplicated(call)) return;
  if (usedSignatures.use(signatureName(claim), validUntil(claim.signedAt), now)) return;
  throw refuseCall("signature_replayed", {});
}

function isDeduplicated({ operation, draft }: SignedCall): boolean {
  const { retry } = operations[operation];
  if (retry !== "token_with_value") return retry === "token";
  const { secretString, secretBinary }: { secretString?: unknown; secretBinary?: unknown } = draft;
  return secretString !== undefined || secretBinary !== undefined;
}

/** Call when an admitted request changed nothing, so that its signature may be used again. */
export function forgetSigned(claim: SignatureClaim, { usedSignatures }: CredentialStore): void {
  usedSignatures.forget(signatureName(claim));
}

function signatureName({ authorization }: SignatureClaim): string {
  return `${authorization.accessKeyId}/${authorization.signature}`;
}

function checkScope(authorization: Authorization, { time, region, service }: Scope): void {
  if (authorization.date !== time.slice(0, 8)) {
    throw invalid("Date in Credential scope does not match YYYYMMDD from X-Amz-Date.");
  }
  if (authorization.region !== region) {
    throw invalid("Credential should be scoped to a valid region.");
  }
  if (authorization.service !== service) {
    throw invalid(`Credential should be scoped to correct service: '${service}'.`);
  }
}

function checkSignedHeaders(
  signedHeaders: readonly string[],
  values: ReadonlyMap<string, string>,
  repeated: ReadonlySet<string>,
): void {
  for (const name of signedHeaders) {
    if (!values.has(name)) throw invalid("A header named in SignedHeaders is not in the request.");
    if (repeated.has(name)) throw invalid("A signed header is in the request more than once.");
  }
  const isUnsigned = (name: string): boolean => mustBeSigned(name) && !signedHeaders.includes(name);
  if (isUnsigned("host") || [...values.keys()].some(isUnsigned)) {
    throw invalid("There were headers present in the request which were not signed.");
  }
}

/** Nothing reads these. Some signers leave out the first, and CloudFront adds the second. */
const informational = ["x-amz-user-agent", "x-amz-cf-id"];

/** Follows AWS. Several SDKs do not sign Content-Type, and each service accepts only one type. */
function mustBeSigned(name: string): boolean {
  return name === "host" || (name.startsWith("x-amz-") && !informational.includes(name));
}

/** `UNSIGNED-PAYLOAD` and the streaming forms are for S3; here every byte is signed. */
function checkBodyClaim(claim: string | undefined): void {
  if (claim === undefined || /^[0-9a-f]{64}$/.test(claim)) return;
  throw invalid("The x-amz-content-sha256 header must be the SHA-256 of the body.");
}

function invalid(reason: string): RefusedError {
  return refuseCall("invalid_signature", { reason });
}

function mismatch(cause: string): RefusedError {
  const reason =
    "The request signature we calculated does not match the signature you provided. Check your " +
    "AWS Secret Access Key and signing method. Consult the service documentation for details.";
  return new RefusedError({ code: "invalid_signature", facts: { reason } }, { cause });
}

// Parses the Authorization header of Signature Version 4 by a strict, unambiguous grammar.

export interface Authorization {
  readonly accessKeyId: string;
  /** `yyyymmdd`. */
  readonly date: string;
  readonly region: string;
  readonly service: string;
  /** Lower-case, in ascending order, each once. */
  readonly signedHeaders: readonly string[];
  /** 64 lower-case hexadecimal digits. */
  readonly signature: string;
}

const lengthLimit = 2048;
const signedHeaderLimit = 32;

const whole =
  /^AWS4-HMAC-SHA256 Credential=([^ ,]+), ?SignedHeaders=([^ ,]+), ?Signature=([^ ,]+)$/;
const credential = /^(\w{3,128})\/(\d{8})\/([a-z0-9-]+)\/([a-z0-9-]+)\/aws4_request$/;
const headerName = /^[a-z0-9!#$%&'*+.^_`|~-]+$/;
const signatureDigits = /^[0-9a-f]{64}$/;

/** Throws `incomplete_signature`, with AWS's message where there is one. */
export function parseAuthorization(text: string): Authorization {
  if (text.length > lengthLimit) throw incomplete("The Authorization header is too long.");
  if (!text.startsWith("AWS4-HMAC-SHA256 ")) {
    throw incomplete("The Authorization header does not begin with AWS4-HMAC-SHA256.");
  }
  const [, scopeText, headersText, signature] = whole.exec(text) ?? [];
  if (scopeText === undefined || headersText === undefined || signature === undefined) {
    throw incomplete(missingParameters(text));
  }
  if (!signatureDigits.test(signature)) {
    throw incomplete("The Signature of the Authorization header is not 64 hexadecimal digits.");
  }
  const { accessKeyId, date, region, service } = parseCredential(scopeText);
  const signedHeaders = parseSignedHeaders(headersText);
  return { accessKeyId, date, region, service, signedHeaders, signature };
}

type Credential = Pick<Authorization, "accessKeyId" | "date" | "region" | "service">;

const parseCredential = memoized((text): Credential => {
  const match = credential.exec(text);
  if (match === null) {
    throw incomplete("The Credential of the Authorization header is not a credential scope.");
  }
  const [, accessKeyId = "", date = "", region = "", service = ""] = match;
  return { accessKeyId, date, region, service };
});

const parseSignedHeaders = memoized((text): readonly string[] => {
  const names = text.split(";");
  const isCanonical =
    names.length <= signedHeaderLimit &&
    names.every((name, at) => headerName.test(name) && (at === 0 || (names[at - 1] ?? "") < name));
  if (!isCanonical) {
    throw incomplete("The SignedHeaders of the Authorization header are not a sorted list.");
  }
  return names;
});

function missingParameters(text: string): string {
  const missing = ["Credential", "Signature", "SignedHeaders"].filter(
    (name) => !text.includes(`${name}=`),
  );
  if (missing.length === 0) return "The Authorization header is not well formed.";
  return missing.map((name) => `Authorization header requires '${name}' parameter.`).join(" ");
}

function incomplete(reason: string): RefusedError {
  return refuseCall("incomplete_signature", { reason });
}

// Header fields exactly as received. Node joins repeated fields, drops a second
// Authorization and lets the first of two Hosts win, so nothing here looks at `request.headers`.

export interface RequestHeaders {
  /** By lower-case name. A repeated field has its first value. */
  readonly values: ReadonlyMap<string, string>;
  /** Lower-case names that came more than once. */
  readonly repeated: ReadonlySet<string>;
}

const fieldLimit = 64;

/** Fields that must not be repeated, because HTTP parsers could disagree on which value applies. */
const never = { repeated: /^(?:host|authorization|content-|transfer-encoding$|x-amz-)/ };

/** No AWS client sends these, and they could make two parsers read one request differently. */
const unwelcome = ["upgrade", "trailer", "content-encoding"];

/**
 * Parses `IncomingMessage.rawHeaders`, in which names and values alternate.
 *
 * Throws `malformed_request` for more than 64 fields, control characters, a framing or signing
 * field that is repeated or not ASCII, and fields that change how the body is read.
 */
export function readHeaders(rawHeaders: readonly string[]): RequestHeaders {
  if (rawHeaders.length > 2 * fieldLimit) throw malformedHead(tooManyFields);
  const values = new Map<string, string>();
  const repeated = new Set<string>();
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] ?? "").toLowerCase();
    const value = rawHeaders[at + 1] ?? "";
    if (!isAcceptable(name, value)) throw malformedHead("A header value is not plain ASCII.");
    if (values.has(name)) repeated.add(name);
    else values.set(name, value);
  }
  checkFraming(values, repeated);
  return { values, repeated };
}

/**
 * HTTP parsers disagree on folded lines, tabs and NUL. Non-ASCII bytes are harmless outside the
 * framing and signing fields: a user agent may name its system in the local language.
 */
function isAcceptable(name: string, value: string): boolean {
  if (/^[\x20-\x7e]*$/.test(value)) return true;
  return !never.repeated.test(name) && /^[\x20-\x7e\x80-\xff]*$/.test(value);
}

function checkFraming(values: ReadonlyMap<string, string>, repeated: ReadonlySet<string>): void {
  for (const name of repeated) {
    if (never.repeated.test(name)) throw malformedHead("A header field is repeated.");
  }
  if (unwelcome.some((name) => values.has(name))) {
    throw malformedHead("Upgrade, Trailer and Content-Encoding are not accepted.");
  }
  const transferEncoding = values.get("transfer-encoding");
  if (transferEncoding === undefined) return;
  if (transferEncoding !== "chunked" || values.has("content-length")) {
    throw malformedHead("The length of the body is ambiguous.");
  }
}

export function malformedHead(reason: string): RefusedError {
  return refuseCall("malformed_request", { reason });
}

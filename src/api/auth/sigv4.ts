// Who signed a request (AWS Signature Version 4, header form), in two steps: what the headers claim
// is read before the body is, and proved once it is there.
//
// The `x-amz-*` headers must be signed: the operation itself is one. A copy of a request within
// five minutes is caught by its client request token. Where no token guards the change, a node
// accepts the same signature for five seconds only, or again after a request that changed nothing:
// some SDKs (JavaScript v2, .NET, PHP) give a retry the signature of the call before.
import type { Principal } from "../../access/principal.ts";
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import { textOf } from "../../base/bytes.ts";
import type { EpochMs } from "../../base/ids.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { decodeRequest } from "../../contract/codec.ts";
import { operationKind, operations, secretOperationNames } from "../../contract/operations.ts";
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
import { remembering } from "../../base/lru-cache.ts";

/** What the headers claim, in a form that can be checked. Nobody is anybody yet. */
export interface SignatureClaim {
  readonly headers: ReadonlyMap<string, string>;
  readonly authorization: Authorization;
  readonly scope: Scope;
  readonly signedAt: EpochMs;
}

/** What a claim is checked against. */
export interface Verification {
  readonly credentials: CredentialStore;
  readonly now: EpochMs;
}

/**
 * Reads the claim and refuses what could not be right whoever signed it.
 *
 * Refuses with missing_authentication, incomplete_signature or invalid_signature.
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

/** Says who signed the request with this body. Refuses what the two below do. */
export function verifySignature(
  claim: SignatureClaim,
  body: Uint8Array,
  verification: Verification,
): Principal {
  const principal = proveSigner(claim, body, verification.credentials);
  admitSigned(claim, body, verification);
  return principal;
}

/**
 * Finds whose key signed the request with this body, whenever that was.
 *
 * An access key id that nobody has costs the same work as a wrong signature. Throws
 * unrecognized_client for it and for a disabled key, as AWS does; invalid_signature; and
 * credentials_expired when the session is over that the key belongs to.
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
 * Takes a request whose signer is proved, if it comes in time: the server's time is told to a true
 * signer only.
 *
 * Throws invalid_signature, unrecognized_client, or signature_replayed for a late copy of a change
 * that no token guards.
 */
export function admitSigned(
  claim: SignatureClaim,
  body: Uint8Array,
  { credentials, now }: Verification,
): void {
  const { headers, signedAt } = claim;
  const skew = skewReason(signedAt, now);
  if (skew !== undefined) throw invalid(skew);
  // Keys that last have no session token.
  const isLasting = !claim.authorization.accessKeyId.startsWith("ASIA");
  if (isLasting && headers.has("x-amz-security-token")) throw refuseCall("unrecognized_client", {});
  if (isUnguarded(claim, body)) requireUnused(claim, { credentials, now });
}

/**
 * Changes that a second arrival could make anew after others have changed them back: all that have
 * no client request token.
 */
const unguarded: ReadonlySet<string> = new Set(
  secretOperationNames
    .filter((name) => operationKind(name) === "write")
    .filter((name) => !("clientRequestToken" in operations[name].input))
    .map((name) => `secretsmanager.${name}`),
);

function isUnguarded({ headers, scope }: SignatureClaim, body: Uint8Array): boolean {
  if (scope.service === "iam") {
    return !/^(?:Get|List)/.test(new URLSearchParams(textOf(body)).get("Action") ?? "");
  }
  const target = headers.get("x-amz-target") ?? "";
  if (scope.service === "kms") return !/^TrentService\.(?:Describe|Get|List)/.test(target);
  if (target !== "secretsmanager.UpdateSecret") return unguarded.has(target);
  // With a value its token is the name of a version; without, the token means nothing.
  const { secretString, secretBinary } = decodeRequest("UpdateSecret", body);
  secretBinary?.fill(0);
  return secretString === undefined && secretBinary === undefined;
}

function requireUnused(claim: SignatureClaim, { credentials, now }: Verification): void {
  const { usedSignatures } = credentials;
  if (usedSignatures.use(signatureName(claim), validUntil(claim.signedAt), now)) return;
  throw refuseCall("signature_replayed", {});
}

/** To be called when an admitted request has changed nothing: the same may come again. */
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

/** As AWS has it. Several SDKs leave out the content type, of which each service takes only one. */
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

// The Authorization header of Signature Version 4, by a strict grammar: one way to write it.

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

/** Refuses with incomplete_signature, in the words of AWS where it has some. */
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

const parseCredential = remembering((text): Credential => {
  const match = credential.exec(text);
  if (match === null) {
    throw incomplete("The Credential of the Authorization header is not a credential scope.");
  }
  const [, accessKeyId = "", date = "", region = "", service = ""] = match;
  return { accessKeyId, date, region, service };
});

const parseSignedHeaders = remembering((text): readonly string[] => {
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
  /** By lower-case name; of a repeated field, the first. */
  readonly values: ReadonlyMap<string, string>;
  /** Lower-case names that came more than once. */
  readonly repeated: ReadonlySet<string>;
}

const fieldLimit = 64;
export const tooManyFields = "There are too many header fields.";

/** Fields whose meaning must not depend on who counts them. */
const never = { repeated: /^(?:host|authorization|content-|transfer-encoding$|x-amz-)/ };

/** What no AWS client sends here, and what would let two readers see two requests. */
const unwelcome = ["upgrade", "trailer", "content-encoding"];

/**
 * Reads `IncomingMessage.rawHeaders`: name and value in turn.
 *
 * Refuses with malformed_request more than 64 fields, control characters, a field that frames or
 * signs the request and is repeated or not ASCII, and fields that change how the body is read.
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
 * Not every reader takes folded lines, tabs and NUL the same way. Bytes beyond ASCII are harmless
 * in other fields: a user agent may name its system in the local language.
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

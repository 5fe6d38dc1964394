// The AWS JSON 1.1 protocol, which Secrets Manager uses, and what every AWS protocol provides.
import type {
  IncomingHttpHeaders,
  IncomingMessage,
  OutgoingHttpHeaders,
  ServerResponse,
} from "node:http";
import { malformedHead } from "../../api/auth/sigv4.ts";
import type { ApiErrors, ApiRequest } from "../../api/api-request.ts";
import { internalError, wireStatus, type WireStatus } from "../../api/wire-status.ts";
import { decodeRequest, responseText } from "../../../contract/codec.ts";
import { describeForAws, refuseCall, type Refusal } from "../../../contract/errors/errors.ts";
import { secretOperationNamed, type PublicOperationName } from "../../../contract/operations.ts";

export interface DecodedCall {
  readonly operation: PublicOperationName;
  readonly draft: object;
  /** Authenticates the call in place of a signature. */
  readonly webIdentityToken?: string;
  /** Writes the operation's response as that of the AWS call. */
  readonly encode: (response: object, requestId: string) => AwsResponse;
}

export interface AwsResponse {
  readonly http: number;
  /** A string is sent in one write with the headers. */
  readonly body: string | Buffer;
  /** Default: AWS JSON 1.1. */
  readonly contentType?: string;
  readonly headers?: OutgoingHttpHeaders;
}

/** The encoding of one AWS API. Signatures and limits are the gateway's job. */
export interface AwsProtocol {
  /** The service name in a signature's scope. */
  readonly service: string;
  /** `signedFor` is the service that the signature names, if there is one. */
  matches(headers: IncomingHttpHeaders, signedFor: string | undefined): boolean;
  /** The operation, if the headers name a known one. */
  operationOf(headers: IncomingHttpHeaders): PublicOperationName | undefined;
  /** Checks the headers and returns the decoder of the body. Both throw `RefusedError`. */
  decoderFor(headers: IncomingHttpHeaders): (body: Uint8Array, callerArn?: string) => DecodedCall;
  /** Decodes a call that needs no signature. Returns undefined for any other call. */
  readonly decodeUnsigned?: (body: Uint8Array) => DecodedCall | undefined;
  /** An undefined `refusal` means an internal error, which reveals nothing. */
  encodeError(refusal: Refusal | undefined, requestId: string): AwsResponse;
  /** Present if the audit log must record the API's own names of errors. */
  readonly errors?: ApiErrors;
}

const awsJson = "application/x-amz-json-1.1";
const targetPrefix = "secretsmanager.";

export const secretsManagerProtocol: AwsProtocol = {
  service: "secretsmanager",
  matches: () => true,
  operationOf: ({ "x-amz-target": target }) =>
    typeof target === "string" && target.startsWith(targetPrefix)
      ? secretOperationNamed(target.slice(targetPrefix.length))
      : undefined,
  decoderFor(headers) {
    if (
      !/^application\/x-amz-json-1\.1(?:; ?charset=utf-8)?$/i.test(headers["content-type"] ?? "")
    ) {
      throw malformedHead(`The Content-Type must be ${awsJson}.`);
    }
    const operation = this.operationOf(headers);
    if (operation === undefined) throw refuseCall("unknown_operation", {});
    return (body) => ({
      operation,
      draft: decodeRequest(operation, body),
      encode: (response) => ({ http: 200, body: responseText(operation, response) }),
    });
  },
  encodeError: errorResponse,
};

export const internalErrorMessage = "An error occurred on the server side.";

export function errorResponse(refusal: Refusal | undefined): AwsResponse {
  if (refusal === undefined) return jsonError(internalError, internalErrorMessage);
  return jsonError(wireStatus[refusal.code], describeForAws(refusal));
}

export function unroutedResponse(http: 404 | 417, message: string): AwsResponse {
  return jsonError({ ...wireStatus.unknown_operation, http }, message);
}

function jsonError(status: WireStatus, message: string): AwsResponse {
  const body = JSON.stringify({ __type: status.awsType, [status.awsMessageMember]: message });
  return { http: status.http, body };
}

/**
 * Closing a connection while the caller still writes loses the response: the caller sees a reset
 * and retries. So an unread body of up to this size may finish; Node.js discards it.
 */
const lingerBytes = 1024 * 1024;

/**
 * Current AWS SDKs make three attempts, less than 0.1 s apart unless the server names a delay. This
 * is the longest delay that they honour. Each attempt is also held for two seconds, so the third
 * begins after 14 seconds. Holding them longer instead would run into the callers' own timeouts.
 */
const moveRetryAfterMs = 5_000;

/** Node.js adds the Date header, by which SDKs correct their clock. */
export function sendResponse(
  request: IncomingMessage,
  response: ServerResponse,
  { http, body, contentType = awsJson, headers: own }: AwsResponse,
  {
    requestId,
    index,
    denials,
    isOnHold,
    isUnconfirmed,
    isMisdirected,
    moveHandling,
  }: Pick<ApiRequest, "requestId"> & Partial<ApiRequest>,
): void {
  const headers: OutgoingHttpHeaders = {
    "x-amzn-RequestId": requestId,
    "content-type": contentType,
    "content-length": Buffer.byteLength(body),
    "cache-control": "no-store",
  };
  if (own !== undefined) Object.assign(headers, own);
  if (index !== undefined) headers["x-holdfast-index"] = String(index);
  if (denials !== undefined) headers["x-holdfast-decision-id"] = denials.join(", ");
  if (isOnHold === true) headers["x-holdfast-on-hold"] = "true";
  if (isUnconfirmed === true) headers["x-holdfast-unconfirmed"] = "true";
  if (moveHandling !== undefined) headers["x-amz-retry-after"] = String(moveRetryAfterMs);
  const mayLinger = Number(request.headers["content-length"] ?? Infinity) <= lingerBytes;
  if (isMisdirected === true || (!request.complete && !mayLinger)) headers.connection = "close";
  response.writeHead(http, headers);
  response.end(body);
}

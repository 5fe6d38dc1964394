// The error for an AWS call that Holdfast does not serve. A client with one endpoint for all
// services sends any of them here, and each SDK parses only its service's own error format.
import type { IncomingHttpHeaders } from "node:http";
import { RefusedError } from "../../../contract/errors/errors.ts";
import { errorResponse, type AwsResponse } from "./aws-json.ts";
import { isQuery, xmlResponse } from "./aws-query.ts";

const scopeForm = /Credential=\w+\/\d{8}\/[a-z0-9-]+\/([a-z0-9-]{1,64})\/aws4_request/;

/** The service that a request claims to be signed for. Not verified. */
export function signedService(headers: IncomingHttpHeaders): string | undefined {
  return scopeForm.exec(headers.authorization ?? "")?.[1];
}

/** `action` is the caller's text, and is repeated only if it looks like an action's name. */
export function unsupportedCall(service: string, action = ""): RefusedError {
  const call = /^[A-Z][A-Za-z0-9]{1,79}$/.test(action) ? `${service}:${action}` : service;
  return new RefusedError({ code: "aws_call_unsupported", facts: { call } });
}

/** The response to any call of a service that has no protocol here. */
export function unsupportedResponse(
  service: string,
  headers: IncomingHttpHeaders,
  requestId: string,
): AwsResponse {
  const { refusal, message } = unsupportedCall(service);
  if (headers["smithy-protocol"] === "rpc-v2-cbor") return cborError(message);
  const error = { Code: "InvalidAction", Message: message };
  if (service === "s3") return xmlResponse(400, "Error", { ...error, RequestId: requestId });
  if (service === "ec2") {
    return xmlResponse(400, "Response", { Errors: { Error: error }, RequestID: requestId });
  }
  if (isQuery(headers) || service === "route53" || service === "cloudfront") {
    const content = { Error: { Type: "Sender", ...error }, RequestId: requestId };
    return xmlResponse(400, "ErrorResponse", content);
  }
  return errorResponse(refusal);
}

/** A CBOR map of two pairs of strings (RFC 8949), each string with a two-byte length. */
function cborError(message: string): AwsResponse {
  const strings = ["__type", "UnknownOperationException", "message", message].map((text) => {
    const bytes = Buffer.from(text);
    return Buffer.concat([Buffer.of(0x79, bytes.length >> 8, bytes.length & 0xff), bytes]);
  });
  return {
    http: 400,
    body: Buffer.concat([Buffer.of(0xa2), ...strings]),
    contentType: "application/cbor",
    headers: { "smithy-protocol": "rpc-v2-cbor" },
  };
}

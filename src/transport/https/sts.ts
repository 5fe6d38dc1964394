// The two operations of AWS STS that there are here, in its Query protocol: so that the role
// providers of AWS SDKs and the AWS CLI work with an endpoint setting (`AWS_ENDPOINT_URL_STS`).
import type { IncomingHttpHeaders } from "node:http";
import { textOf } from "../../base/bytes.ts";
import { describeRefusal, refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import type { DraftOf, ResponseOf } from "../../contract/operations.ts";
import { wireStatus } from "../../api/wire-status.ts";
import {
  internalErrorMessage,
  type AwsProtocol,
  type AwsResponse,
  type DecodedCall,
} from "./aws-json.ts";

const namespace = "https://sts.amazonaws.com/doc/2011-06-15/";
const maxParameters = 200;

export const stsProtocol: AwsProtocol = {
  service: "sts",
  matches: isForSts,
  // The body names it.
  operationOf: () => undefined,
  decoderFor: () => readQuery,
  encode: (operation, response, requestId) =>
    operation === "AssumeRole"
      ? resultOf("AssumeRole", assumedRole(response), requestId)
      : resultOf("GetCallerIdentity", callerIdentity(response), requestId),
  encodeError: (refusal, requestId) => {
    if (refusal === undefined) {
      return xmlError({ code: "InternalFailure", http: 500, requestId }, internalErrorMessage);
    }
    const { awsType, http } = wireStatus[refusal.code];
    const { code, http: ownHttp = http } = errorsOfSts.get(awsType) ?? {
      code: awsType.replace(/Exception$/, ""),
    };
    return xmlError({ code, http: ownHttp, requestId }, describeRefusal(refusal));
  },
};

/** A request with a target header is for a JSON service. */
function isForSts(headers: IncomingHttpHeaders): boolean {
  const { "content-type": contentType = "", "x-amz-target": target } = headers;
  const isForm = /^application\/x-www-form-urlencoded(?:; ?charset=utf-8)?$/i.test(contentType);
  return isForm && target === undefined;
}

/** Where STS says it otherwise than the services that speak JSON. */
const errorsOfSts: ReadonlyMap<string, { readonly code: string; readonly http?: number }> = new Map(
  [
    ["AccessDeniedException", { code: "AccessDenied", http: 403 }],
    ["ExpiredTokenException", { code: "ExpiredToken", http: 403 }],
    ["InvalidSignatureException", { code: "SignatureDoesNotMatch", http: 403 }],
    ["MalformedPolicyDocumentException", { code: "MalformedPolicyDocument" }],
    ["UnknownOperationException", { code: "InvalidAction" }],
    ["UnrecognizedClientException", { code: "InvalidClientTokenId", http: 403 }],
    ["ValidationException", { code: "ValidationError" }],
  ],
);

function readQuery(body: Uint8Array): DecodedCall {
  const text = textOf(body);
  if (text === undefined) throw invalid("The body is not UTF-8.");
  const pairs = [...new URLSearchParams(text)];
  const parameters = new Map(pairs);
  // Whoever reads the first and whoever reads the last would see two requests.
  if (parameters.size !== pairs.length) throw invalid("A parameter is repeated.");
  if (pairs.length > maxParameters) throw invalid("There are too many parameters.");
  const action = parameters.get("Action");
  for (const name of ["Action", "Version"]) parameters.delete(name);
  if (action === "AssumeRole") return { operation: action, draft: assumeRoleDraft(parameters) };
  if (action !== "GetCallerIdentity") throw refuseCall("unknown_operation", {});
  requireNoneLeft(parameters);
  return { operation: "WhoAmI", draft: {} };
}

/** Takes what it knows out of the parameters: one that is left over might have been a limit. */
function assumeRoleDraft(parameters: Map<string, string>): DraftOf<"AssumeRole"> {
  const take = (name: string): string | undefined => {
    const value = parameters.get(name);
    parameters.delete(name);
    return value;
  };
  const duration = take("DurationSeconds");
  if (duration !== undefined && !/^\d{1,9}$/.test(duration)) {
    throw invalid("DurationSeconds must be a whole number.");
  }
  const draft = {
    role: take("RoleArn"),
    sessionName: take("RoleSessionName"),
    durationSeconds: duration === undefined ? undefined : Number(duration),
    policy: take("Policy"),
    externalId: take("ExternalId"),
    tags: takeTags(take),
  };
  // The Query protocol writes an empty list as its name with an empty value.
  for (const list of ["Tags", "PolicyArns", "TransitiveTagKeys", "ProvidedContexts"]) {
    if (parameters.get(list) === "") take(list);
  }
  requireNoneLeft(parameters);
  return draft;
}

function takeTags(take: (name: string) => string | undefined): DraftOf<"AssumeRole">["tags"] {
  const tags: { readonly key: string; readonly value: string | undefined }[] = [];
  for (;;) {
    const place = `Tags.member.${tags.length + 1}`;
    const key = take(`${place}.Key`);
    if (key === undefined) return tags.length === 0 ? undefined : tags;
    tags.push({ key, value: take(`${place}.Value`) });
  }
}

function requireNoneLeft(parameters: ReadonlyMap<string, string>): void {
  const [name] = parameters.keys();
  if (name !== undefined) throw invalid(`The parameter ${name.slice(0, 100)} is not supported.`);
}

function invalid(violation: string): RefusedError {
  return refuseCall("validation_failed", { violations: [violation] });
}

/** What is in an element: a text, or others in their order. */
interface Elements {
  readonly [name: string]: string | Elements;
}

function assumedRole(response: ResponseOf<"AssumeRole">): Elements {
  const { accessKeyId = "", secretAccessKey = "", sessionToken = "", expiresDate = 0 } = response;
  // To the second, as AWS has it, and never later than it is.
  const expiration = new Date(Math.floor(expiresDate / 1_000) * 1_000).toISOString();
  return {
    Credentials: {
      AccessKeyId: accessKeyId,
      SecretAccessKey: secretAccessKey,
      SessionToken: sessionToken,
      Expiration: expiration.replace(".000", ""),
    },
    AssumedRoleUser: {
      AssumedRoleId: response.assumedRoleId ?? "",
      Arn: response.assumedRoleArn ?? "",
    },
  };
}

function callerIdentity({ arn = "", account = "", userId }: ResponseOf<"WhoAmI">): Elements {
  // As AWS says it of the root of an account, which has no id of its own either.
  return { Arn: arn, UserId: userId ?? account, Account: account };
}

function resultOf(action: string, result: Elements, requestId: string): AwsResponse {
  const content = {
    [`${action}Result`]: result,
    ResponseMetadata: { RequestId: requestId },
  };
  return xmlResponse(200, `${action}Response`, content);
}

function xmlError(
  { code, http, requestId }: { readonly code: string; readonly http: number; requestId: string },
  message: string,
): AwsResponse {
  const type = http < 500 ? "Sender" : "Receiver";
  const error = { Type: type, Code: code, Message: message };
  return xmlResponse(http, "ErrorResponse", { Error: error, RequestId: requestId });
}

function xmlResponse(http: number, root: string, content: Elements): AwsResponse {
  const text = `<${root} xmlns="${namespace}">${xmlOf(content)}</${root}>`;
  return { http, body: text, contentType: "text/xml" };
}

function xmlOf(content: Elements): string {
  return Object.entries(content)
    .map(([name, inner]) => {
      const text = typeof inner === "string" ? escaped(inner) : xmlOf(inner);
      return `<${name}>${text}</${name}>`;
    })
    .join("");
}

/** XML cannot hold most control characters, and what a caller put into a message may have some. */
function escaped(text: string): string {
  return text
    .replace(/[^\P{Cc}\t\n\r]|[\ufffe\uffff]/gu, "\ufffd")
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;");
}

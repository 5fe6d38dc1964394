// AWS STS, so that the role providers of AWS SDKs and the AWS CLI work with an endpoint setting
// (`AWS_ENDPOINT_URL_STS`).
import type { RefusalCode } from "../../../contract/errors/errors.ts";
import type { DraftOf, ResponseOf } from "../../../contract/operations.ts";
import { padSessionToken } from "../../crypto/credential-text.ts";
import type { AwsProtocol, AwsResponse, DecodedCall } from "./aws-json.ts";
import {
  invalidQuery,
  isQuery,
  Query,
  QueryResponses,
  xmlDate,
  type QueryError,
  type XmlElements,
} from "./aws-query.ts";
import { unsupportedCall } from "./aws-unsupported.ts";

const responses = new QueryResponses("https://sts.amazonaws.com/doc/2011-06-15/");

export const stsProtocol: AwsProtocol = {
  service: "sts",
  matches: isQuery,
  // The action is in the body, not in the headers.
  operationOf: () => undefined,
  decoderFor: () => decode,
  decodeUnsigned(body) {
    const query = new Query(body);
    return query.action === "AssumeRoleWithWebIdentity" ? webIdentityCall(query) : undefined;
  },
  encodeError: (refusal, requestId) =>
    responses.error(refusal, requestId, refusal && ownErrors[refusal.code]),
};

const ownErrors: Partial<Record<RefusalCode, QueryError>> = {
  web_identity_expired: { code: "ExpiredTokenException" },
  identity_claim_rejected: { code: "IDPRejectedClaim", http: 403 },
};

function decode(body: Uint8Array): DecodedCall {
  const query = new Query(body);
  const { action } = query;
  if (action === "AssumeRole") {
    const tokenSize = minimumTokenSize(query);
    return {
      operation: action,
      draft: assumeRoleDraft(query),
      encode: (response, requestId) =>
        responses.result(action, assumedRole(response, tokenSize), requestId),
    };
  }
  if (action === "AssumeRoleWithWebIdentity") return webIdentityCall(query);
  if (action !== "GetCallerIdentity") throw unsupportedCall("sts", action);
  query.requireNoneLeft();
  return {
    operation: "WhoAmI",
    draft: {},
    encode: (response: ResponseOf<"WhoAmI">, requestId) => ({
      ...responses.result(action, callerIdentity(response), requestId),
      // Lets an import or export detect that its other endpoint is this same cluster.
      headers: { "x-holdfast-cluster": response.clusterFingerprint ?? "" },
    }),
  };
}

const maxTokenLength = 20_000;

function webIdentityCall(query: Query): DecodedCall {
  const operation = "AssumeRoleWithWebIdentity";
  // SDKs send a token file as it is, with its final line feed.
  const webIdentityToken = query.required("WebIdentityToken").trim();
  if (webIdentityToken.length > maxTokenLength) {
    throw invalidQuery(`WebIdentityToken must have at most ${maxTokenLength} characters.`);
  }
  const draft = sessionDraft(query);
  const tokenSize = minimumTokenSize(query);
  query.requireNoneLeft();
  const encode = (response: ResponseOf<typeof operation>, requestId: string): AwsResponse => {
    const { subject, audience, provider } = response;
    const token = { SubjectFromWebIdentityToken: subject, Audience: audience, Provider: provider };
    return responses.result(
      operation,
      { ...assumedRole(response, tokenSize), ...token },
      requestId,
    );
  };
  return { operation, draft, webIdentityToken, encode };
}

const maxPaddedSize = 4_096;

/** Callers use it to test that their systems can carry a large session token. */
function minimumTokenSize(query: Query): number {
  const size = query.integer("MinimumSessionTokenSize") ?? 0;
  if (size <= maxPaddedSize) return size;
  throw invalidQuery(`MinimumSessionTokenSize must be at most ${maxPaddedSize}.`);
}

function sessionDraft(query: Query): DraftOf<"AssumeRoleWithWebIdentity"> {
  return {
    role: query.text("RoleArn"),
    sessionName: query.text("RoleSessionName"),
    durationSeconds: query.integer("DurationSeconds"),
    policy: query.text("Policy"),
    policyArns: query.list("PolicyArns", (prefix) => query.text(`${prefix}.arn`)),
  };
}

function assumeRoleDraft(query: Query): DraftOf<"AssumeRole"> {
  const draft = {
    ...sessionDraft(query),
    sourceIdentity: query.text("SourceIdentity"),
    transitiveTagKeys: query.texts("TransitiveTagKeys"),
    externalId: query.text("ExternalId"),
    tags: query.tags(),
  };
  // Accepted only when empty.
  query.list("ProvidedContexts", () => undefined);
  query.requireNoneLeft();
  return draft;
}

function assumedRole(response: ResponseOf<"AssumeRole">, tokenSize: number): XmlElements {
  const { accessKeyId = "", secretAccessKey = "", expiresDate = 0 } = response;
  const sessionToken = padSessionToken(response.sessionToken ?? "", tokenSize);
  return {
    Credentials: {
      AccessKeyId: accessKeyId,
      SecretAccessKey: secretAccessKey,
      SessionToken: sessionToken,
      Expiration: xmlDate(expiresDate),
    },
    AssumedRoleUser: {
      AssumedRoleId: response.assumedRoleId ?? "",
      Arn: response.assumedRoleArn ?? "",
    },
    SourceIdentity: response.sourceIdentity,
    SessionTokenSize: sessionToken.length,
  };
}

function callerIdentity({ arn = "", account = "", userId }: ResponseOf<"WhoAmI">): XmlElements {
  // As in AWS, an account's root has the account as its ID.
  return { Arn: arn, UserId: userId ?? account, Account: account };
}

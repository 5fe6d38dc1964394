// AWS STS, so that the role providers of AWS SDKs and the AWS CLI work with an endpoint setting
// (`AWS_ENDPOINT_URL_STS`).
import type { DraftOf, ResponseOf } from "../../contract/operations.ts";
import type { AwsProtocol, DecodedCall } from "./aws-json.ts";
import { isQuery, Query, QueryResponses, xmlDate, type XmlElements } from "./aws-query.ts";
import { unsupportedCall } from "./aws-unsupported.ts";

const responses = new QueryResponses("https://sts.amazonaws.com/doc/2011-06-15/");

export const stsProtocol: AwsProtocol = {
  service: "sts",
  matches: isQuery,
  // The body names it.
  operationOf: () => undefined,
  decoderFor: () => decode,
  encodeError: (refusal, requestId) => responses.error(refusal, requestId),
};

function decode(body: Uint8Array): DecodedCall {
  const query = new Query(body);
  const { action } = query;
  if (action === "AssumeRole") {
    return {
      operation: action,
      draft: assumeRoleDraft(query),
      encode: (response, requestId) => responses.result(action, assumedRole(response), requestId),
    };
  }
  if (action !== "GetCallerIdentity") throw unsupportedCall("sts", action);
  query.requireNoneLeft();
  return {
    operation: "WhoAmI",
    draft: {},
    encode: (response, requestId) => responses.result(action, callerIdentity(response), requestId),
  };
}

function assumeRoleDraft(query: Query): DraftOf<"AssumeRole"> {
  const draft = {
    role: query.text("RoleArn"),
    sessionName: query.text("RoleSessionName"),
    durationSeconds: query.integer("DurationSeconds"),
    policy: query.text("Policy"),
    externalId: query.text("ExternalId"),
    tags: query.tags(),
  };
  // Accepted only when empty.
  for (const list of ["PolicyArns", "TransitiveTagKeys", "ProvidedContexts"]) {
    query.list(list, () => undefined);
  }
  query.requireNoneLeft();
  return draft;
}

function assumedRole(response: ResponseOf<"AssumeRole">): XmlElements {
  const { accessKeyId = "", secretAccessKey = "", sessionToken = "", expiresDate = 0 } = response;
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
  };
}

function callerIdentity({ arn = "", account = "", userId }: ResponseOf<"WhoAmI">): XmlElements {
  // As in AWS, an account's root has the account as its ID.
  return { Arn: arn, UserId: userId ?? account, Account: account };
}

// The IAM Query API. Every call is one of Holdfast's own operations in another encoding, and is
// authorized, limited and audited as that operation.
import { wireStatus } from "../../api/wire-status.ts";
import type { AwsProtocol, DecodedCall } from "./aws-json.ts";
import { isQuery, Query, QueryResponses, type QueryError } from "./aws-query.ts";
import { unsupportedCall } from "./aws-unsupported.ts";
import { policyCalls } from "./iam-policies.ts";
import { principalCalls } from "./iam-principals.ts";
import { providerCalls } from "./iam-providers.ts";

const responses = new QueryResponses("https://iam.amazonaws.com/doc/2010-05-08/");

const translations = new Map(
  Object.entries({ ...principalCalls, ...policyCalls, ...providerCalls }),
);

/** IAM's errors, keyed by the exception name of the JSON APIs. */
const errors: ReadonlyMap<string, QueryError> = new Map([
  ["NoSuchEntityException", { code: "NoSuchEntity", http: 404 }],
  ["EntityAlreadyExistsException", { code: "EntityAlreadyExists", http: 409 }],
  ["DeleteConflictException", { code: "DeleteConflict", http: 409 }],
  ["LimitExceededException", { code: "LimitExceeded", http: 409 }],
  ["InvalidParameterException", { code: "InvalidInput" }],
  ["InvalidRequestException", { code: "InvalidInput" }],
  ["InvalidNextTokenException", { code: "InvalidInput" }],
  ["InternalServiceError", { code: "ServiceFailure" }],
]);

export const iamProtocol: AwsProtocol = {
  service: "iam",
  matches: (headers, signedFor) => signedFor === "iam" && isQuery(headers),
  // The action is in the body, not in the headers.
  operationOf: () => undefined,
  decoderFor: () => decode,
  encodeError: (refusal, requestId) =>
    responses.error(refusal, requestId, refusal && errors.get(wireStatus[refusal.code].awsType)),
};

function decode(body: Uint8Array, callerArn = ""): DecodedCall {
  const query = new Query(body);
  const { action } = query;
  const translate = translations.get(action);
  if (translate === undefined) throw unsupportedCall("iam", action);
  const { operation, draft, result } = translate(query, callerArn);
  query.requireNoneLeft();
  return {
    operation,
    draft,
    encode: (response, requestId) => responses.result(action, result?.(response), requestId),
  };
}

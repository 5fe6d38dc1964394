// How each service of AWS is spoken to on `POST /`. What they have in common, such as signatures
// and limits, is the gateway's.
import { refuseCall, type Refusal } from "../../contract/errors/errors.ts";
import { decodeRequest, responseText } from "../../contract/codec.ts";
import {
  secretOperationNamed,
  type DraftOf,
  type SecretOperationName,
} from "../../contract/operations.ts";
import { internalErrorAnswer, refusalAnswer, type AwsAnswer } from "./aws-answer.ts";
import { malformedHead, type WireHeaders } from "../../api/auth/wire-headers.ts";

export type FacedOperation = SecretOperationName | "AssumeRole" | "WhoAmI";

/** The last of them has no members. */
export type FacedDraft = DraftOf<Exclude<FacedOperation, "WhoAmI">>;

export interface AskedOperation {
  readonly operation: FacedOperation;
  readonly draft: FacedDraft;
}

export interface AwsFace {
  /** As signatures name it. */
  readonly service: string;
  /**
   * Looks at the headers, and gives what reads the body once it is known who signed it. Both throw
   * `RefusedError`.
   */
  readonly open: (headers: WireHeaders) => (body: Uint8Array) => AskedOperation;
  readonly answer: (operation: FacedOperation, response: object, requestId: string) => AwsAnswer;
  readonly refuse: (refusal: Refusal, requestId: string) => AwsAnswer;
  /** For anything that is not a refusal. It says nothing of the cause. */
  readonly fail: (requestId: string) => AwsAnswer;
}

/** AWS JSON 1.1, with the operation in a header. */
export const secretsManagerFace: AwsFace = {
  service: "secretsmanager",
  open: (headers) => {
    const operation = targetOf(headers);
    return (body) => ({ operation, draft: decodeRequest(operation, body) });
  },
  answer: (operation, response) => ({ http: 200, body: responseText(operation, response) }),
  refuse: refusalAnswer,
  fail: internalErrorAnswer,
};

function targetOf({ values }: WireHeaders): SecretOperationName {
  const contentType = values.get("content-type") ?? "";
  if (!/^application\/x-amz-json-1\.1(?:; ?charset=utf-8)?$/i.test(contentType)) {
    throw malformedHead("The Content-Type must be application/x-amz-json-1.1.");
  }
  const [, name = ""] = /^secretsmanager\.(\w+)$/.exec(values.get("x-amz-target") ?? "") ?? [];
  const operation = secretOperationNamed(name);
  if (operation === undefined) throw refuseCall("unknown_operation", {});
  return operation;
}

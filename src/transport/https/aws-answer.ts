// Answers in AWS JSON 1.1: a body and the headers that go with it.
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { describeRefusal, type Refusal } from "../../contract/errors/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { internalError, wireStatus, type WireStatus } from "../../api/wire-status.ts";

const awsJson = "application/x-amz-json-1.1";

/** A body that nobody reads, but no longer than this, is still let come to its end. */
const lingerBytes = 1024 * 1024;

export interface AwsAnswer {
  readonly http: number;
  /** A text leaves in one write with the headers. */
  readonly body: string;
  /** AWS JSON 1.1 unless said otherwise. */
  readonly contentType?: string;
}

export interface Answered {
  readonly answer: AwsAnswer;
  readonly requestId: string;
  /** The log index that it reflects. */
  readonly index?: LogIndex | undefined;
}

export function refusalAnswer(refusal: Refusal): AwsAnswer {
  return errorAnswer(wireStatus[refusal.code], describeRefusal(refusal));
}

/** For anything that is not a refusal. It says nothing of the cause. */
export function internalErrorAnswer(): AwsAnswer {
  return errorAnswer(internalError, "An error occurred on the server side.");
}

/** For what is no request of an operation. */
export function unroutedAnswer(http: 404 | 417, sentence: string): AwsAnswer {
  return errorAnswer({ ...wireStatus.unknown_operation, http }, sentence);
}

function errorAnswer(status: WireStatus, sentence: string): AwsAnswer {
  const body = JSON.stringify({ __type: status.awsType, [status.awsMessageMember]: sentence });
  return { http: status.http, body };
}

/** Sends the answer; Node adds the Date, by which SDKs set their clock. */
export function sendAnswer(
  request: IncomingMessage,
  response: ServerResponse,
  { answer, requestId, index }: Answered,
): void {
  const headers: OutgoingHttpHeaders = {
    "x-amzn-RequestId": requestId,
    "content-type": answer.contentType ?? awsJson,
    "content-length": Buffer.byteLength(answer.body),
    "cache-control": "no-store",
  };
  if (index !== undefined) headers["x-holdfast-index"] = String(index);
  // What is left of a request that was not read is not worth waiting for.
  if (!request.complete && !isWorthWaiting(request)) headers.connection = "close";
  response.writeHead(answer.http, headers);
  response.end(answer.body);
}

/**
 * A connection that is closed while its caller still writes takes the answer with it: the caller is
 * told of a reset, and sends again what was refused. Node throws away what comes after the answer.
 */
function isWorthWaiting(request: IncomingMessage): boolean {
  return Number(request.headers["content-length"] ?? Infinity) <= lingerBytes;
}

// A rotation function of AWS's kind, at the address where the runtime of AWS Lambda takes events:
// what is told is what Lambda would be told, and what counts as a failure is what counts there.
import type { LookupAddress } from "node:dns";
import { request as plainRequest } from "node:http";
import { request as tlsRequest } from "node:https";
import type { LookupFunction } from "node:net";
import { rootCertificates } from "node:tls";
import { RotationError, type RotationCall } from "../functions/rotation-function.ts";
import type { StepName } from "./step-event.ts";

export interface LambdaPlace {
  readonly url: string;
  /** Of its host. No other is asked for, so that nobody can answer with another one now. */
  readonly addresses: readonly LookupAddress[];
  readonly authorities: string | undefined;
}

/** AWS ignores what a function returns; this much is read for what it says of a failure. */
const replyBytesMost = 65_536;

/** Throws `RotationError`. Follows no redirect: who answers is who was registered. */
export async function invokeLambda(
  place: LambdaPlace,
  step: StepName,
  call: RotationCall & { readonly rotationToken: string },
): Promise<void> {
  const event = {
    Step: step,
    SecretId: call.secretArn,
    ClientRequestToken: call.clientRequestToken,
    RotationToken: call.rotationToken,
  };
  const reply = await post({ ...place, signal: call.signal }, JSON.stringify(event));
  const problem = failureIn(reply);
  if (problem !== undefined) {
    throw new RotationError("transport", `The function failed in ${step}: ${problem}`);
  }
}

interface Reply {
  readonly status: number;
  /** `X-Amz-Function-Error`: Lambda answers 200 when the function itself failed. */
  readonly functionError: string | undefined;
  readonly body: string;
}

/** What went wrong, in the function's own word for it: its message may hold what it must not. */
function failureIn({ status, functionError, body }: Reply): string | undefined {
  const { errorType, errorMessage } = membersOf(body);
  const isError = typeof errorType === "string" && errorMessage !== undefined;
  if (isError) return errorType.slice(0, 100);
  if (functionError !== undefined) return functionError.slice(0, 100);
  // AWS's runtime emulator tells these with status 200, and without that header.
  if (typeof errorMessage === "string") return "Unhandled";
  if (body.startsWith("Task timed out")) return "its time ran out.";
  return status === 200 ? undefined : `it answered with HTTP status ${status}.`;
}

function membersOf(body: string): Readonly<Record<string, unknown>> {
  try {
    const parsed: unknown = JSON.parse(body);
    return typeof parsed === "object" && parsed !== null ? { ...parsed } : {};
  } catch {
    // Whatever else it returned is of no interest.
    return {};
  }
}

interface Post extends LambdaPlace {
  readonly signal: AbortSignal;
}

function post({ url, addresses, authorities, signal }: Post, body: string): Promise<Reply> {
  const send = url.startsWith("https:") ? tlsRequest : plainRequest;
  const ca = authorities === undefined ? undefined : [...rootCertificates, authorities];
  const headers = { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      const reason = "code" in error ? String(error.code) : error.name;
      reject(new RotationError("transport", `The function could not be called: ${reason}.`));
    };
    const lookup: LookupFunction = (_host, _options, found) => {
      found(null, [...addresses]);
    };
    const place = { lookup, autoSelectFamily: true, agent: false, ...(ca && { ca }) };
    const options = { method: "POST", headers, signal, ...place };
    const sent = send(url, options, (response) => {
      const pieces: Buffer[] = [];
      let bytes = 0;
      response.on("data", (piece: Buffer) => {
        bytes += piece.length;
        if (bytes <= replyBytesMost) pieces.push(piece);
        else sent.destroy(new Error("the answer is too long"));
      });
      response.on("error", fail);
      response.on("end", () => {
        const header = response.headers["x-amz-function-error"];
        resolve({
          status: response.statusCode ?? 0,
          functionError: typeof header === "string" ? header : undefined,
          body: Buffer.concat(pieces).toString(),
        });
      });
    });
    sent.on("error", fail);
    sent.end(body);
  });
}

// A rotation function of AWS's kind, at the address where the runtime of AWS Lambda takes events:
// what is told is what Lambda would be told, and what counts as a failure is what counts there.
import type { LookupAddress } from "node:dns";
import { rootCertificates } from "node:tls";
import { membersIfAny } from "../functions/login.ts";
import { RotationError, type RotationCall } from "../functions/rotation-function.ts";
import { post, type Reply } from "./post.ts";
import type { StepName } from "./step-event.ts";

export interface LambdaPlace {
  readonly url: string;
  /** Of its host. No other is asked for, so that nobody can answer with another one now. */
  readonly addresses: readonly LookupAddress[];
  readonly authorities: string | undefined;
}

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
  const { url, addresses, authorities } = place;
  const reply = await post("The function", {
    url,
    addresses,
    ca: authorities === undefined ? undefined : [...rootCertificates, authorities],
    headers: { "content-type": "application/json" },
    body: JSON.stringify(event),
    // AWS ignores what a function returns; this much is read for what it says of a failure.
    maxReplyBytes: 65_536,
    signal: call.signal,
  });
  const problem = failureIn(reply);
  if (problem !== undefined) {
    throw new RotationError("transport", `The function failed in ${step}: ${problem}`);
  }
}

/** What went wrong, in the function's own word for it: its message may hold what it must not. */
function failureIn({ status, headers, body }: Reply): string | undefined {
  // Lambda responds with 200 when the function itself failed.
  const functionError = headers["x-amz-function-error"];
  const { errorType, errorMessage } = membersIfAny(body) ?? {};
  const isError = typeof errorType === "string" && errorMessage !== undefined;
  if (isError) return errorType.slice(0, 100);
  if (typeof functionError === "string") return functionError.slice(0, 100);
  // AWS's runtime emulator tells these with status 200, and without that header.
  if (typeof errorMessage === "string") return "Unhandled";
  if (body.startsWith("Task timed out")) return "its time ran out.";
  return status === 200 ? undefined : `it answered with HTTP status ${status}.`;
}

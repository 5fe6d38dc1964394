// A rotation function that runs outside the node. Over HTTPS, its events and failures are Lambda's.
import type { LookupAddress } from "node:dns";
import { systemCas } from "../../../base/system-cas.ts";
import { withinLimit } from "../functions/four-steps.ts";
import { membersIfAny } from "../functions/login.ts";
import {
  RotationError,
  type RotationCall,
  type RotationFunction,
} from "../functions/rotation-function.ts";
import { connectTo } from "../functions/target-stream.ts";
import { post } from "./post.ts";
import { type OutboundResponse, failureOf } from "../../../base/outbound-http.ts";
import { tunnel, type Route } from "../../../base/outbound-proxy.ts";

export type StepName = "createSecret" | "setSecret" | "testSecret" | "finishSecret";

/** A call with the token by which PutSecretValue identifies this rotation. */
export type TokenCall = RotationCall & { readonly rotationToken: string };

/** The maximum run time of an AWS Lambda function. */
const stepLimitMs = 15 * 60_000;

/** Builds a rotation function that delegates each step to `invoke`, with a time limit. */
export function externalFunction(
  name: string,
  invoke: (step: StepName, call: TokenCall) => Promise<void>,
): RotationFunction {
  const inTime =
    (step: StepName) =>
    (call: RotationCall): Promise<void> =>
      withinLimit(call.signal, stepLimitMs, (signal) =>
        invoke(step, { ...call, rotationToken: call.rotationToken ?? "", signal }),
      );
  return {
    name,
    createSecret: inTime("createSecret"),
    setSecret: inTime("setSecret"),
    testSecret: inTime("testSecret"),
    finishSecret: inTime("finishSecret"),
  };
}

/** Resolves if any of the addresses accepts a connection. Sends nothing. */
export async function requireListening(route: Route, proxy: URL | undefined): Promise<void> {
  const { addresses = [], port, signal } = route;
  if (proxy !== undefined) {
    const socket = await tunnel(proxy, route).catch((error: unknown) => {
      throw new RotationError(
        "transport",
        `The function could not be reached: ${failureOf(error)}.`,
      );
    });
    socket.destroy();
    return;
  }
  const attempts = addresses.map(async ({ address: host }) => {
    (await connectTo({ host, port }, signal)).destroy();
  });
  await Promise.any(attempts).catch(() => attempts[0]);
}

export interface LambdaPlace {
  readonly url: string;
  /** The host's addresses that passed the address check. Undefined if the proxy resolves it. */
  readonly addresses: readonly LookupAddress[] | undefined;
  readonly authorities: string | undefined;
}

/** Throws `RotationError`. Follows no redirect, so only the registered endpoint is called. */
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
    ca: authorities === undefined ? undefined : [systemCas(), authorities],
    headers: { "content-type": "application/json" },
    body: JSON.stringify(event),
    // AWS ignores what a function returns. The body is read only for details of a failure.
    maxBytes: 65_536,
    signal: call.signal,
  });
  const problem = failureIn(reply);
  if (problem !== undefined) {
    throw new RotationError(
      "transport",
      `The function failed in ${step}: ${problem}. See the function's log.`,
    );
  }
}

/** Names the failure, if any. Omits the function's error message, which may contain a secret. */
function failureIn({ status, headers, body }: OutboundResponse): string | undefined {
  // Lambda responds with 200 when the function itself failed.
  const functionError = headers["x-amz-function-error"];
  const { errorType, errorMessage } = membersIfAny(body) ?? {};
  const isError = typeof errorType === "string" && errorMessage !== undefined;
  if (isError) return errorType.slice(0, 100);
  if (typeof functionError === "string") return functionError.slice(0, 100);
  // AWS's runtime emulator reports these failures with status 200, and without that header.
  if (typeof errorMessage === "string") return "Unhandled";
  if (body.startsWith("Task timed out")) return "it timed out";
  return status === 200 ? undefined : `HTTP status ${status}`;
}

// Calls to the API, as code sees them that runs in both the command line and the console.
import { withAllLists } from "../base/message-shape.ts";
import { messageShapes, type OperationMethods } from "../generated/public-contract.ts";
import type { CallName, PublicOperationName, StreamName } from "./operations.ts";

export type UnaryName = Exclude<CallName, StreamName>;
type MethodOf<Name extends UnaryName> = OperationMethods[Uncapitalize<Name>];
/** The request of an operation, such as `RequestTo<"CreateSecret">`. */
export type RequestTo<Name extends UnaryName> = NonNullable<Parameters<MethodOf<Name>>[0]>;
/** The response of an operation. */
export type ReplyFrom<Name extends UnaryName> = Awaited<ReturnType<MethodOf<Name>>>;

/** Returns the error code of a failed call, or undefined if the error has no code. */
export function codeOf(error: unknown): string | undefined {
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  return typeof code === "string" ? code : undefined;
}

/**
 * Relays a call to another region. The relayed JSON may lack empty lists, which this
 * adds. Use it for every relayed call.
 */
export async function callInRegion<Name extends PublicOperationName>(
  send: (relayed: RequestTo<"CallRegion">) => Promise<ReplyFrom<"CallRegion">>,
  region: string,
  operation: Name,
  request: RequestTo<Name>,
): Promise<ReplyFrom<Name>> {
  const { response = "{}" } = await send({ region, operation, request: JSON.stringify(request) });
  return withAllLists(
    messageShapes,
    `${operation}Response`,
    JSON.parse(response) as object,
  ) as ReplyFrom<Name>;
}

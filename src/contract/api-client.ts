// The API client for code that runs in both the command line and the console.
import { withAllLists } from "../base/message-shape.ts";
import { messageShapes, type OperationMethods } from "../generated/public-contract.ts";
import {
  operations,
  publicOperationNames,
  type CallName,
  type PublicOperationName,
  type StreamName,
} from "./operations.ts";
import { uncapitalize } from "../base/text.ts";

export type UnaryName = Exclude<CallName, StreamName>;
type MethodOf<Name extends UnaryName> = OperationMethods[Uncapitalize<Name>];
/** The request of an operation, such as `RequestTo<"CreateSecret">`. */
export type RequestTo<Name extends UnaryName> = NonNullable<Parameters<MethodOf<Name>>[0]>;
/** The response of an operation. */
export type ReplyFrom<Name extends UnaryName> = Awaited<ReturnType<MethodOf<Name>>>;

type RequestFor<Method extends keyof OperationMethods> = NonNullable<
  Parameters<OperationMethods[Method]>[0]
>;

/** These are the methods whose requests have the field `rejectBreaks`. */
export type GuardedMethod = {
  [Method in keyof OperationMethods]: RequestFor<Method> extends Record<string, never>
    ? never
    : "rejectBreaks" extends keyof RequestFor<Method>
      ? Method
      : never;
}[keyof OperationMethods];

export type GuardedRequest<Method extends GuardedMethod> = RequestFor<Method>;

/**
 * The client that the features' `shared` folders call. A `HoldfastClient` is one. It lacks the
 * writes that can stop an environment, because those must go through the checked writer of the
 * command line or the console. A failed call rejects with an error that has a `code`.
 */
export interface ApiClient extends Omit<OperationMethods, GuardedMethod | "status"> {
  readonly changeSecrets: (
    request: RequestTo<"ChangeSecrets"> & { readonly dryRun: true },
  ) => Promise<ReplyFrom<"ChangeSecrets">>;
}

/** Returns a client whose methods all call `send`. */
export function createApiClient(
  send: (operation: Capitalize<keyof ApiClient>, request: never) => Promise<unknown>,
): ApiClient {
  const names = publicOperationNames.filter(
    (name): name is Capitalize<keyof ApiClient> =>
      name === "ChangeSecrets" || !Object.hasOwn(operations[name].input, "rejectBreaks"),
  );
  const methods = names.map((name) => [
    uncapitalize(name),
    (request = {}) => send(name, request as never),
  ]);
  return Object.fromEntries(methods) as ApiClient;
}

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

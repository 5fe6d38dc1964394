// Methods that a server does not have. grpc-js turns them away before any interceptor, to anybody
// and without details: here each path has a method, which `CallGuard` refuses like the others.
import type { Server, ServerMethodDefinition } from "@grpc/grpc-js";
import { InvariantViolation } from "../../base/assert.ts";

function nothing(): object {
  return {};
}

/** Whether it stands for one that is not there. */
export function isUnknown({
  requestDeserialize,
}: Pick<ServerMethodDefinition<unknown, unknown>, "requestDeserialize">): boolean {
  return requestDeserialize === nothing;
}

export function unknownMethod(path: string): ServerMethodDefinition<unknown, unknown> {
  return {
    path,
    requestStream: false,
    responseStream: false,
    requestDeserialize: nothing,
    responseSerialize: () => Buffer.alloc(0),
  };
}

/** From now on the server finds a method under every path. */
export function takeUnknownMethods(server: Server): void {
  // grpc-js has no public way to them: a release that keeps them elsewhere fails here at once.
  const handlers: unknown = Reflect.get(server, "handlers");
  if (!(handlers instanceof Map)) throw new InvariantViolation("grpc-js has no map of handlers");
  const known = handlers as Map<string, object>;
  const find = known.get.bind(known);
  known.get = (path) => find(path) ?? unknownHandler(path);
}

function unknownHandler(path: string): object {
  const { requestDeserialize, responseSerialize } = unknownMethod(path);
  const codecs = { deserialize: requestDeserialize, serialize: responseSerialize };
  return { ...codecs, type: "unary", path, func: nothing };
}

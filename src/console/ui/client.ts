// The client through which the features' shared code makes its calls in the console.
import { createApiClient, type ApiClient } from "../../contract/api-client.ts";
import { operationKind } from "../../contract/operations.ts";
import { call, callDryRun } from "../api.ts";
import { read } from "./calls.ts";

/** Returns a client that makes every call through `send`, except for the dry run of a batch. */
export function clientWith(send: typeof call): ApiClient {
  return createApiClient((operation, request) =>
    operation === "ChangeSecrets" ? callDryRun(operation, request) : send(operation, request),
  );
}

/** Its responses may be cached, so it rejects a read that returns a value. */
export const client: ApiClient = clientWith((operation, request) =>
  operationKind(operation) === "write" ? call(operation, request) : read(operation, request),
);

// When nobody waits for the answer to an HTTP request any more.
import type { ServerResponse } from "node:http";
import { CallEnd, type EndSignal } from "../../base/call-end.ts";

/** Aborts when the caller has gone, or has the answer. */
export function hangUp(response: ServerResponse): EndSignal {
  const end = new CallEnd();
  response.once("close", () => {
    end.abort();
  });
  return end;
}

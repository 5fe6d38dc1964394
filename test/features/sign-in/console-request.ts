// One request to the console, without a browser.
import { once } from "node:events";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { request } from "node:https";
import type { WholeNode } from "../../conformance/one-node-region.ts";

export interface ConsoleRequest {
  /** Default: POST below /console/api/, otherwise GET. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly body?: string;
}

export interface ConsoleResponse {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  /** Of a stream, only its first chunk. */
  readonly text: string;
}

export async function requestConsole(
  { httpsPort: port, tls }: Pick<WholeNode, "httpsPort" | "tls">,
  path: string,
  { method = path.startsWith("/console/api/") ? "POST" : "GET", ...given }: ConsoleRequest = {},
): Promise<ConsoleResponse> {
  const all = Object.entries({ "x-holdfast-console": "user", ...given.headers });
  const headers = Object.fromEntries(
    all.filter(([, value]: [string, unknown]) => value !== undefined),
  );
  const sent = request({ host: "127.0.0.1", port, ca: tls.cert, path, method, headers });
  sent.on("error", () => undefined).end(method === "POST" ? (given.body ?? "{}") : undefined);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += String(chunk);
    if (text.includes('"heartbeat"')) break;
  }
  return { status: response.statusCode, headers: response.headers, text };
}

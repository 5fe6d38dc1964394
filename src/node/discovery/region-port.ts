// Calls to a node's region port by a caller that has no certificate yet.
import { request, type RequestOptions } from "node:https";
import * as z from "zod";
import { hostAndPort } from "../../base/host-and-port.ts";
import { peerServerName } from "../../core/consensus/peers/peer-identity.ts";
import type { Refusal } from "../../contract/errors/errors.ts";

const requestMs = 7_000;
const maxResponseBytes = 1_048_576;
const refusalSchema = z.object({ code: z.string().regex(/^\w{1,64}$/), facts: z.looseObject({}) });

/** The server responded with an error. */
export class RejectedCall extends Error {
  override readonly name = "RejectedCall";
  /** Absent if the response is not a node's. */
  readonly refusal: Refusal | undefined;

  constructor(status: number, body: string) {
    const refusal = refusalIn(body);
    super(refusal === undefined ? `HTTP ${status}` : `HTTP ${status}, ${refusal.code}`);
    this.refusal = refusal;
  }
}

/** Accepts only a server with a node's certificate from `ca`. */
export function trustingNodesOf(ca: string): RequestOptions {
  return {
    ca,
    checkServerIdentity: (_host, { subjectaltname }) =>
      subjectaltname?.startsWith("URI:spiffe://holdfast/") === true
        ? undefined
        : new Error("its certificate is not a node's"),
  };
}

/** Throws `RejectedCall`, and network errors. */
export function post(address: string, options: RequestOptions, body: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const sent = request({
      signal: AbortSignal.timeout(requestMs),
      ...hostAndPort(address),
      ...options,
      method: "POST",
      servername: peerServerName,
      agent: false,
    });
    sent.on("error", reject).on("response", (response) => {
      let text = "";
      response.setEncoding("utf8").on("error", reject);
      response.on("data", (chunk: string) => {
        text += chunk;
        if (text.length > maxResponseBytes) sent.destroy(new Error("the response is too long"));
      });
      response.on("end", () => {
        if (response.statusCode === 200) resolve(text);
        else reject(new RejectedCall(response.statusCode ?? 0, text));
      });
    });
    sent.end(body);
  });
}

function refusalIn(body: string): Refusal | undefined {
  try {
    return refusalSchema.parse(JSON.parse(body)) as Refusal;
  } catch {
    return undefined;
  }
}

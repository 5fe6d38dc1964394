// An HTTPS collector as a destination of audit records: POST, application/x-ndjson, no redirects.
import { finished } from "node:stream/promises";
import { serviceEvent, type ServiceEventDeps } from "../../core/audit/audit-event.ts";
import { eventText, firstLink } from "../../core/audit/chain.ts";
import { openRequest } from "../../base/outbound-http.ts";
import type { Destination } from "./shipper.ts";

export interface CollectorAddress {
  readonly url: string;
  /** The CA bundle, in PEM. Default: the system's. */
  readonly ca?: string | undefined;
  /** Sent as `Authorization: Bearer …`. */
  readonly token?: string | undefined;
}

const batchBytes = 1024 * 1024;
const timeoutMs = 10_000;
/** The statuses that object to the body, so that repeating the request is useless. */
const rejections = [400, 413, 415, 422];

/**
 * A rejected batch is halved down to one record. That record is skipped only if the collector
 * accepts a notice in its place, so a collector that rejects everything loses nothing.
 */
export function collector(address: CollectorAddress, home: ServiceEventDeps): Destination {
  let maxBytes = batchBytes;
  const send: Destination["send"] = async (lines, signal) => {
    const oneLine = lines.indexOf("\n") + 1;
    const bytes = Math.max(oneLine, lines.lastIndexOf("\n", maxBytes - 1) + 1);
    const body = lines.subarray(0, bytes);
    if (await post(address, body)) {
      maxBytes = Math.min(batchBytes, 2 * maxBytes);
      return { bytes };
    }
    signal.throwIfAborted();
    maxBytes = Math.ceil(bytes / 2);
    if (bytes > oneLine) return send(lines, signal);
    const notice = serviceEvent(home, "RejectAuditRecord", { ...firstLink(body) });
    if (!(await post(address, Buffer.from(`${eventText(notice)}\n`)))) {
      throw new Error(`it rejects every request (HTTP ${rejections.join(", ")})`);
    }
    // The collector may have been repaired between the two requests.
    return { bytes, isRejected: !(await post(address, body)) };
  };
  return { name: "collector", address: address.url, everyMs: 0, batchBytes, send };
}

/** Whether the collector accepts the body. Throws if it may accept it later. */
export async function post({ url, ca, token }: CollectorAddress, body: Buffer): Promise<boolean> {
  const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const headers = { "content-type": "application/x-ndjson", ...authorization };
  const signal = AbortSignal.timeout(timeoutMs);
  const response = await openRequest(url, { method: "POST", headers, body, ca, signal });
  await finished(response.resume());
  const { statusCode: status = 0 } = response;
  if (status >= 200 && status < 300) return true;
  if (rejections.includes(status)) return false;
  throw new Error(`HTTP ${status}`);
}

// One HTTP POST to addresses that were checked beforehand. It follows no redirect and resolves no
// name again, so the request cannot be steered to this machine's own services or another host.
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { request as plainRequest, type IncomingHttpHeaders } from "node:http";
import { request as tlsRequest } from "node:https";
import type { LookupFunction } from "node:net";
import { mayBeAt, type HostRules } from "../../services/function-address.ts";
import { misconfigured, RotationError } from "../functions/rotation-function.ts";
import { codeOf } from "../functions/target-failure.ts";

export interface Post {
  readonly url: string;
  readonly addresses: readonly LookupAddress[];
  /** Trusted instead of the system's CAs. */
  readonly ca: string[] | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly maxReplyBytes: number;
  readonly signal: AbortSignal;
}

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** `peer` names the other side in messages. Throws `transport`. */
export function post(
  peer: string,
  { url, addresses, ca, body, signal, ...more }: Post,
): Promise<Reply> {
  const send = new URL(url).protocol === "https:" ? tlsRequest : plainRequest;
  const headers = { ...more.headers, "content-length": Buffer.byteLength(body) };
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      const reason = "code" in error ? String(error.code) : error.name;
      reject(
        new RotationError(
          "transport",
          `${peer} could not be called: ${reason}. Check its URL and certificate.`,
        ),
      );
    };
    const lookup: LookupFunction = (_host, _options, found) => {
      found(null, [...addresses]);
    };
    const place = { lookup, autoSelectFamily: true, agent: false, ...(ca && { ca }) };
    const sent = send(url, { method: "POST", headers, signal, ...place }, (response) => {
      const pieces: Buffer[] = [];
      let bytes = 0;
      response.on("data", (piece: Buffer) => {
        bytes += piece.length;
        if (bytes <= more.maxReplyBytes) pieces.push(piece);
        else sent.destroy(new Error("the response is too long"));
      });
      response.on("error", fail);
      response.on("end", () => {
        const { statusCode: status = 0, headers } = response;
        resolve({ status, headers, body: Buffer.concat(pieces).toString() });
      });
    });
    sent.on("error", fail);
    sent.end(body);
  });
}

/** Throws `RotationError`. An address is its own name. */
export async function checkedAddresses(
  host: string,
  rules: HostRules,
): Promise<readonly LookupAddress[]> {
  const addresses = await lookup(host, { all: true }).catch((error: unknown) => {
    throw new RotationError("transport", `The host ${host} was not found: ${codeOf(error)}.`);
  });
  if (addresses.every(({ address }) => mayBeAt(address, host, rules))) return addresses;
  throw misconfigured(
    `The host ${host} resolves to this machine or a link-local or cloud metadata address. To allow that, list it in rotation.functionHosts.`,
  );
}

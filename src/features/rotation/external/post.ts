// Wraps outbound requests and their address check, converting failures to `RotationError`.
import type { LookupAddress } from "node:dns";
import { failureOf, sendRequest, type OutboundResponse } from "../../../base/outbound-http.ts";
import {
  checkedAddresses,
  HostError,
  isResolvedByProxy,
  type FunctionAddress,
  type HostRules,
} from "../../../core/services/outbound-hosts.ts";
import { misconfigured, RotationError } from "../functions/rotation-function.ts";

export type Post = Parameters<typeof sendRequest>[1] & { readonly url: string };

/** `peer` names the other side in messages. Throws `transport`. */
export async function post(peer: string, { url, ...request }: Post): Promise<OutboundResponse> {
  try {
    return await sendRequest(url, { method: "POST", ...request });
  } catch (error) {
    throw new RotationError(
      "transport",
      `${peer} could not be called: ${failureOf(error)}. Check its URL and certificate.`,
    );
  }
}

/** Resolves `host` and checks its addresses against `rules`. Throws `RotationError`. */
export async function allowedAddresses(
  host: string,
  rules: HostRules,
): Promise<readonly LookupAddress[]> {
  try {
    return await checkedAddresses(host, rules);
  } catch (error) {
    if (!(error instanceof HostError)) throw error;
    const message = `${error.message}.`;
    throw error.kind === "restricted"
      ? misconfigured(message)
      : new RotationError("transport", message);
  }
}

/** Like `allowedAddresses`, for an HTTP request. Undefined if the proxy resolves the host. */
export async function routeTo(
  address: FunctionAddress,
  rules: HostRules,
): Promise<readonly LookupAddress[] | undefined> {
  return isResolvedByProxy(address, rules)
    ? undefined
    : await allowedAddresses(address.host, rules);
}

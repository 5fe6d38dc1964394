// Sends one request to a destination. Its host and every address of that host are checked first.
import { once } from "node:events";
import { sendRequest, type OutboundResponse } from "../../../base/outbound-http.ts";
import {
  checkedAddresses,
  HostError,
  isAllowedHost,
  isResolvedByProxy,
  settingOf,
  urlAddress,
  usesTls,
  type FunctionRules,
} from "../../../core/services/outbound-hosts.ts";

export interface Outgoing {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
  readonly ca: string | undefined;
  readonly timeoutMs: number;
  /** Aborts when the node stops. */
  readonly signal: AbortSignal;
}

/** Rejects with `HostError` if nothing was sent, and with any other error if that is unknown. */
export type Send = (request: Outgoing) => Promise<OutboundResponse>;

const maxBytes = 4 * 1024 * 1024;

/** Returns a sentence without its final period if this node's configuration forbids the URL. */
export function findHostProblem(url: string, all: FunctionRules): string | undefined {
  const rules = all.syncs ?? all;
  const address = urlAddress(url);
  if (address === undefined || !usesTls(address, rules)) return `A sync needs TLS to reach ${url}`;
  if (isAllowedHost(address.host, rules.hosts)) return undefined;
  return `The configuration of this region allows no sync to ${address.host}. An administrator can add the host to ${settingOf(rules)}`;
}

export function createSend(all: FunctionRules): Send {
  const rules = all.syncs ?? all;
  return async ({ url, signal: stopping, timeoutMs, ...request }) => {
    const problem = findHostProblem(url.origin, all);
    const address = urlAddress(url.origin);
    if (problem !== undefined || address === undefined) {
      throw new HostError("restricted", String(problem));
    }
    const deadline = new AbortController();
    const abort = (): void => {
      deadline.abort();
    };
    const timer = setTimeout(abort, timeoutMs);
    stopping.addEventListener("abort", abort);
    try {
      const { signal } = deadline;
      const aborted = once(signal, "abort").then(() => []);
      const addresses = isResolvedByProxy(address, rules)
        ? undefined
        : await Promise.race([checkedAddresses(address.host, rules), aborted]);
      signal.throwIfAborted();
      return await sendRequest(url, { ...request, addresses, signal, maxBytes });
    } finally {
      clearTimeout(timer);
      stopping.removeEventListener("abort", abort);
    }
  };
}

// One attempt to deliver one event. The receiver's URL and every address that it resolves to are
// checked, and no redirect is followed.
import type { LookupAddress } from "node:dns";
import { once } from "node:events";
import { isIP } from "node:net";
import { decryptCredentials } from "../../core/services/cluster/webhook-credentials.ts";
import { signatureHeaders } from "../../core/crypto/webhook-signature.ts";
import type { Webhook } from "../../generated/record-types.ts";
import { allowedAddresses, post, RotationError } from "../rotation/api.ts";
import {
  isAllowedHost,
  urlAddress,
  usesTls,
  type HostRules,
  settingOf,
  isResolvedByProxy,
  type FunctionRules,
  type FunctionAddress,
} from "../../core/services/outbound-hosts.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import { bodyOf, eventId } from "./events.ts";
import type { OutboundResponse } from "../../base/outbound-http.ts";
import type { WebhookEvent } from "../../core/services/conditions.ts";

/** Returns the receiver's address, or why it may not be called, without quoting the URL. */
export function checkUrl(url: string, all: FunctionRules): FunctionAddress | { problem: string } {
  const rules = all.webhooks ?? all;
  const address = urlAddress(url);
  if (address === undefined) {
    return { problem: "The webhook needs an https:// URL without a user name or password." };
  }
  const { host } = address;
  if (!usesTls(address, rules)) {
    return { problem: `The webhook must use TLS to reach ${host}. Use an https:// URL.` };
  }
  if (isAllowedHost(host, rules.hosts)) return address;
  return {
    problem: `The configuration of this region allows no webhook on ${host}. Add the host to ${settingOf(rules)}.`,
  };
}

export interface Attempt {
  /** Absent if the event was delivered. It contains nothing from the response but its status. */
  readonly failure?: string;
  readonly statusCode?: number;
  readonly retryAfterMs?: number;
}

export const attemptTimeoutMs = 10_000;
const maxBytes = 1024 * 1024;

/** Throws `node_locked`. The caller aborts `signal` when the attempt has timed out. */
export async function send(
  { keys, functionRules, identity, clock }: ServiceDeps,
  webhook: Webhook,
  event: WebhookEvent,
  signal: AbortSignal,
): Promise<Attempt> {
  const { url, signingKey } = decryptCredentials(requireKeyring(keys), webhook);
  const checked = checkUrl(url, functionRules);
  if ("problem" in checked) return { failure: checked.problem };
  const body = bodyOf(webhook, event, identity);
  const headers = {
    "content-type": "application/json",

    ...signatureHeaders(signingKey, { id: eventId(webhook, event), sentAt: clock.now(), body }),
  };
  const ca = webhook.caCertificates === undefined ? undefined : [webhook.caCertificates];
  try {
    const aborted = once(signal, "abort").then(() => []);
    const rules = functionRules.webhooks ?? functionRules;
    const addresses = isResolvedByProxy(checked, rules)
      ? undefined
      : await Promise.race([addressesOf(checked.host, rules), aborted]);
    signal.throwIfAborted();
    const request = { url, addresses, ca, headers, body, maxBytes, signal };
    return outcomeOf(await post("The receiver", request));
  } catch (error) {
    if (signal.aborted) return { failure: "The receiver did not respond in time." };
    // Any other message might contain the URL.
    const failure = error instanceof RotationError ? error.message : "The request failed.";
    const advice = " If the receiver has a private CA, create the webhook with --trust.";
    return { failure: /CERT|SELF_SIGNED|VERIFY/.test(failure) ? failure + advice : failure };
  }
}

function outcomeOf({ status: statusCode, headers }: OutboundResponse): Attempt {
  if (statusCode >= 200 && statusCode < 300) return { statusCode };
  const hint = statusCode >= 300 && statusCode < 400 ? " Redirects are not followed." : "";
  const retryAfter = headers["retry-after"] ?? "";
  return {
    statusCode,
    failure: `The receiver responded with HTTP ${statusCode}.${hint}`,
    retryAfterMs: /^\d{1,9}$/.test(retryAfter) ? Number(retryAfter) * 1_000 : 0,
  };
}

// getaddrinfo blocks a thread of the pool that LevelDB uses too, and cannot be cancelled. Webhooks
// therefore run one lookup at a time, and a host that has resolved before does not wait for it: it
// uses its previous addresses while they are refreshed.

type Addresses = readonly LookupAddress[];

interface KnownHost {
  addresses?: Addresses | undefined;
  lookup?: Promise<Addresses> | undefined;
}

const hostsByRules = new WeakMap<HostRules, Map<string, KnownHost>>();
const maxKnownHosts = 200;
let lastLookup: Promise<unknown> = Promise.resolve();

function addressesOf(host: string, rules: HostRules): Promise<Addresses> {
  if (isIP(host) !== 0) return allowedAddresses(host, rules);
  const hosts = hostsByRules.get(rules) ?? new Map<string, KnownHost>();
  const known = hosts.get(host) ?? {};
  if (hosts.size >= maxKnownHosts) hosts.clear();
  hostsByRules.set(rules, hosts.set(host, known));
  if (known.lookup === undefined) {
    known.lookup = lastLookup.then(() => allowedAddresses(host, rules));
    lastLookup = known.lookup
      .catch(() => undefined)
      .then((addresses) => Object.assign(known, { addresses, lookup: undefined }));
  }
  return known.addresses === undefined ? known.lookup : Promise.resolve(known.addresses);
}

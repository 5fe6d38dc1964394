// Fetches the OIDC token of a job in GitHub Actions, and keeps it fresh. GitHub's tokens last only
// minutes, whereas `run --watch`, the agent and a long import may run for hours.
import { setTimeout as pause } from "node:timers/promises";
import { isObject, jsonIfAny } from "../../base/json-object.ts";
import { failureOf, sendRequest } from "../../base/outbound-http.ts";
import { SettingsError } from "../../client/environment.ts";
import type { TokenService } from "./job-access.ts";
import { claimsOf } from "./workload-token.ts";
import { defaultAudience } from "../../contract/environment-metadata.ts";

/** These are listed in docs/reference/limits.md. */
const timeoutMs = 5_000;
const maxBytes = 64 * 1024;
const maxAttempts = 5;
const firstPauseMs = 250;
const minRenewalMs = 1_000;
const maxRenewalMs = 3_600_000;
const retryMs = 5_000;

let following: Promise<() => string> | undefined;

/**
 * Resolves to a function that returns the latest token. All clients of a command share one token.
 * Rejects with `SettingsError` if there is no first token. After that, a failure is retried.
 */
export function followJobToken(service: TokenService): Promise<() => string> {
  following ??= fetchToken(service).then((first) => keepFresh(service, first));
  return following;
}

function keepFresh(service: TokenService, first: string): () => string {
  let token = first;
  const renewAfter = (ms: number): void => {
    setTimeout(() => {
      fetchToken(service).then(
        (next) => {
          token = next;
          renewAfter(halfLifeMs(next));
        },
        () => {
          renewAfter(retryMs);
        },
      );
    }, ms).unref();
  };
  renewAfter(halfLifeMs(first));
  return () => token;
}

/** Both times are the issuer's, so this machine's clock does not matter. */
function halfLifeMs(token: string): number {
  const { exp, iat } = claimsOf(token);
  const ms = (Number(exp) - Number(iat)) * 500;
  return Number.isNaN(ms) ? maxRenewalMs : Math.min(Math.max(ms, minRenewalMs), maxRenewalMs);
}

async function fetchToken(service: TokenService): Promise<string> {
  const url = withAudience(service.url);
  for (let attempt = 1; ; attempt += 1) {
    const outcome = await requestToken(url, service.bearer);
    if (typeof outcome === "string") return outcome;
    if (!outcome.isTransient || attempt === maxAttempts) throw cannotFetch(outcome.reason);
    await pause(firstPauseMs * 2 ** (attempt - 1));
  }
}

/** The audience is never the server's choice, or a server could get a token for another service. */
function withAudience(text: string): URL {
  const { HOLDFAST_AUDIENCE: audience = "" } = process.env;
  if (!/^https?:\/\//.test(text) || !URL.canParse(text)) {
    throw cannotFetch("the runner has given no HTTP URL for it");
  }
  const url = new URL(text);
  url.searchParams.set("audience", audience === "" ? defaultAudience : audience);
  return url;
}

interface Failure {
  /** It never quotes the response, which may hold a token. */
  readonly reason: string;
  readonly isTransient: boolean;
}

async function requestToken(url: URL, bearer: string): Promise<string | Failure> {
  const signal = AbortSignal.timeout(timeoutMs);
  const headers = { authorization: `Bearer ${bearer}` };
  try {
    const { status, body } = await sendRequest(url, { headers, signal, maxBytes });
    if (status !== 200) {
      return { reason: `status ${status}`, isTransient: status >= 500 || status === 429 };
    }
    const content = jsonIfAny(body);
    const token = isObject(content) ? content["value"] : undefined;
    if (typeof token === "string" && "sub" in claimsOf(token)) return token;
    return { reason: "the response has no token", isTransient: false };
  } catch (error) {
    const reason = signal.aborted ? `no response in ${timeoutMs / 1_000} s` : failureOf(error);
    return { reason, isTransient: true };
  }
}

function cannotFetch(reason: string): SettingsError {
  return new SettingsError(
    `Cannot get the job's token from GitHub Actions: ${reason}. Run the job again, or set HOLDFAST_TOKEN`,
  );
}

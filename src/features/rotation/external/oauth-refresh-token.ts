// Rotates an OAuth 2.0 refresh token. The provider makes the next value and may invalidate the old
// one in doing so. Therefore createSecret does the exchange and stores the result immediately, and
// no later step or attempt uses a token again: providers revoke the whole grant when that happens.
import { setTimeout as pause } from "node:timers/promises";
import {
  functionAddress,
  type HostRules,
  settingOf,
} from "../../../core/services/outbound-hosts.ts";
import { routeTo, post, type Post } from "./post.ts";
import { findingsOf, inFourSteps, storePending, withinLimit } from "../functions/four-steps.ts";
import { withStrings } from "../../../base/json-object.ts";
import { membersIfAny, requireText, textAt, type SecretMembers } from "../functions/login.ts";
import {
  misconfigured,
  RotationError,
  type CheckCall,
  type RotationCall,
  type RotationFunction,
} from "../functions/rotation-function.ts";
import { isTransient } from "../../../core/services/transient.ts";
import { displayText } from "../functions/target-failure.ts";
import type { OutboundResponse } from "../../../base/outbound-http.ts";

export const oauthFunctionName = "oauth-refresh-token";

/** AWS: the maximum size of a SecretString. */
const maxValueBytes = 65_536;
const storeRetryMs = 250;

export function oauthRefreshToken(rules: HostRules): RotationFunction {
  return inFourSteps(oauthFunctionName, {
    next: (call, current) => exchange(call, current, rules),
    store: storeWithRetries,
    async set() {
      // The provider issued the value, so it has it.
    },
    async test(_call, pending) {
      // Using the token would spend it.
      oauthClientFrom(pending);
    },
    check: (call, current) =>
      findingsOf([
        {
          what: "The token endpoint may be called, and accepts the client.",
          look: () => tryClient(call, oauthClientFrom(current), rules),
        },
      ]),
  });
}

async function exchange(call: RotationCall, current: string, rules: HostRules): Promise<string> {
  const client = oauthClientFrom(current);
  const refreshToken = (await newerToken(call, client)) ?? client.refreshToken;
  const send = await refreshRequest({ ...client, refreshToken }, rules);
  await call.confirm?.();
  const response = await send(call.signal);
  if (response.kind === "tokens") return nextValue(current, refreshToken, response.fields);
  const cause =
    call.isTargetUntouched === false
      ? " An earlier attempt may have spent the token without storing the response."
      : "";
  const advice =
    response.code === "invalid_grant"
      ? `${cause} Authorize again, and put the new refresh_token into the secret.`
      : "";
  throw new RotationError("kept", `${response.problem}.${advice}`);
}

/** Finds a token stored by a rotation that was abandoned after it spent the current one. */
async function newerToken(
  { secrets, secretArn }: RotationCall,
  client: OAuthClient,
): Promise<string | undefined> {
  for (const [versionId, labels] of await secrets.describeVersions()) {
    if (labels.includes("AWSCURRENT")) break;
    const newer =
      membersIfAny((await secrets.getSecretValue(secretArn, { versionId })) ?? "") ?? {};
    const token = newer["refresh_token"];
    const isSameClient =
      newer["token_endpoint"] === client.endpoint && newer["client_id"] === client.id;
    if (isSameClient && typeof token === "string" && ![client.refreshToken, ""].includes(token)) {
      return token;
    }
  }
  return undefined;
}

/** A provider that sends no new refresh token leaves the old one valid. */
function nextValue(current: string, used: string, fields: SecretMembers): string {
  const textOf = (key: string): string => (typeof fields[key] === "string" ? fields[key] : "");
  const expiry = new Date(Date.now() + Number(fields["expires_in"] ?? Number.NaN) * 1000);
  const withTokens = (accessToken: string): string =>
    withFields(current, {
      refresh_token: textOf("refresh_token") || used,
      access_token: accessToken,
      expires_at: Number.isNaN(expiry.getTime()) ? "" : expiry.toISOString(),
    });
  const whole = withTokens(textOf("access_token"));
  // The refresh token must be stored even when the access token does not fit.
  return Buffer.byteLength(whole) <= maxValueBytes ? whole : withTokens("");
}

/** Sets fields of a JSON object that has at least one, and appends those that it lacks. */
function withFields(text: string, fields: Readonly<Record<string, string>>): string {
  const present = membersIfAny(text) ?? {};
  const added = Object.keys(fields)
    .filter((key) => !(key in present))
    .map((key) => `,"${key}":""`);
  const end = text.slice(0, text.lastIndexOf("}")).trimEnd().length;
  return withStrings(
    text.slice(0, end) + added.join("") + text.slice(end),
    new Map(Object.entries(fields)),
  );
}

/**
 * Retries while the region is busy or has no leader, because the new token is stored nowhere else.
 */
async function storeWithRetries(call: RotationCall, next: string): Promise<void> {
  for (;;) {
    try {
      await storePending(call, next);
      return;
    } catch (error) {
      if (!isTransient(error) || call.signal.aborted) throw error;
      await pause(storeRetryMs);
    }
  }
}

/** Sends a token that cannot be valid: `invalid_grant` shows that the client was authenticated. */
async function tryClient(
  { signal }: CheckCall,
  client: OAuthClient,
  rules: HostRules,
): Promise<readonly string[]> {
  const send = await refreshRequest({ ...client, refreshToken: "holdfast-rotation-check" }, rules);
  const response = await send(signal);
  const isAboutToken =
    response.kind === "error" && /^invalid_(grant|request)$|token/.test(response.code);
  if (response.kind === "error" && !isAboutToken) {
    throw misconfigured(response.problem);
  }
  return ["The refresh token was not tried: using it may invalidate it."];
}

export interface OAuthClient {
  readonly endpoint: string;
  readonly id: string;
  readonly secret: string | undefined;
  readonly method: string;
  readonly refreshToken: string;
  readonly scope: string | undefined;
  readonly authority: string | undefined;
}

export type TokenResponse =
  | { readonly kind: "tokens"; readonly fields: SecretMembers }
  /** The provider issued no token. `problem` contains no credential. */
  | { readonly kind: "error"; readonly code: string; readonly problem: string };

const methods = ["client_secret_basic", "client_secret_post", "none"];

/** Leaves a third of the step's time to store the response. */
const requestLimitMs = 20_000;
const maxBytes = 256 * 1024;

/** Throws `misconfigured`. */
function oauthClientFrom(text: string): OAuthClient {
  const members = membersIfAny(text);
  if (members === undefined) {
    throw misconfigured(
      "The secret must be a JSON object with token_endpoint, client_id and refresh_token.",
    );
  }
  const usual = textAt(members, "client_secret") === undefined ? "none" : "client_secret_basic";
  const method = textAt(members, "token_endpoint_auth_method")?.toLowerCase() ?? usual;
  if (!methods.includes(method)) {
    throw misconfigured(`The secret's token_endpoint_auth_method must be ${methods.join(" or ")}.`);
  }
  return {
    endpoint: requireText(members, "token_endpoint"),
    id: requireText(members, "client_id"),
    secret: method === "none" ? undefined : requireText(members, "client_secret"),
    method,
    refreshToken: requireText(members, "refresh_token"),
    scope: textAt(members, "scope"),
    authority: textAt(members, "sslrootcert"),
  };
}

/** Checks the endpoint against the node's rules, and returns the request without sending it. */
async function refreshRequest(
  client: OAuthClient,
  rules: HostRules,
): Promise<(signal: AbortSignal) => Promise<TokenResponse>> {
  const { endpoint: url, authority } = client;
  const address = functionAddress({ name: "", url }, rules);
  if (typeof address === "string") {
    throw misconfigured(
      "The secret's token_endpoint must be an https URL without a user name, on a host that " +
        `${settingOf(rules)} allows.`,
    );
  }
  const addresses = await routeTo(address, rules);
  const request = {
    url,
    addresses,
    ca: authority === undefined ? undefined : [authority],
    ...formOf(client),
  };
  return (signal) =>
    withinLimit(signal, requestLimitMs, async (limited) =>
      responseFrom(
        await post("The token endpoint", { ...request, maxBytes, signal: limited }),
        client,
      ),
    );
}

function formOf(client: OAuthClient): Pick<Post, "headers" | "body"> {
  const { id, secret = "", method, refreshToken, scope } = client;
  const form = new URLSearchParams({ grant_type: "refresh_token", refresh_token: refreshToken });
  if (scope !== undefined) form.set("scope", scope);
  if (method !== "client_secret_basic") form.set("client_id", id);
  if (method === "client_secret_post") form.set("client_secret", secret);
  const headers = {
    accept: "application/json",
    "content-type": "application/x-www-form-urlencoded",
    "user-agent": "holdfast",
    ...(method === "client_secret_basic" && { authorization: `Basic ${basicCredentials(client)}` }),
  };
  return { headers, body: form.toString() };
}

function basicCredentials({ id, secret = "" }: OAuthClient): string {
  return btoa(`${encodeURIComponent(id)}:${encodeURIComponent(secret)}`);
}

/** Some providers send errors with status 200, or a form in place of JSON. */
function responseFrom({ status, body }: OutboundResponse, client: OAuthClient): TokenResponse {
  const fields = membersIfAny(body) ?? Object.fromEntries(new URLSearchParams(body));
  const hasToken = [fields["refresh_token"], fields["access_token"]].some(
    (token) => typeof token === "string" && token !== "",
  );
  if (status >= 200 && status < 300 && hasToken) return { kind: "tokens", fields };
  const [code = "", description = ""] = [fields["error"], fields["error_description"]].map(
    (field) => (typeof field === "string" ? field : ""),
  );
  const secrets = [client.refreshToken, client.secret ?? client.refreshToken];
  const hidden = [...secrets, ...secrets.map(encodeURIComponent), basicCredentials(client)];
  const said = displayText(`HTTP ${status} ${code} ${description}`, hidden);
  const problem = `The token endpoint issued no token: ${said}`;
  if (isPassing(status, code)) throw new RotationError("transport", problem);
  return { kind: "error", code, problem };
}

function isPassing(status: number, code: string): boolean {
  return status >= 500 || [408, 429].includes(status) || code === "temporarily_unavailable";
}

// The refresh request of OAuth 2.0 (RFC 6749, sections 2.3.1, 5 and 6), as a secret describes it.
import { functionAddress, type HostRules } from "../../services/function-address.ts";
import { checkedAddresses } from "../elsewhere/checked-addresses.ts";
import { post, type Post, type Reply } from "../elsewhere/post.ts";
import { membersIfAny, requireText, textAt, type SecretMembers } from "./login.ts";
import { RotationError } from "./rotation-function.ts";
import { shownText } from "./target-failure.ts";
import { withinLimit } from "./time-limit.ts";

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
  /** The provider has issued nothing. `problem` holds no credential. */
  | { readonly kind: "error"; readonly code: string; readonly problem: string };

const methods = ["client_secret_basic", "client_secret_post", "none"];

/** Leaves a third of the step's time to store the response. */
const requestLimitMs = 20_000;
const maxReplyBytes = 256 * 1024;

/** Throws `misconfigured`. */
export function oauthClientFrom(text: string): OAuthClient {
  const members = membersIfAny(text);
  if (members === undefined) {
    throw misconfigured(
      "The secret is not a JSON object with token_endpoint, client_id and refresh_token.",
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
export async function refreshRequest(
  client: OAuthClient,
  rules: HostRules,
): Promise<(signal: AbortSignal) => Promise<TokenResponse>> {
  const { endpoint: url, authority } = client;
  const address = functionAddress({ name: "", url }, rules);
  if (typeof address === "string") {
    throw misconfigured(
      "The secret's token_endpoint must be an https URL without a user name, on a host that " +
        "rotation.functionHosts allows.",
    );
  }
  const addresses = await checkedAddresses(address.host, rules);
  const request = {
    url,
    addresses,
    ca: authority === undefined ? undefined : [authority],
    ...formOf(client),
  };
  return (signal) =>
    withinLimit(signal, requestLimitMs, async (limited) =>
      responseFrom(
        await post("The token endpoint", { ...request, maxReplyBytes, signal: limited }),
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
function responseFrom({ status, body }: Reply, client: OAuthClient): TokenResponse {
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
  const said = shownText(`HTTP ${status} ${code} ${description}`, hidden);
  const problem = `The token endpoint issued no token: ${said}`;
  if (isPassing(status, code)) throw new RotationError("transport", problem);
  return { kind: "error", code, problem };
}

function isPassing(status: number, code: string): boolean {
  return status >= 500 || [408, 429].includes(status) || code === "temporarily_unavailable";
}

function misconfigured(message: string): RotationError {
  return new RotationError("misconfigured", message);
}

// Rotates an OAuth 2.0 refresh token. The provider makes the next value and may invalidate the old
// one in doing so. Therefore createSecret does the exchange and stores the result immediately, and
// no later step or attempt uses a token again: providers revoke the whole grant when that happens.
import { setTimeout as pause } from "node:timers/promises";
import { RefusedError } from "../../base/errors.ts";
import type { HostRules } from "../../services/function-address.ts";
import { stepFailure } from "../run-outcome.ts";
import { inFourSteps, storePending } from "./four-steps.ts";
import { withMembers } from "./json-members.ts";
import { membersIfAny, type SecretMembers } from "./login.ts";
import { oauthClientFrom, refreshRequest, type OAuthClient } from "./oauth-token-endpoint.ts";
import { findingsOf } from "./preflight.ts";
import {
  RotationError,
  type CheckCall,
  type RotationCall,
  type RotationFunction,
} from "./rotation-function.ts";

export const oauthFunctionName = "oauth-refresh-token";

/** AWS: the size of a SecretString. */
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

/** The token of a rotation that was abandoned after spending the current one. */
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
  return withMembers(
    text.slice(0, end) + added.join("") + text.slice(end),
    new Map(Object.entries(fields)),
  );
}

/** A received token exists nowhere else, so a busy or briefly leaderless region is retried. */
async function storeWithRetries(call: RotationCall, next: string): Promise<void> {
  for (;;) {
    try {
      await storePending(call, next);
      return;
    } catch (error) {
      const isPassing = error instanceof RefusedError && stepFailure(error).failure === "transport";
      if (!isPassing || call.signal.aborted) throw error;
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
    throw new RotationError("misconfigured", response.problem);
  }
  return ["The refresh token was not tried: using it may invalidate it."];
}

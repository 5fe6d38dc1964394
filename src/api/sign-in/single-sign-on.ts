// The OpenID Connect client of the web console: the authorization code flow with PKCE, state and
// nonce. The issuer and the bindings are those of an identity provider in the region's records.
import { readFile } from "node:fs/promises";
import type { Configuration, CustomFetch } from "openid-client";
import { signOnName, type Principal } from "../../access/principal.ts";
import { epochMs } from "../../base/ids.ts";
import { RefusedError, refuseCall, type ErrorDetailsByCode } from "../../contract/errors/errors.ts";
import type {
  IdentityProvider,
  BoundIdentity,
  SignOnClient,
} from "../../generated/record-types.ts";
import type { Log } from "../../observability/log.ts";
import { isFetchableUrl } from "../../services/access/provider-check.ts";
import { sessionPrincipal } from "../../services/access/session-credentials.ts";
import {
  bestBindings,
  principalFor,
  type OutsideIdentity,
  federatedPerson,
  issuerOf,
} from "../../services/authorization/outside-identity.ts";
import type { FunctionRules } from "../../services/outbound-hosts.ts";
import { type ServiceDeps, requireKeyring } from "../../services/deps.ts";
import { checkedRoute } from "../auth/oidc-discovery.ts";
import { claimsIn, maxResponseBytes } from "../auth/oidc.ts";
import { sendRequest } from "../../base/outbound-http.ts";
import { isDefaultBinding, signOnClients } from "../../services/access/sign-on-clients.ts";
import { signOnNames, type SignOnNames } from "./sign-on-names.ts";
import { textOf } from "../../base/bytes.ts";

export interface SsoClient {
  readonly provider: string;
  readonly label?: string | undefined;
  readonly clientId?: string | undefined;
  readonly clientSecretFile?: string | undefined;
  readonly scopes: readonly string[];
  readonly nameClaim: string;
  readonly userInfo: boolean;
  /** Default: `groups`. */
  readonly groupsClaim?: string;
  /** For a client in the region's records. */
  readonly stored?: SignOnClient;
}

export interface SingleSignOnDeps extends Pick<
  ServiceDeps,
  "access" | "clock" | "identity" | "functionRules" | "group" | "keys"
> {
  /** From the configuration. They take precedence over those in the records. */
  readonly clients: readonly SsoClient[];
  readonly redirectUri: string;
  /** How long a sign-on is valid. The ID token's own lifetime is usually minutes. */
  readonly lifetimeMs: number;
  readonly log: Pick<Log, "warn">;
}

/** A sign-in in progress. The browser stores it, encrypted, while it visits the provider. */
export interface Attempt {
  readonly provider: string;
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
  /** The user's choice, if several roles fit. */
  readonly principal: string | undefined;
}

interface Discovered {
  /** Changes with the provider and with its client. */
  readonly version: string;
  readonly atMs: number;
  readonly configuration: Promise<Configuration>;
}

const discoveryCacheMs = 300_000;
const timeoutSeconds = 10;
/** Limits concurrent requests to providers, which unauthenticated callers can trigger. */
const maxInFlight = 64;

/** Its methods throw `sso_failed`. */
export class SingleSignOn {
  readonly #deps: SingleSignOnDeps;
  readonly #discovered = new Map<string, Discovered>();
  #inFlight = 0;

  constructor(deps: SingleSignOnDeps) {
    this.#deps = deps;
  }

  /** For the sign-in page. */
  providers(): readonly { readonly provider: string; readonly label: string }[] {
    return this.#clients().map(({ provider, label = provider }) => ({ provider, label }));
  }

  #clients(): readonly SsoClient[] {
    const { clients, access } = this.#deps;
    const stored = signOnClients(access.known.records)
      .filter(({ provider }) => clients.every((each) => each.provider !== provider))
      .map((each) => ({
        ...each,
        scopes: ["email", "profile", ...each.scopes],
        nameClaim: "email",
        userInfo: false,
        stored: each,
      }));
    return [...clients, ...stored];
  }

  /** Returns where to send the browser. */
  start(name: string, principal?: string): Promise<{ url: string; attempt: Attempt }> {
    return this.#withProvider(name, async (configuration, { scopes }) => {
      const oidc = await import("openid-client");
      const [state, nonce] = [oidc.randomState(), oidc.randomNonce()];
      const verifier = oidc.randomPKCECodeVerifier();
      const url = oidc.buildAuthorizationUrl(configuration, {
        redirect_uri: this.#deps.redirectUri,
        scope: [...new Set(["openid", ...scopes])].join(" "),
        code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
        code_challenge_method: "S256",
        state,
        nonce,
      });
      if (!isFetchableUrl(url.href, this.#deps.functionRules)) {
        throw new Error("The authorization endpoint does not use https://");
      }
      return { url: url.href, attempt: { provider: name, state, nonce, verifier, principal } };
    });
  }

  /** `query` is that of the provider's redirect. Returns the principal and the `sub` claim. */
  finish(attempt: Attempt, query: string): Promise<{ principal: Principal; subject: string }> {
    return this.#withProvider(attempt.provider, async (configuration, client, provider) => {
      const oidc = await import("openid-client");
      const url = new URL(`${this.#deps.redirectUri}?${query}`);
      if (url.searchParams.get("state") !== attempt.state) throw ssoFailure("expired");
      const error = url.searchParams.get("error");
      if (error !== null) throw ssoFailure("denied", error.slice(0, 64));
      const tokens = await oidc.authorizationCodeGrant(configuration, url, {
        pkceCodeVerifier: attempt.verifier,
        expectedState: attempt.state,
        expectedNonce: attempt.nonce,
        idTokenExpected: true,
      });
      const idToken = tokens.claims();
      const subject = idToken?.sub ?? "";
      // Some providers leave the groups and the address out of an ID token of the code flow.
      const isThin =
        client.stored !== undefined &&
        !claimsIn({ ...idToken }).has(client.stored.groupsClaim) &&
        configuration.serverMetadata().userinfo_endpoint !== undefined;
      const more =
        client.userInfo || isThin
          ? await oidc.fetchUserInfo(configuration, tokens.access_token, subject)
          : {};
      const claims = claimsIn({ ...more, ...idToken });
      const expiresAt = epochMs(this.#deps.clock.now() + this.#deps.lifetimeMs);
      const identity = { provider, claims, expiresAt };
      return { principal: await this.#principalOf(identity, client, attempt.principal), subject };
    });
  }

  /** A role is assumed as a session named after the person, so the audit log identifies them. */
  async #principalOf(
    identity: OutsideIdentity,
    client: SsoClient,
    chosen?: string,
  ): Promise<Principal> {
    const { access, clock } = this.#deps;
    const { account } = this.#deps.identity;
    const { provider, claims, expiresAt } = identity;

    const fullName = nameIn(claims, client.nameClaim);
    const name = signOnName(fullName ?? "");
    requireNotOffboarded(access, identity, name);
    const { names, isKnown } = await signOnNames(this.#deps, identity, {
      name: fullName,
      groupsClaim: client.groupsClaim,
    });
    const candidates = new Map(
      bindingsFor(identity, { isKnown }).flatMap((binding) => {
        const only = { ...identity, provider: { ...provider, identities: [binding] } };
        const principal = principalFor(only, { known: access.known, account });
        const isWanted =
          principal !== undefined && (chosen ?? binding.principal) === binding.principal;
        return isWanted ? [[binding.principal, principal] as const] : [];
      }),
    );
    const [first, second] = candidates;
    if (first === undefined) throw ssoFailure("unbound", described(claims));
    if (second !== undefined) throw ssoFailure("ambiguous", [...candidates.keys()].join(" "));
    const [id, principal] = first;
    const record = access.known.principal(id)?.record;
    const person = principal.person && {
      ...federatedPerson(access.known, { ...principal.person, name }),
      signOn: { provider: provider.name, names },
    };
    if (record === undefined || !id.startsWith("role/")) return { ...principal, person };
    const { uniqueId, sessionsEnded = 0 } = record;
    const session = {
      name,
      role: { id, uniqueId, sessionsEnded },
      issuedAt: clock.now(),
      expiresAt,
      person,
    };
    return sessionPrincipal(account, session, principal.credential ?? "");
  }

  async #withProvider<Result>(
    name: string,
    use: (found: Configuration, client: SsoClient, provider: IdentityProvider) => Promise<Result>,
  ): Promise<Result> {
    const { access, log } = this.#deps;
    const client = this.#clients().find((each) => each.provider === name);
    const provider = client && access.known.identityProvider(name);
    if (client === undefined || provider?.kind !== "oidc") throw ssoFailure("unconfigured");
    if (this.#inFlight >= maxInFlight) {
      throw refuseCall("rate_exceeded", { of: "waiting_sign_ins" });
    }
    this.#inFlight += 1;
    try {
      return await use(await this.#configurationOf(client, provider), client, provider);
    } catch (error) {
      if (error instanceof RefusedError || !(error instanceof Error)) throw error;
      // The provider's keys or the client secret may have changed.
      this.#discovered.delete(name);
      log.warn(`Single sign-on with identity provider "${name}" failed`, {
        reason: reasonOf(error),
      });
      throw ssoFailure("provider");
    } finally {
      this.#inFlight -= 1;
    }
  }

  #configurationOf(client: SsoClient, provider: IdentityProvider): Promise<Configuration> {
    const { name } = provider;
    const version = `${provider.changedAt} ${client.stored?.changedAt ?? ""}`;
    const atMs = this.#deps.clock.monotonicMs();
    const cached = this.#discovered.get(name);
    const isFresh = cached?.version === version && atMs - cached.atMs < discoveryCacheMs;
    if (isFresh) return cached.configuration;
    const configuration = discover(client, provider, this.#deps);
    this.#discovered.set(name, { version, atMs, configuration });
    return configuration;
  }
}

export function ssoFailure(
  cause: ErrorDetailsByCode["sso_failed"]["cause"],
  detail = "",
): RefusedError {
  return refuseCall("sso_failed", { cause, detail });
}

function requireNotOffboarded(
  { known }: ServiceDeps["access"],
  { provider, claims }: OutsideIdentity,
  name: string,
): void {
  const person = { issuer: issuerOf(provider), subject: claims.get("sub")?.[0] ?? "", name };
  if (known.isPersonDisabled(person)) throw ssoFailure("offboarded");
}

/** A person whom no binding matches gets the default one, if a grant or a rule names them. */
function bindingsFor(
  identity: OutsideIdentity,
  { isKnown }: Pick<SignOnNames, "isKnown">,
): readonly BoundIdentity[] {
  const best = bestBindings(identity);
  if (best.length > 0 || !isKnown) return best;
  const claims = [{ key: "sub", value: identity.claims.get("sub")?.[0] ?? "" }];
  return identity.provider.identities.filter(isDefaultBinding).map((each) => ({ ...each, claims }));
}

async function clientSecretOf(
  { clientSecretFile, stored }: SsoClient,
  keys: ServiceDeps["keys"],
): Promise<string | undefined> {
  if (clientSecretFile !== undefined) return (await readFile(clientSecretFile, "utf8")).trim();
  if (stored?.sealedSecret === undefined) return undefined;
  using secret = requireKeyring(keys).openSignOn(stored.provider, stored.sealedSecret);
  return textOf(secret.reveal());
}

async function discover(
  client: SsoClient,
  provider: IdentityProvider,
  { keys, functionRules: rules }: SingleSignOnDeps,
): Promise<Configuration> {
  const oidc = await import("openid-client");
  const { clientId } = client;
  const secret = await clientSecretOf(client, keys);
  const authenticate: ReturnType<typeof oidc.None> = (server, ...rest) => {
    const acceptsPost =
      server.token_endpoint_auth_methods_supported?.includes("client_secret_post");
    const withSecret = acceptsPost === true ? oidc.ClientSecretPost : oidc.ClientSecretBasic;
    (secret === undefined ? oidc.None() : withSecret(secret))(server, ...rest);
  };
  return oidc.discovery(new URL(provider.issuer), clientId ?? provider.audience, {}, authenticate, {
    [oidc.customFetch]: boundedFetch(provider, rules),
    timeout: timeoutSeconds,
    // oxlint-disable-next-line typescript/no-deprecated -- `checkedRoute` decides instead
    execute: [oidc.enableNonRepudiationChecks, oidc.allowInsecureRequests],
  });
}

/** Trusts the provider's CAs, follows no redirect, and limits the size of the response. */
function boundedFetch(
  { issuer, authorities }: IdentityProvider,
  rules: FunctionRules,
): CustomFetch {
  return async (url, { method, headers, body, signal }) => {
    const route = await checkedRoute(
      url,
      issuer,
      rules,
      signal ?? AbortSignal.timeout(timeoutSeconds * 1000),
    );
    const ca = authorities === "" ? undefined : authorities;
    const form = body instanceof URLSearchParams ? body.toString() : undefined;
    const response = await sendRequest(url, {
      ...route,
      method,
      headers,
      ca,
      body: form,
      maxBytes: maxResponseBytes,
    });
    return new Response(response.body, {
      status: response.status,
      headers: { "content-type": response.headers["content-type"] ?? "" },
    });
  };
}

/** The messages of openid-client hold no token. `error` is an OAuth code such as invalid_client. */
function reasonOf(error: Error): string {
  const code = "error" in error && typeof error.error === "string" ? error.error : undefined;
  const cause = error.cause instanceof Error && !(error.cause instanceof SyntaxError);
  const parts = [error.message, code, cause ? (error.cause as Error).message : undefined];
  return parts.filter(Boolean).join(": ").slice(0, 300);
}

function nameIn(claims: OutsideIdentity["claims"], nameClaim: string): string | undefined {
  const isUnverified = nameClaim === "email" && claims.get("email_verified")?.[0] === "false";
  return ((isUnverified ? undefined : claims.get(nameClaim)) ?? claims.get("sub"))?.[0];
}

/** What an administrator needs in order to write the missing binding. */
function described(claims: OutsideIdentity["claims"]): string {
  const values = ["sub", "email", "groups"].flatMap((name) =>
    (claims.get(name) ?? []).map((value) => `${name}=${value}`),
  );
  const isOverage = claims.has("/_claim_names/groups");
  const cause = isOverage ? "the provider sent a link in place of too many groups; " : "";
  return `${cause}claims: ${[...claims.keys()].join(" ")}; ${values.join(", ")}`.slice(0, 1_000);
}

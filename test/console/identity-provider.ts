// A real OpenID provider (oidc-provider) on loopback. It is at `localhost` and the console at
// `127.0.0.1`, so its redirects are cross-site, as they are in production.
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { SignJWT } from "jose";
import { sendRequest } from "../../src/base/outbound-http.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { hangMs } from "../support/waiting.ts";

export const clientSecretFile = join(packageFolder(), "test/console/sso-client-secret.txt");
export const clientSecret = readFileSync(clientSecretFile, "utf8").trim();

export interface IdentityProvider extends AsyncDisposable {
  readonly issuer: string;
  readonly ca: string;
  /** The query of each authorization request. */
  readonly requests: readonly URLSearchParams[];
  /** Signs in without a browser. Returns the URL that the provider sends the browser back to. */
  authorize(url: string, account: string): Promise<URL>;
  /** A JWT such as a CI platform issues, valid for an hour. */
  workloadToken(subject: string, nowMs?: number): Promise<string>;
}

/** Its sign-in page has a link for each account, and one to cancel. The client is `holdfast`. */
export async function startIdentityProvider(
  redirectUris: readonly string[],
  groupsByAccount: Readonly<Record<string, readonly string[]>>,
): Promise<IdentityProvider> {
  const { default: Provider } = await import("oidc-provider");
  const certificate = await loopbackCertificate();
  const server = createServer(certificate).listen(0, "127.0.0.1");
  await once(server, "listening");
  const issuer = `https://localhost:${(server.address() as AddressInfo).port}`;
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: "holdfast",
        client_secret: clientSecret,
        redirect_uris: [...redirectUris],
      },
    ],
    jwks: { keys: [{ ...privateKey.export({ format: "jwk" }), kid: "test" }] },
    cookies: { keys: ["test-only"] },
    claims: { email: ["email", "email_verified"], groups: ["groups"] },
    pkce: { required: () => true },
    features: { devInteractions: { enabled: false } },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({
        sub,
        email: `${sub}@example.com`,
        email_verified: sub !== "unverified",
        groups: [...(groupsByAccount[sub] ?? [])],
      }),
    }),
    ttl: { AccessToken: 60, IdToken: 60, Grant: 600, Interaction: 600, Session: 600 },
  });

  async function interact(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const accountId = request.url?.split("?")[1];
    if (accountId === undefined) {
      const names = [...Object.keys(groupsByAccount), "cancel"];
      response.setHeader("content-type", "text/html");
      const links = names.map((name) => `<p><a href="?${name}">${name}</a>`);
      response.end(`<!doctype html><link rel="icon" href="data:,">${links.join("")}`);
      return;
    }
    const grant = new provider.Grant({ accountId, clientId: "holdfast" });
    grant.addOIDCScope("openid email groups");
    const granted = { login: { accountId }, consent: { grantId: await grant.save() } };
    const result = accountId === "cancel" ? { error: "access_denied" } : granted;
    await provider.interactionFinished(request, response, result);
  }

  const requests: URLSearchParams[] = [];
  const serve = provider.callback();
  server.on("request", (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", issuer);
    if (pathname === "/auth") requests.push(searchParams);
    void (pathname.startsWith("/interaction/") ? interact : serve)(request, response);
  });
  return {
    issuer,
    ca: certificate.cert,
    requests,
    authorize: (url, account) => authorize(new URL(url), account, certificate.cert),
    workloadToken: (sub, nowMs = Date.now()) =>
      new SignJWT({ sub, iss: issuer, aud: "holdfast" })
        .setProtectedHeader({ alg: "RS256", kid: "test" })
        .setIssuedAt(new Date(nowMs))
        .setExpirationTime(new Date(nowMs + 3_600_000))
        .sign(privateKey),
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await once(server, "close");
    },
  };
}

async function authorize(start: URL, account: string, ca: string): Promise<URL> {
  const limits = { signal: AbortSignal.timeout(hangMs), maxBytes: 1 << 16 };
  const cookies: string[] = [];
  let url = start;
  while (url.origin === start.origin) {
    if (url.pathname.startsWith("/interaction/")) url.search = account;
    const request = { ...limits, ca, headers: { cookie: cookies.join("; ") } };
    const { headers, body } = await sendRequest(url, request);
    if (headers.location === undefined) throw new Error(`The provider did not redirect: ${body}`);
    cookies.push(...(headers["set-cookie"] ?? []).map((cookie) => cookie.replace(/;.*/, "")));
    url = new URL(headers.location, url);
  }
  return url;
}

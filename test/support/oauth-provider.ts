// A real OAuth 2.0 provider on loopback. It invalidates a refresh token on use, and revokes the
// whole grant when one is used twice.
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import Provider, { type ClientAuthMethod } from "oidc-provider";
import { loopbackCertificate } from "./test-certificates.ts";

export interface OAuthProvider extends AsyncDisposable {
  /** The value of a secret with a new grant. */
  secret(method?: ClientAuthMethod): Promise<Record<string, string>>;
  /** Whether the refresh token would be accepted. Does not use it. */
  isValid(refreshToken: string): Promise<boolean>;
  /** How many requests the token endpoint has received. */
  readonly requests: number;
  rotatesTokens: boolean;
  /** Runs around each request. `handle` has the provider process it. */
  intercept: (handle: () => Promise<unknown>, response: { status: number }) => Promise<unknown>;
}

const methods: readonly ClientAuthMethod[] = ["client_secret_basic", "client_secret_post", "none"];
/** Needs the form encoding that RFC 6749 puts inside Basic authentication. */
const clientSecret = "s3cr:t +%/&";

export async function oauthProvider(): Promise<OAuthProvider> {
  const certificate = await loopbackCertificate();
  const server = createServer(certificate).listen(0, "127.0.0.1");
  await once(server, "listening");
  const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({
    format: "jwk",
  });
  const provider = new Provider(issuer, {
    clients: methods.map((method) => ({
      client_id: method,
      ...(method !== "none" && { client_secret: clientSecret }),
      token_endpoint_auth_method: method,
      grant_types: ["authorization_code", "refresh_token"],
      redirect_uris: [issuer],
    })),
    jwks: { keys: [key] },
    cookies: { keys: ["unused"] },
    features: { devInteractions: { enabled: false } },
    findAccount: (_context, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
    rotateRefreshToken: () => handle.rotatesTokens,
    ttl: { AccessToken: 3600, RefreshToken: 86_400, Grant: 86_400 },
  });
  const handle = {
    requests: 0,
    rotatesTokens: true,
    intercept: ((process) => process()) as OAuthProvider["intercept"],
    async secret(method: ClientAuthMethod = "client_secret_basic") {
      const [accountId, scope] = ["alice", "offline_access"];
      const grant = new provider.Grant({ accountId, clientId: method });
      grant.addOIDCScope(scope);
      const [grantId, client] = [await grant.save(), await provider.Client.find(method)];
      if (client === undefined) throw new Error(`There is no client ${method}`);
      const token = new provider.RefreshToken({
        accountId,
        client,
        grantId,
        scope,
        gty: "authorization_code",
      });
      return {
        token_endpoint: `${issuer}/token`,
        sslrootcert: certificate.cert,
        client_id: method,
        ...(method !== "none" && { client_secret: clientSecret }),
        ...(method === "client_secret_post" && { token_endpoint_auth_method: method }),
        refresh_token: await token.save(),
      };
    },
    isValid: async (refreshToken: string) =>
      (await provider.RefreshToken.find(refreshToken))?.isValid === true,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      server.close();
      await once(server, "close");
    },
  };
  provider.use(async (context, next) => {
    handle.requests += 1;
    await handle.intercept(next, context);
  });
  const serve = provider.callback();
  server.on("request", (request, response) => void serve(request, response));
  return handle;
}

// An OpenID provider on loopback that sends exactly the claims that a test gives it, where the test
// puts them, and a browser's part of single sign-on without a browser.
import assert from "node:assert/strict";
import { createHash, generateKeyPairSync, randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { SignJWT } from "jose";
import { sendRequest } from "../../src/base/outbound-http.ts";
import { hangMs } from "./waiting.ts";

export interface Account {
  readonly token: Readonly<Record<string, unknown>>;
  /** What UserInfo returns beside the subject, or the status with which it fails. */
  readonly userInfo?: Readonly<Record<string, unknown>> | number;
  /** The provider redirects with this query in place of a code. */
  readonly denial?: string;
}

type Environment = Readonly<Record<string, string | undefined>>;

export const audience = "holdfast";

export class ScriptedProvider implements AsyncDisposable {
  readonly #keys = generateKeyPairSync("rsa", { modulusLength: 2048 });
  readonly #server = createServer((request, response) => {
    request.resume();
    void this.#respond(request.url ?? "", request.headers.authorization).then(([status, body]) => {
      const challenge = status === 401 && { "www-authenticate": 'Bearer error="invalid_token"' };
      response.writeHead(status, { "content-type": "application/json", ...challenge });
      response.end(JSON.stringify(body));
    });
  });
  #current: Account = { token: {} };
  /** If this is set, the provider offers both methods, but accepts only this one. */
  registeredMethod: "basic" | "post" | undefined;
  now = (): number => Date.now();
  lifetimeMs = 3_600_000;

  static async start(port = 0): Promise<ScriptedProvider> {
    const provider = new ScriptedProvider();
    await once(provider.#server.listen(port, "127.0.0.1"), "listening");
    return provider;
  }

  get issuer(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `http://${address}:${port}`;
  }

  jwt(claims: Account["token"]): Promise<string> {
    return new SignJWT({ iss: this.issuer, aud: audience, ...claims })
      .setProtectedHeader({ alg: "RS256" })
      .setIssuedAt(new Date(this.now()))
      .setExpirationTime(new Date(this.now() + this.lifetimeMs))
      .sign(this.#keys.privateKey);
  }

  /** `cli`: the fragment that `holdfast login --sso` prints. Returns where the browser ends up. */
  async visit(environment: Environment, account: Account, cli?: string): Promise<string> {
    const start = await post(environment, "sso/start", {
      provider: "company",
      path: "/console/",
      cli,
    });
    const query = new URL((JSON.parse(start.body) as { url: string }).url).searchParams;
    this.#current = { ...account, token: { ...account.token, nonce: query.get("nonce") } };
    const cookie =
      start.headers["set-cookie"]?.map((each) => each.replace(/;.*/, "")).join("; ") ?? "";
    const path = `sso/callback?${account.denial ?? "code=c"}&state=${query.get("state")}`;
    return (await send(environment, path, { headers: { cookie } })).headers.location ?? "";
  }

  /** The code that the page shows after `holdfast login --no-browser`, or else its address. */
  async showCode(environment: Environment, account: Account, cli?: string): Promise<string> {
    return (await this.visit(environment, account, cli)).replace("/console/#code=", "");
  }

  /** A token as `holdfast login --sso` stores it, or the sign-in page's notice. */
  async signIn(environment: Environment, account: Account): Promise<string> {
    const verifier = randomBytes(32).toString("base64url");
    const challenge = createHash("sha256").update(verifier).digest("base64url");
    const location = await this.visit(environment, account, `1.${challenge}`);
    const [, code] = /\?code=(.*)/.exec(location) ?? [];
    if (code === undefined) return /notice=(\w+)/.exec(location)?.[1] ?? assert.fail(location);
    const { body } = await post(environment, "sso/token", { code, verifier });
    return (JSON.parse(body) as { token?: string }).token ?? assert.fail(body);
  }

  async #respond(path: string, authorization?: string): Promise<readonly [number, object]> {
    const { token, userInfo = {} } = this.#current;
    if (path === "/keys") return [200, { keys: [this.#keys.publicKey.export({ format: "jwk" })] }];
    if (path === "/token") {
      const method = authorization === undefined ? "post" : "basic";
      if ((this.registeredMethod ?? method) !== method) return [401, { error: "invalid_client" }];
      return [200, { token_type: "Bearer", access_token: "a", id_token: await this.jwt(token) }];
    }
    if (path === "/userinfo") {
      return typeof userInfo === "number"
        ? [userInfo, {}]
        : [200, { sub: token["sub"], ...userInfo }];
    }
    const { issuer } = this;
    const endpoints = ["authorization", "token", "userinfo"].map(
      (name) => [`${name}_endpoint`, `${issuer}/${name}`] as const,
    );
    const methods = this.registeredMethod && {
      token_endpoint_auth_methods_supported: ["client_secret_basic", "client_secret_post"],
    };
    return [
      200,
      { issuer, jwks_uri: `${issuer}/keys`, ...methods, ...Object.fromEntries(endpoints) },
    ];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, "close");
  }
}

export function post(environment: Environment, path: string, body: object, more = {}) {
  const headers = { "content-type": "application/json", "x-holdfast-console": "user", ...more };
  return send(environment, path, { method: "POST", headers, body: JSON.stringify(body) });
}

function send(environment: Environment, path: string, request: object) {
  const ca = readFileSync(environment["HOLDFAST_CA_FILE"] ?? "", "utf8");
  const url = `${environment["AWS_ENDPOINT_URL_SECRETS_MANAGER"]}/console/api/${path}`;
  return sendRequest(url, {
    ...request,
    ca,
    signal: AbortSignal.timeout(hangMs),
    maxBytes: 1 << 16,
  });
}

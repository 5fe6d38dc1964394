// A mock of GitHub's API for the Actions secrets of the repository acme/shop, on loopback.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import nacl from "tweetnacl";
import { loopbackCertificate } from "../support/test-certificates.ts";

const sodium = createRequire(import.meta.url)("sodium-native") as {
  crypto_box_SEALBYTES: number;
  crypto_box_seal_open(into: Buffer, box: Buffer, ...keyPair: Uint8Array[]): boolean;
};

export interface GitHubSecrets extends AsyncDisposable {
  /** The decrypted values, by name. */
  readonly secrets: ReadonlyMap<string, string>;
  /** These variables confine `gh` to the mock. */
  readonly environment: Readonly<Record<string, string>>;
}

export async function startGitHubSecrets(folder: string): Promise<GitHubSecrets> {
  const { publicKey, secretKey } = nacl.box.keyPair.fromSecretKey(Buffer.alloc(32, 1));
  const secrets = new Map<string, string>();

  function respond(method = "", path = "", body = ""): [status: number, body?: string] {
    const [, name] = /^\/api\/v3\/repos\/acme\/shop\/actions\/secrets\/(.+)/.exec(path) ?? [];
    if (name === undefined) return [404];
    if (name === "public-key") {
      return [200, JSON.stringify({ key_id: "1", key: Buffer.from(publicKey).toString("base64") })];
    }
    if (method === "DELETE") return [secrets.delete(name) ? 204 : 404];
    // GitHub reserves this prefix.
    if (name.startsWith("GITHUB_")) return [422];
    const { encrypted_value } = JSON.parse(body) as { encrypted_value: string };
    const box = Buffer.from(encrypted_value, "base64");
    const value = Buffer.alloc(box.length - sodium.crypto_box_SEALBYTES);
    if (!sodium.crypto_box_seal_open(value, box, publicKey, secretKey)) return [422];
    secrets.set(name, value.toString());
    return [204];
  }

  const certificate = await loopbackCertificate();
  writeFileSync(join(folder, "github.pem"), certificate.cert);
  const server = createServer(certificate, (request, response) => {
    void text(request).then((received) => {
      const [status, body] = respond(request.method, request.url, received);
      response.writeHead(status).end(body);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    secrets,
    environment: {
      GH_HOST: host,
      GH_ENTERPRISE_TOKEN: "token-of-the-test",
      GH_NO_UPDATE_NOTIFIER: "1",
      GH_NO_EXTENSION_UPDATE_NOTIFIER: "1",
      GH_TELEMETRY: "false",
      SSL_CERT_FILE: join(folder, "github.pem"),
      // The mock is also the proxy for every other host, and it forwards nothing.
      HTTP_PROXY: `https://${host}`,
      HTTPS_PROXY: `https://${host}`,
      NO_PROXY: "127.0.0.1,localhost",
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

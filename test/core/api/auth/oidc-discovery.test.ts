import "reflect-metadata";
import assert from "node:assert/strict";
import { webcrypto, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import * as x509 from "@peculiar/x509";
import { after, before, beforeEach, describe, it } from "mocha";
import { discoverKeys } from "../../../../src/core/api/auth/oidc-discovery.ts";

/** For 127.0.0.1, from a CA that the server does not present, as with kube-apiserver. */
async function leafOfPrivateCa(): Promise<{ cert: string; key: string }> {
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const generate = () => webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const [ca, own] = [await generate(), await generate()];
  const certificate = await x509.X509CertificateGenerator.create(
    {
      subject: "CN=issuer",
      issuer: "CN=private",
      publicKey: own.publicKey,
      signingKey: ca.privateKey,
      signingAlgorithm: algorithm,
      notBefore: new Date("2020-01-01T00:00:00Z"),
      notAfter: new Date("2050-01-01T00:00:00Z"),
      extensions: [new x509.SubjectAlternativeNameExtension([{ type: "ip", value: "127.0.0.1" }])],
    },
    webcrypto,
  );
  const pkcs8 = await webcrypto.subtle.exportKey("pkcs8", own.privateKey);
  return { cert: certificate.toString("pem"), key: x509.PemConverter.encode(pkcs8, "PRIVATE KEY") };
}

describe("OIDC discovery", () => {
  const rules = { builtIn: [], plainOnLoopback: false, hosts: undefined };
  let server: Server;
  let provider: { issuer: string; authorities: string; thumbprints: string[] };
  let document: object;
  let paths: unknown[];

  before(async () => {
    const tls = await leafOfPrivateCa();
    server = createServer(tls, ({ url }, response) => {
      paths.push(url);
      response.end(url === "/keys" ? "the keys" : JSON.stringify(document));
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}/tenant/`;
    const thumbprints = [new X509Certificate(tls.cert).fingerprint.replaceAll(":", "")];
    provider = { issuer, authorities: "", thumbprints };
  });

  beforeEach(() => {
    paths = [];
    document = { issuer: provider.issuer, jwks_uri: new URL("/keys", provider.issuer) };
  });

  after(() => server.close());

  it("follows the document to the keys, trusting a pinned leaf", async () => {
    assert.equal(await discoverKeys(provider, rules), "the keys");
    assert.deepEqual(paths, ["/tenant/.well-known/openid-configuration", "/keys"]);
  });

  it("checks the host name of a pinned certificate", async () => {
    const issuer = provider.issuer.replace("127.0.0.1", "localhost");
    await assert.rejects(discoverKeys({ ...provider, issuer }, rules), /altnames|does not match/);
  });

  it("contacts no host outside the allow-list", async () => {
    const found = discoverKeys(provider, { ...rules, hosts: ["localhost"] });
    await assert.rejects(found, /rotation\.functionHosts/);
    assert.deepEqual(paths, []);
  });

  it("rejects a document of another issuer, or one that points where it may not", async () => {
    const keysUrl = new URL("/keys", provider.issuer).href;
    const good = document;
    const bad = [
      [{ issuer: provider.issuer.slice(0, -1) }, /another issuer/],
      [{ jwks_uri: 7 }, /no jwks_uri/],
      [{ jwks_uri: keysUrl.replace("https", "http") }, /https:/],
      [{ jwks_uri: keysUrl.replace("127.0.0.1", "localhost") }, /resolves to this machine/],
    ] as const;
    for (const [change, error] of bad) {
      document = { ...good, ...change };
      await assert.rejects(discoverKeys(provider, rules), error);
    }
    assert.ok(!paths.includes("/keys"));
  });
});

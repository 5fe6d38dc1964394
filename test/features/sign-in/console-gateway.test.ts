import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../../src/client/client.ts";
import { startWholeNode, type WholeNode } from "../../conformance/one-node-region.ts";
import { requestConsole, type ConsoleRequest } from "./console-request.ts";
import { until } from "../../support/waiting.ts";

describe("the console's transport", () => {
  let node: WholeNode;
  let client: HoldfastClient;
  let cookie: string;

  async function signIn(token: string): Promise<string> {
    const headers = { authorization: `Bearer ${token}` };
    const response = await requestConsole(node, "/console/api/sign-in", { headers });
    return response.headers["set-cookie"]?.[0]?.split(";")[0] ?? assert.fail(response.text);
  }

  async function post(path: string, body: object | string = {}, more: ConsoleRequest = {}) {
    const response = await requestConsole(node, `/console/api/${path}`, {
      ...more,
      body: typeof body === "string" ? body : JSON.stringify(body),
      headers: { cookie, ...more.headers },
    });
    return { ...response, json: JSON.parse(response.text) as Record<string, unknown> };
  }

  before(async () => {
    node = await startWholeNode();
    const { token } = node.credentials;
    client = new HoldfastClient({ endpoints: [node.grpc], ca: node.tls.cert, token });
    const canRead = () =>
      client.batchGetSecretValue({ secretIdList: ["none"] }).then(Boolean, () => false);
    await until("the node serves", canRead);
    cookie = await signIn(token);
  });

  after(async () => {
    client.close();
    await node[Symbol.asyncDispose]();
  });

  it("serves the page at every deep link, uncached and under a strict policy", async () => {
    for (const path of [
      "/console",
      "/console/",
      "/console/secrets/a%2Fb.js?q=1",
      "/console/../../package.json",
    ]) {
      const { status, headers, text } = await requestConsole(node, path);

      assert.deepEqual([status, headers["cache-control"]], [200, "no-store"], path);
      assert.match(text, /<title>Holdfast/);
      assert.match(
        String(headers["content-security-policy"]),
        /^default-src 'none'; script-src 'self'; style-src 'self';.*frame-ancestors 'none'/,
      );
      assert.equal(headers["referrer-policy"], "no-referrer");
    }
    assert.equal((await requestConsole(node, "/consoles")).status, 404);
  });

  it("serves hashed assets compressed and immutable, and no other file", async () => {
    const [script = ""] =
      /\/console\/assets\/[\w-]+\.js/.exec((await requestConsole(node, "/console")).text) ?? [];
    const { headers } = await requestConsole(node, script, {
      headers: { "accept-encoding": "gzip, br" },
    });

    assert.equal(headers["content-encoding"], "br");
    assert.match(headers["cache-control"] ?? "", /max-age=31536000, immutable/);
    assert.equal((await requestConsole(node, "/console/assets/../index.html")).status, 404);
  });

  it("returns what the Node.js client returns, with bytes in base64", async () => {
    const created = { name: "bytes", secretBinary: "AAH/", tags: [{ key: "k", value: "v" }] };
    await post("call/CreateSecret", { ...created, clientRequestToken: "0".repeat(32) });
    const secretId = "bytes";

    assert.deepEqual(
      (await client.getSecretValue({ secretId })).secretBinary,
      Uint8Array.of(0, 1, 255),
    );
    const value = await post("call/GetSecretValue", { secretId });
    assert.deepEqual(
      [value.json["secretBinary"], value.headers["cache-control"]],
      ["AAH/", "no-store"],
    );
    const { json } = await post("call/DescribeSecret", { secretId });
    assert.deepEqual(json, await client.describeSecret({ secretId }));
    assert.match((await post("watch")).text, /^\{"heartbeat":/);
  });

  it("reports a denial with its code, request ID and decision ID", async () => {
    await client.createPrincipal({ principal: "user/powerless" });
    const { token = "" } = await client.createToken({ principal: "user/powerless" });
    const { status, json, headers } = await post(
      "call/ListSecrets",
      {},
      { headers: { cookie: await signIn(token) } },
    );

    assert.deepEqual(
      [status, json["code"], json["requestId"]],
      [403, "access_denied", headers["x-holdfast-request-id"]],
    );
    await client.explainDecision({ decisionId: String(json["decisionId"]) });
  });

  for (const [what, path, body, code] of [
    ["what is not JSON", "call/ListSecrets", "{", "malformed_request"],
    ["a field of the wrong type", "call/GetSecretValue", { secretId: 1 }, "malformed_request"],
    ["a missing field", "call/GetSecretValue", {}, "validation_failed"],
    ["a body over the limit", "call/ListSecrets", " ".repeat(600_000), "request_too_large"],
    ["an operation between nodes", "call/NoteAccesses", {}, "unknown_operation"],
    ["a stream as a call", "call/CreateBackup", {}, "unknown_operation"],
    ["a link for a script", "call/CreateConsoleLink", {}, "console_link_nested"],
    ["a provider that is not configured", "sso/start", { provider: "none" }, "sso_failed"],
    [
      "a port that is none",
      "sso/start",
      { provider: "a", cli: "1@example.com" },
      "malformed_request",
    ],
    [
      "a code that it did not issue",
      "sso/token",
      { code: "a", verifier: "b" },
      "unrecognized_client",
    ],
  ] as const) {
    it(`rejects ${what}`, async () => {
      assert.equal((await post(path, body)).json["code"], code);
    });
  }

  it("rejects a request that another page could have sent", async () => {
    for (const headers of [
      { "x-holdfast-console": undefined },
      { "sec-fetch-site": "same-site" },
      { "sec-fetch-site": "cross-site" },
      { origin: "https://127.0.0.1:1" },
      { origin: "null" },
    ]) {
      for (const path of ["call/WhoAmI", "sign-in", "sign-out", "sso/start"]) {
        assert.match(
          String((await post(path, {}, { headers })).json["message"]),
          /only from its own pages/,
        );
      }
    }
    const preflight = await post("call/WhoAmI", {}, { method: "OPTIONS" });
    assert.equal(preflight.headers["access-control-allow-origin"], undefined);
    assert.equal(
      (await post("call/WhoAmI", {}, { method: "GET" })).json["code"],
      "unknown_operation",
    );
    const origin = `https://127.0.0.1:${node.httpsPort}`;
    assert.equal((await post("call/WhoAmI", {}, { headers: { origin } })).status, 200);
  });

  it("renews the cookie for the user's requests, and not for background ones", async () => {
    const headers = { "x-holdfast-console": "background" };

    assert.match((await post("call/WhoAmI")).headers["set-cookie"]?.[0] ?? "", /Max-Age=1800;/);
    assert.equal((await post("call/WhoAmI", {}, { headers })).headers["set-cookie"], undefined);
  });

  it("accepts neither a link nor a cookie as a token of the API", async () => {
    const { url = "" } = await client.createConsoleLink();
    const [address, link = ""] = url.split("#link=");
    assert.equal(address, `https://127.0.0.1:${node.httpsPort}/console/`);

    for (const token of [link, link.replace("hfl_", "hfc_"), `hfc_${cookie.split("=")[1] ?? ""}`]) {
      using other = new HoldfastClient({ endpoints: [node.grpc], ca: node.tls.cert, token });
      await assert.rejects(other.whoAmI(), { code: "unrecognized_client" });
    }
  });

  it("is gone when the configuration switches it off", async () => {
    const path = join(node.folder, "config.json");
    const file = JSON.parse(readFileSync(path, "utf8")) as object;
    writeFileSync(path, JSON.stringify({ ...file, console: { enabled: false } }));
    await node.restart(() => undefined);

    assert.equal((await requestConsole(node, "/console/")).status, 404);
    assert.equal((await post("call/WhoAmI")).status, 404);
  });
});

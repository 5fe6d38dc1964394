// Outbound requests through a real proxy. Servers are on 127.0.0.2, since 127.0.0.1 is never
// proxied.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "mocha";
import { discoverKeys } from "../../src/core/api/auth/oidc-discovery.ts";
import { post } from "../../src/features/audit-shipping/collector.ts";
import { sendRequest } from "../../src/base/outbound-http.ts";
import { proxyFor } from "../../src/base/outbound-proxy.ts";
import { resolveS3Access, S3Store } from "../../src/features/backups/s3-store.ts";
import { functionRules } from "../../src/node/config/sections.ts";
import { routeTo } from "../../src/features/rotation/external/post.ts";
import { discoveryProblem } from "../../src/core/services/access/provider-check.ts";
import { functionAddress } from "../../src/core/services/outbound-hosts.ts";
import { checkUrl } from "../../src/features/webhooks/send.ts";
import {
  freePort,
  requireProgram,
  startServer,
  type RunningServer,
} from "../support/private-server.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { eventually, hangMs } from "../support/waiting.ts";

describe("outbound requests behind a proxy", () => {
  const opened: AsyncDisposable[] = [];
  let proxy: RunningServer;
  let [proxyHost, url, ca, caFile] = ["", "", "", ""];

  before(async function () {
    const program = requireProgram(this, {
      places: ["/usr/bin/tinyproxy"],
      install: "apt-get install tinyproxy-bin",
    });
    const folder = await temporaryFolder();
    const tls = await loopbackCertificate([
      { type: "ip", value: "127.0.0.2" },
      { type: "dns", value: "pinned.test" },
    ]);
    const server = createServer(tls, (request, response) => {
      const body = {
        issuer: url,
        jwks_uri: `${url}/keys`,
        agent: request.headers["user-agent"],
      };
      if (request.url === "/moved") response.writeHead(302, { location: "/" });
      if (request.url?.includes("list-type") === true) response.end("<ListBucketResult/>");
      else if (request.url !== "/silent") response.end(JSON.stringify(body));
    });
    await once(server.listen(0, "127.0.0.2"), "listening");
    [url, ca, caFile] = [
      `https://127.0.0.2:${(server.address() as AddressInfo).port}`,
      tls.cert,
      join(folder.path, "ca"),
    ];
    proxyHost = `127.0.0.1:${await freePort()}`;
    writeFileSync(caFile, ca);
    writeFileSync(
      join(folder.path, "conf"),
      `Listen 127.0.0.1\nPort ${proxyHost.slice(10)}\nBasicAuth me hunter2\nLogLevel Info\n`,
    );
    proxy = await startServer(program, ["-d", "-c", join(folder.path, "conf")], {
      ready: /Accepting connections/,
    });
    opened.push(proxy, folder, server);
  });

  afterEach(() => {
    delete process.env["HTTPS_PROXY"];
    delete process.env["NO_PROXY"];
  });
  after(() => Promise.all(opened.map((each) => each[Symbol.asyncDispose]())));

  const useProxy = (login = "me:hunter2"): string =>
    (process.env["HTTPS_PROXY"] = `http://${login}@${proxyHost}`);
  const get = (target: string, more = {}) =>
    sendRequest(target, { ca, signal: AbortSignal.timeout(hangMs), maxBytes: 1_024, ...more });
  const tunnels = (): number => proxy.said().split("CONNECT 127.0.0.2:").length;

  const clients: Record<string, () => Promise<unknown>> = {
    "a request": () => get(url),
    "a name with checked addresses": () =>
      get(url.replace("127.0.0.2", "pinned.test"), {
        addresses: [{ address: "127.0.0.2", family: 4 }],
      }),
    "OIDC discovery": () =>
      discoverKeys(
        { issuer: url, authorities: ca, thumbprints: [] },
        functionRules({ plainOnLoopback: false }),
      ),
    "the audit collector": async () => {
      assert.equal(await post({ url, ca }, Buffer.from("{}\n")), true);
    },
    S3: async () => {
      const access = await resolveS3Access(
        { endpoint: url, caFile },
        { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b" },
      );
      return new S3Store({ bucket: "b", key: "" }, access).list();
    },
  };
  for (const [name, call] of Object.entries(clients)) {
    it(`carry ${name}`, async () => {
      useProxy();
      const before = tunnels();

      await call();

      await eventually(
        () => tunnels() > before,
        () => proxy.said(),
      );
    });
  }

  it("blame the proxy without its password, and avoid it for NO_PROXY", async () => {
    useProxy("me:wrong-hunter");
    await assert.rejects(
      get(url),
      /^ProxyError: the proxy http:\/\/127.0.0.1:\d+ failed: .* HTTP 40[17] to the login in HTTPS_PROXY$/,
    );

    process.env["NO_PROXY"] = "example.com, 127.0.0.0/8";
    assert.equal((await get(url)).status, 200);
  });

  it("say what is wrong with a proxy that is not an HTTP URL", async () => {
    for (const setting of [`socks5://me:hunter2@${proxyHost}`, `http://me:hun#ter@${proxyHost}`]) {
      process.env["HTTPS_PROXY"] = setting;
      await assert.rejects(get(url), /^ProxyError: HTTPS_PROXY is not .* percent-encoded [a-z ]+$/);
    }
    assert.equal(
      proxyFor({ host: "fd00::2", port: 1 }, { HTTPS_PROXY: "p", NO_PROXY: "fd00:0::2" }),
      undefined,
    );
  });

  it("take a Windows login, and ALL_PROXY unless it is for SOCKS", () => {
    const proxy = (variables: Record<string, string>) =>
      proxyFor({ host: "127.0.0.2", port: 443 }, variables);

    const login = proxy({ HTTPS_PROXY: "http://CORP\\me:pw@127.0.0.3:3128" });
    assert.deepEqual([login?.username, login?.host], ["CORP%5Cme", "127.0.0.3:3128"]);
    assert.equal(proxy({ all_proxy: "127.0.0.3:1" })?.port, "1");
    assert.equal(proxy({ all_proxy: "127.0.0.3:1", HTTPS_PROXY: "127.0.0.3:2" })?.port, "2");
    assert.equal(proxy({ ALL_PROXY: "socks5://127.0.0.3:1" }), undefined);
  });

  it("verify the server, follow no redirect, and keep to the limits", async () => {
    useProxy();

    assert.match((await get(url)).body, /"agent":"holdfast\/\d/);
    assert.equal((await get(`${url}/moved`)).status, 302);
    await assert.rejects(get(url, { ca: undefined }), /self-signed/);
    await assert.rejects(
      get(url.replace("127.0.0.2", "other.test"), {
        addresses: [{ address: "127.0.0.2", family: 4 }],
      }),
      /altnames/,
    );
    await assert.rejects(get(url, { maxBytes: 10 }), /larger than/);
    await assert.rejects(get(`${url}/silent`, { signal: AbortSignal.timeout(100) }), /aborted/);
  });

  it("still check addresses, unless the allow-list names the host", async () => {
    useProxy();
    const address = { host: "127.0.0.2", port: 443, isPlain: false };

    await assert.rejects(
      routeTo(address, { plainOnLoopback: false, hosts: undefined }),
      /resolves to this machine/,
    );
    assert.equal(
      await routeTo(address, { plainOnLoopback: false, hosts: ["127.0.0.2"] }),
      undefined,
    );
  });
});

describe("NO_PROXY", () => {
  for (const [entry, host, isDirect] of [
    ["*", "a.example", true],
    ["example.com", "a.example.com", true],
    [".example.com", "example.com", true],
    ["example.com", "badexample.com", false],
    ["example.com:8443", "example.com", false],
    ["EXAMPLE.com:443", "example.com", true],
    ["10.0.0.0/8", "10.1.2.3", true],
    ["10.0.0.0/8", "11.1.2.3", false],
    ["2.3", "10.1.2.3", false],
    ["fd00::1", "fd00::1", true],
    ["[fd00::1]:443", "fd00::1", true],
    ["", "localhost", true],
    ["", "example.com.", false],
  ] as const) {
    it(`${isDirect ? "exempts" : "does not exempt"} ${host} with "${entry}"`, () => {
      assert.equal(
        proxyFor({ host, port: 443 }, { HTTPS_PROXY: "proxy:3128", NO_PROXY: entry }) === undefined,
        isDirect,
      );
    });
  }
});

describe("allow-lists", () => {
  it("are separate, and default to rotation.functionHosts", () => {
    const rules = functionRules(
      { plainOnLoopback: false, functionHosts: ["all.test"] },
      { webhookHosts: ["hook.test"], identityProviderHosts: ["idp.test"] },
    );
    const allowed = (url: string): boolean[] => [
      typeof functionAddress({ name: "f", url }, rules) !== "string",
      !("problem" in checkUrl(url, rules)),
      discoveryProblem(url, rules) === undefined,
    ];

    assert.deepEqual(
      ["all", "hook", "idp"].map((name) => allowed(`https://${name}.test/`)),
      [
        [true, false, false],
        [false, true, false],
        [false, false, true],
      ],
    );
    assert.match(JSON.stringify(checkUrl("https://all.test/", rules)), /outbound\.webhookHosts/);
  });
});

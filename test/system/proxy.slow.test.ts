// A region behind real nginx, configured as docs/operate/proxies.md says. nginx calls from
// 127.0.0.1, and each client from a loopback address of its own.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { connect, type IncomingHttpHeaders } from "node:http2";
import { request as httpsRequest } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { promisify } from "node:util";
import { Client, credentials, Metadata, status, type ServiceError } from "@grpc/grpc-js";
import { after, before, describe, it, type Context } from "mocha";
import { readNodeConfig, writeNodeConfig } from "../../cluster/local/node-config.ts";
import { nodePlaces } from "../../cluster/local/places.ts";
import { readRecipe } from "../../scripts/docs/recipes.ts";
import { publicService } from "../../src/contract/public-services.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { searchAudit } from "../../src/node/offline/audit-tools.ts";
import { defaultConnectionLimits } from "../../src/core/transport/tls-connections.ts";
import { requestConsole } from "../features/sign-in/console-request.ts";
import { asLocalhost } from "../support/as-localhost.ts";
import { hasHttp2Directive, nginxProgram, startNginx } from "../support/nginx-server.ts";
import { freePort, requireCondaProgram, type RunningServer } from "../support/private-server.ts";
import { signedCall } from "./https-call.ts";
import { PlainClient } from "./plain-client.ts";
import { sdkFor } from "./sdk-client.ts";
import { regionName, TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";
import { installLines } from "../../src/contract/install-line.ts";

interface Call {
  /** The address that the client calls from. */
  readonly from: string;
  /** `host:port`; nginx by default. */
  readonly to?: string;
  readonly secret: string;
  readonly forwardedFor?: string;
  readonly credential?: "wrong";
}

// They enable HTTP/2 with different directives.
describe("a region behind Debian's nginx", () => {
  nginxTests(nginxProgram);
});

describe("a region behind a current nginx", () => {
  nginxTests((test) => requireCondaProgram(test, "nginx", "nginx"));
});

function nginxTests(findProgram: (test: Context) => string): void {
  let region: TestRegion;
  let program: string;
  let nginx: RunningServer | undefined;
  const proxy = { grpc: "", https: "" };
  const opened: AsyncDisposable[] = [];

  before(async function () {
    program = findProgram(this);
    region = await TestRegion.open();
    opened.push(region);
    await region.fleet.stop();
    await region.fleet.ended();
    for (const [index, { id }] of region.nodes().entries()) {
      const file = nodePlaces(region.home, regionName, id).config;
      const { tls, limits, ...rest } = readNodeConfig(file);
      writeNodeConfig(file, {
        ...rest,
        trustedProxies: ["127.0.0.1"],
        tls: { ...tls, server: { ...tls.server, oldest: "TLSv1.2" } },
        limits: { ...limits, failedSignIns: { perMinute: 1, delayMs: 0 } },
        grpcServer: index === 0 ? "grpc-js" : "lean",
      });
    }
    await region.launch();
    proxy.grpc = `127.0.0.1:${await freePort()}`;
    proxy.https = `127.0.0.1:${await freePort()}`;
    await restartNginx();
  });

  after(async () => {
    await nginx?.[Symbol.asyncDispose]();
    for (const each of opened) await each[Symbol.asyncDispose]();
  });

  /** A new nginx has no idle connections, and considers every node healthy. */
  async function restartNginx(configuration = documentedConfiguration()): Promise<void> {
    await nginx?.[Symbol.asyncDispose]();
    nginx = await startNginx(program, region.home, configuration);
  }

  function documentedConfiguration(): string {
    const nodes = region.nodes();
    const { server } = nodePlaces(region.home, regionName, nodes[0]?.id ?? "");
    writeFileSync(join(region.home, "ca.pem"), region.ca);
    const upstreams = nodes.flatMap(({ grpc, https }) => [[grpc, new URL(https).host]]);
    const inOrder = [0, 1].flatMap((port) => upstreams.map((each) => each[port] ?? ""));
    const listen = hasHttp2Directive(program)
      ? readRecipe("cluster/proxies/nginx-listen.conf")
      : readRecipe("cluster/proxies/nginx-listen-old.conf");
    const listenFile = join(region.home, "holdfast-listen.conf");
    writeFileSync(listenFile, listen.replace("listen 8443", `listen ${proxy.grpc}`));
    return readRecipe("cluster/proxies/nginx.conf")
      .replace(/10\.0\.0\.\d+:\d+/g, () => inOrder.shift() ?? "")
      .replace("/etc/nginx/holdfast-listen.conf", listenFile)
      .replace("listen 443", `listen ${proxy.https}`)
      .replace("/etc/nginx/secrets.example.com.pem", server.cert)
      .replace("/etc/nginx/secrets.example.com.key", server.key)
      .replaceAll("/etc/nginx/holdfast-ca.pem", join(region.home, "ca.pem"))
      .replaceAll("secrets.example.com", "localhost");
  }

  /** Each puts a value, and resolves with "ok" or the name of the exception. */
  const putOver = {
    async grpc({ from, to = proxy.grpc, secret, forwardedFor, credential }: Call): Promise<string> {
      const method = publicService("SecretsManager")["PutSecretValue"];
      assert.ok(method !== undefined);
      const message = method.requestSerialize({
        secretId: secret,
        secretString: "x",
        clientRequestToken: randomUUID(),
      });
      const token = credential === "wrong" ? "hft_wrong" : region.environment["HOLDFAST_TOKEN"];
      const options = { ca: region.ca, localAddress: from };
      const session = connect(`https://${to}`, options);
      const stream = session.request({
        ":method": "POST",
        ":path": method.path,
        "content-type": "application/grpc",
        te: "trailers",
        authorization: `Bearer ${token ?? ""}`,
        ...(forwardedFor === undefined ? {} : { "x-forwarded-for": forwardedFor }),
      });
      const fields: IncomingHttpHeaders = {};
      const keep = (more: IncomingHttpHeaders): unknown => Object.assign(fields, more);
      stream.on("response", keep).on("trailers", keep);
      stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message])).resume();
      await once(stream, "close");
      session.close();
      return fields["grpc-status"] === "0" ? "ok" : String(fields["holdfast-error"]);
    },
    async https({ from, to = proxy.https, secret, forwardedFor, credential }: Call) {
      const signed = await signedCall(region, {
        operation: "PutSecretValue",
        body: JSON.stringify({
          SecretId: secret,
          SecretString: "x",
          ClientRequestToken: randomUUID(),
        }),
        ...(credential === "wrong" ? { secretAccessKey: "wrong" } : {}),
      });
      const headers = Object.fromEntries(signed.headers);
      if (forwardedFor !== undefined) headers["x-forwarded-for"] = forwardedFor;
      const { status, body } = await fetchFrom(from, `https://${to}/`, headers, signed.body);
      return status === 200 ? "ok" : (JSON.parse(body) as { __type: string }).__type;
    },
  };

  async function fetchFrom(
    localAddress: string,
    url: string,
    headers: Record<string, string> = {},
    body?: Uint8Array,
  ): Promise<{ readonly status: number | undefined; readonly body: string }> {
    const method = body === undefined ? "GET" : "POST";
    const options = { method, headers, localAddress, ca: region.ca, agent: false };
    const [response] = (await once(httpsRequest(url, options).end(body), "response")) as [
      IncomingMessage,
    ];
    return { status: response.statusCode, body: await text(response) };
  }

  /** nginx takes the nodes in turn: this reaches the leader, both followers and both servers. */
  async function onEachNode<T>(call: (index: number) => Promise<T>): Promise<T[]> {
    return [await call(0), await call(1), await call(2)];
  }

  async function secretWritableFrom(address: string): Promise<string> {
    const [client] = region.clients();
    const name = randomUUID();
    const Statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "secretsmanager:PutSecretValue",
      Resource: "*",
      Condition: { NotIpAddress: { "aws:SourceIp": address } },
    };
    await client?.call("CreateSecret", { name, clientRequestToken: randomUUID() });
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await client?.call("PutResourcePolicy", { secretId: name, resourcePolicy });
    return name;
  }

  async function auditedAddresses(dataDir: string, secret: string): Promise<unknown[]> {
    const paths = [`${dataDir}-audit`];
    const order = { kind: "search_audit", action: "PutSecretValue", limit: 100 } as const;
    const { lists } = await searchAudit({ ...order, secret, paths });
    return (lists?.["records"] ?? []).map((record) => record["sourceIPAddress"]);
  }

  async function throttledByAddress(): Promise<number> {
    const counts = region.nodes().map(async ({ https }) => {
      const { body } = await fetchFrom("127.0.0.1", `${https}/metrics`);
      return Number(/limit="failed_sign_ins_per_address"\} (\d+)/.exec(body)?.[1] ?? 0);
    });
    return (await Promise.all(counts)).reduce((sum, count) => sum + count);
  }

  const thrice = (outcome: string): string[] => [outcome, outcome, outcome];

  it("loads the configuration without a warning", () => {
    assert.ok(nginx !== undefined);
    assert.doesNotMatch(nginx.said(), /\[warn\]/);
  });

  for (const [network, port] of (["grpc", "https"] as const).entries()) {
    const put = (call: Call): Promise<string> => putOver[port](call);

    it(`${port}: policies and the audit log get the client's address on every node`, async () => {
      const secret = await secretWritableFrom("127.0.0.5");

      assert.deepEqual(await onEachNode(() => put({ from: "127.0.0.5", secret })), thrice("ok"));

      for (const { dataDir } of region.nodes()) {
        await until("the record", async () => (await auditedAddresses(dataDir, secret)).length > 0);
        assert.deepEqual([...new Set(await auditedAddresses(dataDir, secret))], ["127.0.0.5"]);
      }
    });

    it(`${port}: a client's own header counts neither through nginx nor directly`, async () => {
      const secret = await secretWritableFrom("127.0.0.5");
      const call = { from: "127.0.0.6", secret, forwardedFor: "127.0.0.5" };
      const nodes = region.nodes().map((node) => node[port].replace("https://", ""));

      const denied = thrice("AccessDeniedException");
      assert.deepEqual(await onEachNode(() => put(call)), denied);
      assert.deepEqual(await onEachNode((at) => put({ ...call, to: nodes[at] ?? "" })), denied);
    });

    it(`${port}: failed authentication is counted for each client, not for nginx`, async () => {
      const fail = (host: number): Promise<string[]> =>
        onEachNode(() =>
          put({ from: `127.0.${network + 1}.${host}`, secret: "none", credential: "wrong" }),
        );
      const earlier = await throttledByAddress();

      await fail(1);
      await fail(2);
      assert.equal(await throttledByAddress(), earlier);
      await fail(2);
      assert.equal(await throttledByAddress(), earlier + 3);
    });
  }

  it("does not open the metrics to the clients of a proxy on the same machine", async () => {
    const url = `https://${proxy.https}/metrics`;
    const forged = { "x-forwarded-for": "192.0.2.7" };

    // nginx appends 127.0.0.1, a trusted proxy: so this is a chain of two.
    const { body } = await fetchFrom("127.0.0.1", url, forged);

    assert.match(body, /MissingAuthenticationToken/);
  });

  it("serves the installer, which then downloads through the proxy", async () => {
    const { home } = region;
    const line = `${installLines(`https://${proxy.https}`, region.ca).join("\n")} --prefix here`;
    const env = { HOME: home, TMPDIR: home, PATH: process.env["PATH"] };

    const { stdout } = await promisify(execFile)("sh", ["-c", line], { cwd: home, env });

    assert.match(stdout, new RegExp(`from https://${proxy.https}\nInstalled holdfast`));
  });

  it("serves the AWS SDK and the client, with the largest value and a long error", async () => {
    const sdk = sdkFor(region, `https://${proxy.https}`);
    const token = region.environment["HOLDFAST_TOKEN"] ?? "";
    using client = new HoldfastClient({ endpoints: [proxy.grpc], token, ca: region.ca });
    const value = "v".repeat(65_536);

    await sdk.call("CreateSecret", { Name: "large", SecretString: value }).finally(() => {
      sdk.destroy();
    });

    assert.equal((await client.getSecretValue({ secretId: "large" })).secretString, value);
    for (const character of ["d", " ", "é"]) {
      const description = character.repeat(2_049);
      const tags = Array.from({ length: 20 }, (_, at) => ({ key: `${at}${description}` }));
      for (const more of [{}, { tags }]) {
        await assert.rejects(client.createSecret({ name: "long", description, ...more }), {
          code: "validation_failed",
          message: /must have length less than or equal to \d+(?:; and 20 more)?$/,
        });
      }
    }
    assert.doesNotMatch(nginx?.said() ?? "", /too big header/);
  });

  it("accepts TLS 1.2 only with forward secrecy and an AEAD cipher", async () => {
    const [node] = region.nodes();
    for (const address of [node?.grpc ?? "", new URL(node?.https ?? "").host]) {
      const cipherFor = async (ciphers: string): Promise<string> => {
        const port = Number(address.split(":")[1]);
        const options = { ca: region.ca, maxVersion: "TLSv1.2", ciphers } as const;
        const socket = connectTls({ host: "127.0.0.1", port, ...options });
        try {
          await once(socket, "secureConnect");
          return socket.getCipher().name;
        } finally {
          socket.destroy();
        }
      };

      assert.match(await cipherFor("ALL"), /^ECDHE-.*(?:GCM|CHACHA20)/);
      await assert.rejects(cipherFor("ALL:!ECDHE+AESGCM:!ECDHE+CHACHA20"), /handshake failure/);
    }
  });

  const access = () => ({ ca: region.ca, token: region.environment["HOLDFAST_TOKEN"] ?? "" });

  it("passes the console's largest batch without a temporary file", async () => {
    const to = { httpsPort: Number(proxy.https.split(":")[1]), tls: { cert: region.ca, key: "" } };
    const { headers } = await requestConsole(to, "/console/api/sign-in", {
      headers: { authorization: `Bearer ${access().token}` },
    });
    const changes = [{ name: "batch", action: "create" }];

    const response = await requestConsole(to, "/console/api/call/ChangeSecrets", {
      headers: { cookie: headers["set-cookie"]?.[0]?.split(";")[0] },
      body: JSON.stringify({ clientRequestToken: randomUUID(), changes }).padEnd(4 * 1024 * 1024),
    });

    assert.equal(response.status, 200, response.text);
    assert.doesNotMatch(nginx?.said() ?? "", /temporary file/);
  });

  /** Watches with plain grpc-js. Resolves at the first heartbeat. */
  async function plainWatch(): Promise<{ readonly ending: Promise<string> }> {
    const client = new Client(proxy.grpc, credentials.createSsl(Buffer.from(region.ca)), {
      ...asLocalhost,
      "grpc.use_local_subchannel_pool": 1,
    });
    const metadata = new Metadata();
    metadata.set("authorization", `Bearer ${access().token}`);
    const raw = (bytes: Buffer): Buffer => bytes;
    const path = "/holdfast.v1.Watch/Watch";
    const call = client.makeServerStreamRequest(path, raw, raw, Buffer.of(), metadata);
    const ending = once(call, "error").then(([error]) => {
      client.close();
      return status[(error as ServiceError).code];
    });
    await once(call, "data");
    return { ending };
  }

  /** Runs `interrupt` under a plain watch of each node, and checks that our client resumes. */
  async function endingsAfter(interrupt?: () => Promise<void>): Promise<string[]> {
    using client = new HoldfastClient({ endpoints: [proxy.grpc], ...access() });
    const name = randomUUID();
    const changes = client.watch({ namePrefixes: [name] });
    await changes.next();
    const watches = await onEachNode(plainWatch);

    await interrupt?.();
    const endings = await Promise.all(watches.map(({ ending }) => ending));

    const endpoints = region.nodes().map(({ grpc }) => grpc);
    using direct = new HoldfastClient({ endpoints, ...access() });
    await direct.createSecret({ name, secretString: "x" });
    for await (const { event } of changes) if (event?.name === name) return endings;
    return assert.fail("the client's watch ended");
  }

  it("ends a watch with a status before its connection reaches the maximum age", async () => {
    const recipe = documentedConfiguration();
    const minutes = (pattern: RegExp): number => Number(pattern.exec(recipe)?.[1]);
    // nginx keeps an idle connection for another minute, and grpc-js may close it 10% early.
    const oldest = minutes(/keepalive_time (\d+)m/) + 1 + minutes(/Watch (\d+)M/);
    assert.ok(oldest * 60_000 < 0.9 * defaultConnectionLimits.ageMs);
    await restartNginx(recipe.replace(/Watch \d+M/, "Watch 4S"));

    assert.deepEqual(await endingsAfter(), thrice("DEADLINE_EXCEEDED"));
  });

  it("sends a call to another node when one does not respond", async () => {
    await restartNginx();
    const leader = await region.fleet.waitLeader(regionName);
    const id = region.nodes().find((node) => node.id !== leader.id)?.id ?? "";
    using client = new PlainClient(proxy.grpc, access());

    await region.fleet.kill(id, "SIGSTOP");
    try {
      await onEachNode(() => client.call("ListSecrets", {}, 20_000));
      const ready = () => fetchFrom("127.0.0.1", `https://${proxy.https}/readyz`);
      for (const response of await onEachNode(ready)) assert.equal(response.status, 200);
    } finally {
      await region.fleet.kill(id, "SIGCONT");
    }
  });

  for (const [signal, ending] of [
    ["SIGTERM", "UNAVAILABLE"],
    ["SIGKILL", "INTERNAL"],
  ] as const) {
    it(`ends a watch with ${ending} after ${signal}, and the client resumes`, async () => {
      await region.fleet.waitReady();
      await restartNginx();

      const endings = await endingsAfter(async () => {
        await Promise.all(region.nodes().map(({ id }) => region.fleet.kill(id, signal)));
        await region.fleet.start();
        await region.fleet.waitReady();
      });

      assert.deepEqual(endings, thrice(ending));
    });
  }

  it("fails a call with UNAVAILABLE when no node runs", async () => {
    await region.fleet.stop();
    await region.fleet.ended();
    using client = new PlainClient(proxy.grpc, access());

    await assert.rejects(client.call("ListSecrets", {}), { code: status.UNAVAILABLE });
  });
}

// What an offline copy holds, when it may be used, and what deletes it.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { basename, join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { decryptCopy, listCopies, writeCopy } from "../../src/cli/run/offline-files.ts";
import { OfflineCopy, offlineCopyFor } from "../../src/cli/run/offline.ts";
import {
  HoldfastClient,
  HoldfastError,
  optionsFromEnvironment,
  type ClientOptions,
} from "../../src/client/client.ts";
import { NodeConnection } from "../../src/client/node-connection.ts";
import { defaultOffline } from "../../src/features/environments/shared/stages.ts";
import { parseDefinition } from "../../src/contract/environment-definition.ts";
import { storeAll } from "../support/defined-environment.ts";
import { SetClock } from "../support/set-clock.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { hangMs } from "../support/waiting.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

const warn = () => undefined;
const count = () => listCopies("").length;
const silent = {
  getEnvironment: () => Promise.reject(new Error("No response")),
} as unknown as HoldfastClient;

describe("an offline copy", () => {
  const original = process.env["XDG_CONFIG_HOME"] ?? "";
  let [node, options, config, home] = [] as unknown as [DevNode, ClientOptions, string, string];
  const environmentAt = (name = home) =>
    ({ name, folders: [name], definition: "required" }) as const;
  const pathOf = (name: string) => join(config, "holdfast", name);
  const define = (definition?: object) =>
    storeAll(node.client, { [`${home}.environment`]: definition, [`${home}KEY`]: "hunter2" });

  type Choices = Partial<ClientOptions & { name: string; overridden: string[] }>;
  async function load(
    mode: "online" | "offline",
    { name = home, overridden, ...own }: Choices = {},
  ) {
    const use = mode === "offline" ? "always" : "without a response";
    const copy = new OfflineCopy(
      { ...options, ...own },
      { environment: environmentAt(name), warn },
      use,
    );
    using client = new HoldfastClient(copy.clientOptions);
    await copy.load(client, { name, view: "sources", overridden });
    copy.save();
    return copy;
  }

  async function holdfast(line: string, token = options.token) {
    const environment = { ...node.environment, XDG_CONFIG_HOME: config, HOLDFAST_TOKEN: token };
    return (
      await runHoldfast(line.replace("HOME", home).split(" "), {
        environment,
        stdin: options.token,
      })
    ).exitCode;
  }

  /** A new user who may read the environment, and has a copy of it. */
  async function reader() {
    const principal = `user/${basename(config)}`;
    await node.client.createPrincipal({ principal });
    await node.client.putGrant({ holder: principal, level: "read", prefix: home });
    const { token = "" } = await node.client.createToken({ principal });
    await load("online", { token });
    return { principal, token };
  }

  before(async () => {
    node = await startDevNode();
    options = optionsFromEnvironment(node.environment);
    await storeAll(node.client, { "base/.environment": { offline: "7d" }, used: "a" });
  });
  beforeEach(async () => {
    config = mkdtempSync(join(node.folder, "app"));
    process.env["XDG_CONFIG_HOME"] = config;
    home = `${basename(config)}/`;
    await define({ offline: "7d" });
  });
  after(async () => {
    process.env["XDG_CONFIG_HOME"] = original;
    await node[Symbol.asyncDispose]();
  });

  it("is allowed for at most 30 days, and by default only in development", () => {
    const isValid = (offline: unknown) =>
      typeof parseDefinition("a/", JSON.stringify({ offline })) === "object";
    assert.deepEqual(["30d", "31d", "0s", "soon", ["7d"]].filter(isValid), ["30d"]);
    assert.deepEqual(["dev", "staging", "prod"].filter(defaultOffline), ["dev"]);
  });

  it("exists only while the environment's own definition allows it", async () => {
    await load("online");
    await load("offline");
    await define({ include: ["base/"] });
    await load("online");
    assert.equal(count(), 0);
  });

  it("is deleted, and not used, when the server no longer has the environment", async () => {
    await load("online");
    await define(undefined);
    await assert.rejects(load("online"), { code: "secret_not_found" });
    assert.equal(count(), 0);
  });

  it("holds no leased login, and no secret from outside the environment", async () => {
    const kept = [
      { name: `${home}KEY`, versionId: "1" },
      { name: "used", versionId: "1" },
    ];
    const withheld = [
      { name: "outside", versionId: "1" },
      { name: "used", versionId: "lease-abcdefg-4000000000-0000000001" },
    ];
    const read = (copy: OfflineCopy, value: (typeof kept)[number]) =>
      copy.read(
        { getSecretValue: () => Promise.resolve({ ...value, versionStages: [] }) },
        { secretId: value.name, versionId: value.versionId },
      );
    await define({ uses: ["used"], offline: "7d" });
    const online = await load("online");
    for (const value of [...kept, ...withheld]) await read(online, value);
    online.save();

    const offline = await load("offline");
    for (const value of kept) assert.equal((await read(offline, value)).name, value.name);
    for (const value of withheld) {
      await assert.rejects(read(offline, value), /not in the offline copy/);
    }
  });

  it("serves only its own identity, server, environment and overrides", async () => {
    await load("online", { overridden: ["KEY", "UNKNOWN"] });
    await load("offline", { overridden: ["KEY"] });
    await assert.rejects(load("offline"), /made with overrides for KEY,/);
    for (const other of [{ token: "other" }, { endpoints: ["127.0.0.1:9"] }, { name: "base/" }]) {
      await assert.rejects(load("offline", other), /no offline copy/);
    }
  });

  it("replaces a silent server only at the start, and only without other sources", async () => {
    const copyFor = (more: object, flags = {}) => {
      const sources = { environment: environmentAt(), from: [], prefixes: [], warn, ...more };
      return offlineCopyFor(options, sources as never, flags) ?? assert.fail();
    };
    await load("online");
    const copy = copyFor({});
    await copy.load(silent, {});
    await assert.rejects(copy.load(silent, {}), /No response/);
    for (const more of [{ from: ["used"] }, { prefixes: ["base/"] }]) {
      await assert.rejects(copyFor(more).load(silent, {}), /No response/);
      assert.throws(() => copyFor(more, { offline: true }), /--offline needs/);
    }
    assert.throws(() => copyFor({ environment: undefined }, { offline: true }), /--offline needs/);
  });

  it("is ruled out by a certificate error, but not by a proxy's error", async () => {
    const certificate = await loopbackCertificate();
    await using proxy = createSecureServer(certificate, (_, response) =>
      response.writeHead(403).end(),
    );
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const endpoint = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    let contacts = 0;
    const onContact = () => void (contacts += 1);

    using client = new HoldfastClient({
      endpoints: [endpoint],
      token: "a",
      ca: certificate.cert,
      onContact,
    });
    await assert.rejects(client.whoAmI());
    assert.equal(contacts, 0);
    const distrustful = new NodeConnection(endpoint, { ca: options.ca, onContact }, new SetClock());
    await distrustful.isReady(hangMs);
    distrustful.close();
    assert.equal(contacts, 1);
  });

  it("is ruled out if a node responds while the read waits for a silent one", async () => {
    await load("online");
    const responses = new EventEmitter();
    const onAnswer = () => void responses.emit("response");
    const sources = { environment: environmentAt(), warn };
    const copy = new OfflineCopy({ ...options, onAnswer }, sources, "without a response");
    const getEnvironment = () => once(responses, "response").then(() => silent.getEnvironment({}));

    await assert.rejects(copy.load({ getEnvironment } as never, {}), /No response/);
  });

  it("is the only source of run --offline", async () => {
    await load("online");
    const environment = { ...node.environment, XDG_CONFIG_HOME: config };

    const args = ["run", "--offline", "-e", home, "--env", "A=used", "--", "true"];
    assert.match((await runHoldfast(args, { environment })).stderr, /not in the offline copy/);
  });

  it("expires, also if the clock is set back", async () => {
    for (const days of [-8, 8]) {
      await load("online");
      const [file = assert.fail()] = listCopies("");
      writeCopy({ ...file, savedAt: file.savedAt + days * 86_400e3 }, decryptCopy(file) ?? "");
      await assert.rejects(load("offline"), /has expired/);
      assert.equal(count(), 0);
    }
  });

  it("is reported if it is damaged, and kept, as another process may be writing it", async () => {
    await load("online");
    writeFileSync(pathOf(`offline/${listCopies("")[0]?.name}`), "");
    await assert.rejects(load("offline"), /is damaged/);
    assert.equal(count(), 1);
  });

  it("is tried before an older one", () => {
    for (const savedAt of [1, 3, 2]) writeCopy({ name: `${savedAt}`, savedAt, periodMs: 1 }, "");
    assert.deepEqual(
      listCopies("").map(({ savedAt }) => savedAt),
      [3, 2, 1],
    );
  });

  it("is private and bounded, and is rejected after any change to its bytes or its name", () => {
    const file = { name: "a", savedAt: 1, periodMs: 1 };
    writeCopy(file, "hunter2");
    const bytes = readFileSync(pathOf("offline/a"));
    assert.deepEqual([decryptCopy(file), bytes.includes("hunter2")], ["hunter2", false]);
    for (const name of ["offline", "offline/a", "offline.key"]) {
      assert.equal(statSync(pathOf(name)).mode & 0o077, 0, name);
    }
    writeCopy(file, "hunter2");
    assert.notDeepEqual(readFileSync(pathOf("offline/a")), bytes, "the nonce is reused");

    writeFileSync(pathOf("offline/b"), bytes);
    assert.equal(decryptCopy({ ...file, name: "b" }), undefined);
    for (const [at, byte] of bytes.entries()) {
      writeFileSync(pathOf("offline/a"), Buffer.from(bytes).fill(byte ^ 1, at, at + 1));
      assert.equal(decryptCopy(file), undefined, `byte ${at}`);
    }
    writeFileSync(pathOf("offline.key"), "a damaged key is replaced");
    assert.throws(() => {
      writeCopy(file, "a".repeat(16 * 1024 * 1024));
    }, /larger than/);
  });

  it("outlasts an outage, but not a denial, and no copy outlasts a revoked token", async () => {
    for (const [code, awsType, left] of [
      ["no_leader", "", 2],
      ["access_denied", "AccessDeniedException", 1],
      ["unrecognized_client", "", 0],
    ] as const) {
      const [copy] = [await load("online"), await load("online", { name: "base/" })];
      copy.deleteIfDenied(new HoldfastError("", { code, awsType, requestId: "" }));
      assert.equal(count(), left, code);
    }
  });

  for (const [ending, line] of [
    ["revoke USER HOME", "run -e HOME -- true"],
    ["revoke USER HOME", "get KEY -e HOME"],
    ["offboard USER", "get KEY -e HOME"],
  ] as const) {
    it(`is deleted by ${line} after access ${ending}`, async () => {
      const { principal, token } = await reader();
      await holdfast(`access ${ending.replace("USER", principal)}`);
      assert.equal(count(), 1);
      assert.notEqual(await holdfast(line, token), 0);
      assert.equal(count(), 0);
    });
  }

  for (const [line, left, token] of [
    ["env update HOME --offline 1d --yes", 0],
    ["env update HOME --offline off --dry-run", 1],
    ["env delete HOME --yes", 0],
    ["env delete HOME --dry-run", 1],
    ["logout", 0],
    ["logout", 1, "another"],
    ["logout --all", 0, "another"],
  ] as const) {
    it(`${left ? "outlasts" : "is deleted by"} ${line} with ${token ?? "its"} token`, async () => {
      await load("online");
      assert.deepEqual([await holdfast(line, token), count()], [0, left]);
    });
  }

  for (const line of ["logout", "profile delete default", "login --token-stdin"]) {
    it(`of a profile is not kept or saved again after ${line} ends its sign-in`, async () => {
      const { principal, token } = await reader();
      const profiles = { default: { endpoint: options.endpoints.join(), principal, token } };
      writeFileSync(
        pathOf("profiles.json"),
        JSON.stringify({ version: 1, current: "default", profiles }),
        { mode: 0o600 },
      );
      const watching = await load("online", { token });
      assert.equal(count(), 2);
      assert.equal(await holdfast(line, ""), 0);
      watching.save();
      assert.equal(count(), 0);
    });
  }
});

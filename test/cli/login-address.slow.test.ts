// `holdfast login URL` against a real node, whose CA is private.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { closedPort } from "../support/private-server.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

describe("holdfast login with an address", () => {
  let node: DevNode;
  let home: string;
  const setting = (name: string) => node.environment[name] ?? assert.fail(name);
  const url = () => setting("AWS_ENDPOINT_URL_SECRETS_MANAGER");
  const token = () => `${setting("HOLDFAST_TOKEN")}\n`;

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(() => (home = mkdtempSync(join(node.folder, "home"))));

  function type(line: string, stdin = "", more = {}) {
    return runHoldfast(line.split(" "), {
      environment: { XDG_CONFIG_HOME: home, ...more },
      stdin,
      cwd: home,
    });
  }

  it("shows the CA's fingerprint, and asks for it once", async () => {
    const { fingerprint256 } = new X509Certificate(readFileSync(setting("HOLDFAST_CA_FILE")));

    const first = await type(`login ${url()}/console/`, `yes\n${token()}`);
    const second = await type(`login ${setting("HOLDFAST_ENDPOINT")}`, token());

    assert.ok(first.stderr.includes(`SHA-256 ${fingerprint256}\n`), first.stderr);
    assert.ok(first.stdout.startsWith(`Logged in to ${setting("HOLDFAST_ENDPOINT")} `));
    assert.deepEqual([second.exitCode, second.stderr], [0, ""]);
    assert.equal((await type("secret list")).exitCode, 0);
  });

  it("takes a colleague from the project file to a running program", async () => {
    await type(`login ${url()}`, `yes\n${token()}`);
    await type("setup shop");
    await type("set PORT=3000");
    const colleague = { XDG_CONFIG_HOME: join(home, "colleague") };

    assert.match(
      (await type("run true", "", colleague)).stderr,
      /not logged in: run "holdfast login"/,
    );
    const { stderr } = await type("login", `yes\nyes\n${token()}`, colleague);

    assert.ok(stderr.startsWith(`The project file names ${url()}.`), stderr);
    assert.equal((await type("run printenv PORT", "", colleague)).stdout, "3000\n");
  });

  it("says which line an existing project file lacks for a colleague's login", async () => {
    await type("setup cafe", "", node.environment);
    await type(`login ${url()}`, `yes\n${token()}`);

    const { stdout } = await type("setup cafe");

    assert.ok(stdout.includes(`add this line to it: server: ${url()}\n`), stdout);
  });

  it("lets a project file select a login, but not direct a token or replace a login", async () => {
    const other = {
      endpoint: `localhost:${closedPort}`,
      server: "https://localhost:1",
      token: "t",
    };
    const file = join(home, "holdfast/profiles.json");
    mkdirSync(join(home, "holdfast"));
    writeFileSync(
      file,
      JSON.stringify({ version: 1, current: "default", profiles: { default: other } }),
      { mode: 0o600 },
    );
    writeFileSync(join(home, "holdfast.yaml"), `version: 3\napplication: a/\nserver: ${url()}\n`);

    assert.match((await type("login", "", { HOLDFAST_TOKEN: token() })).stderr, /is not sent/);
    assert.match((await type("login --token-stdin", token())).stderr, /address was not accepted/);
    assert.match((await type("secret list")).stderr, /not logged in[^]*add --profile default/);
    await type("login", `yes\nyes\n${token()}`);
    const { exitCode, stderr } = await type("secret list");
    await type("logout");

    assert.match(stderr, /Using the profile .* because the project file names/);
    assert.equal(exitCode, 0);
    const stored = JSON.parse(readFileSync(file, "utf8")) as {
      current: string;
      profiles: Record<string, object>;
    };
    assert.deepEqual(stored.profiles[stored.current], other);
  });

  it("does not use the current profile if the project's server is mistyped", async () => {
    await type(`login ${url()}`, `yes\n${token()}`);
    const list = (text: string, flags = "") => {
      writeFileSync(join(home, "holdfast.yaml"), text);
      return type(`secret list${flags}`);
    };
    const head = "version: 3\napplication: a/\n";

    for (const line of ["server: localhost", `server: ${url()}/console/`, `sever: ${url()}`]) {
      assert.match(
        (await list(head + line)).stderr,
        /"server" must be .* without a user or a path/,
      );
      assert.equal((await list(head + line, " --profile default")).exitCode, 0);
    }
    const older = "# Later: version: 3, application: a/\nversion: 2\nenvironments:\n  server: a/\n";
    for (const text of [
      `${head}server: ${url()}\t# ours`,
      `${head}# server: a`,
      "server: a",
      older,
    ]) {
      assert.equal((await list(text)).exitCode, 0, text);
    }
  });

  it("stores nothing unless the CA is accepted", async () => {
    const { exitCode, stderr } = await type(`login ${url()}`, token());

    assert.match(stderr, /The CA was not accepted/);
    assert.doesNotMatch(stderr, /hft_/);
    assert.equal(exitCode, 2);
    assert.ok(!existsSync(join(home, "holdfast")));
  });

  it("says so if the CA is not the one that was accepted", async () => {
    await type(`login ${url()}`, `yes\n${token()}`);
    const [file = ""] = readdirSync(join(home, "holdfast/ca"));
    writeFileSync(join(home, "holdfast/ca", file), (await loopbackCertificate()).cert);

    assert.match((await type(`login ${url()}`, "no\n")).stderr, /not the one that you accepted/);
  });

  it("asks nothing about a CA that the system trusts", async () => {
    const system = { SSL_CERT_FILE: setting("HOLDFAST_CA_FILE") };

    const { exitCode, stderr } = await type(`login ${url()}`, token(), system);

    assert.deepEqual([exitCode, stderr], [0, ""]);
    assert.equal((await type("secret list", "", system)).exitCode, 0);
    assert.equal((await type("secret list")).exitCode, 3);
  });

  it("keeps the CA file, although Node.js trusts that CA in this shell", async () => {
    const HOLDFAST_CA_FILE = setting("HOLDFAST_CA_FILE");
    const extra = { NODE_EXTRA_CA_CERTS: HOLDFAST_CA_FILE };

    for (const shell of [{ ...extra, HOLDFAST_CA_FILE }, extra]) {
      assert.equal((await type(`login ${url()}`, token(), shell)).exitCode, 0);
      assert.equal((await type("secret list")).exitCode, 0);
    }
  });

  it("does not try to store a piped CA that the system trusts anyway", async () => {
    const SSL_CERT_FILE = setting("HOLDFAST_CA_FILE");
    await using ca = await open(SSL_CERT_FILE);
    const line = `login ${url()} --ca-file /proc/${process.pid}/fd/${ca.fd}`;

    const { exitCode, stderr } = await type(line, token(), { SSL_CERT_FILE });

    assert.equal(exitCode, 0, stderr);
  });

  it("names what it tried if nothing responds, and rejects what is no address", async () => {
    const closed = await type(`login https://127.0.0.1:${closedPort}`);

    assert.match(closed.stderr, /Cannot reach Holdfast at 127.0.0.1:\d+ \(ECONNREFUSED\)/);
    assert.equal(closed.exitCode, 3);
    for (const text of ["http://127.0.0.1", token().trim()]) {
      assert.match((await type(`login ${text}`)).stderr, /^Expected the console's address/);
    }
  });
});

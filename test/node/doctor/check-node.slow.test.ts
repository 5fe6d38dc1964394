import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { chmodSync, chownSync, copyFileSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { administratorOf, mintCredentials } from "../../../cluster/local/credentials.ts";
import { findFreePorts } from "../../../cluster/local/free-ports.ts";
import { hostAndPort } from "../../../src/base/host-and-port.ts";
import { epochMs, nodeId } from "../../../src/base/ids.ts";
import { loadConfiguration, type Configuration } from "../../../src/node/config/config.ts";
import { checkNode } from "../../../src/node/doctor/check-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { writeConfiguration } from "../../conformance/one-node-region.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { loopbackCertificate, type TestCertificate } from "../../support/test-certificates.ts";

describe("the doctor's checks of a node", () => {
  let folder: TemporaryFolder;
  let file: string;
  let tls: TestCertificate;
  let listen: Record<"grpc" | "https" | "peer", string>;
  const at = (name: string): string => join(folder.path, name);

  beforeEach(async () => {
    folder = await temporaryFolder();
    const [grpc = "", https = "", peer = ""] = (await findFreePorts(3)).map(
      (port) => `127.0.0.1:${port}`,
    );
    listen = { grpc, https, peer };
    tls = await loopbackCertificate();
    const administrator = administratorOf(mintCredentials("administrator"));
    file = await writeConfiguration(folder.path, { listen, tls, administrator });
  });

  afterEach(() => folder[Symbol.asyncDispose]());

  async function problems(changes: Partial<Configuration> = {}, now = Date.now()): Promise<string> {
    const disk = { reserveMiB: 0, lowSpaceMiB: 1 };
    const configuration = { ...loadConfiguration(file), disk, ...changes };
    const { findings } = await checkNode(configuration, epochMs(now));
    return findings
      .filter(({ status }) => status !== "ok")
      .map(({ status, check, message }) => `${status} ${check}: ${message}`)
      .join("\n");
  }

  it("finds nothing in a good configuration, and writes nothing", async () => {
    const before = readdirSync(folder.path);

    assert.equal(await problems(), "");
    assert.deepEqual(readdirSync(folder.path), before);
  });

  it("finds certificates that expire, have expired, or are not valid yet", async () => {
    const until = Date.parse(new X509Certificate(tls.cert).validTo);

    assert.match(await problems({}, until - 1_000), /warning certificates: The server .* expires/);
    assert.match(await problems({}, until), /error certificates: The server .* expired on/);
    assert.match(await problems({}, 0), /error certificates: The peer .* not valid before/);
  });

  it("finds a certificate of another node, for another name, or with another key", async () => {
    assert.match(await problems({ nodeId: nodeId("n2") }), /^error .* peer .* must be URI:.*n2/);
    assert.match(await problems({ hostNames: ["db.example"] }), /^warning .* not name db\.example/);
    copyFileSync(at("peer.key"), at("server.key"));
    assert.match(await problems(), /^error certificates: The server .* cannot be used: key/);
  });

  it("finds files that others can read", async () => {
    for (const name of ["root.key", "peer.key", "administrator.json"]) chmodSync(at(name), 0o644);

    const found = await problems();

    assert.match(found, /error file-modes: .*root\.key/);
    assert.match(found, /error file-modes: .*administrator\.json/);
    assert.match(found, /warning file-modes: .*peer\.key has mode 644/);
  });

  it("finds a data directory that cannot be made", async () => {
    const dataDir = join(at("root.key"), "data");

    assert.match(await problems({ dataDir }), /^error disk: Cannot write to .*data \(ENOTDIR\)/);
  });

  it("finds a port that is in use, or given twice", async () => {
    const server = createServer().listen(hostAndPort(listen.https));
    await once(server, "listening");
    const found = await problems({ listen: { ...listen, peer: listen.grpc } });
    server.close();

    assert.match(found, /error ports: .* the port is in use; .* listen\.https/);
    assert.match(found, /error ports: listen\.grpc and listen\.peer are the same/);
  });

  it("tries the key program", async () => {
    const using = (script: string): Promise<string> =>
      problems({ unseal: [{ kind: "command", program: ["sh", "-c", script], timeoutMs: 60_000 }] });

    assert.equal(await using("cat"), "");
    assert.match(await using("exit 3"), /^warning key-program: .* exit code 3\.$/);
  });

  it("names the key of a configuration that does not load, and exits with 1", async () => {
    writeFileSync(file, '{"clusterId": 5}');

    const { exitCode, stdout } = await runHoldfast(["doctor", "--data-dir", folder.path], {});

    assert.equal(exitCode, 1);
    assert.match(stdout, /^error +configuration +.*clusterId must be of type string[^]*1 error, 0/);
  });

  it("checks as the node's user when root runs it", async function () {
    if (process.geteuid?.() !== 0) this.skip();
    for (const name of ["", ...readdirSync(folder.path)]) chownSync(at(name), 54_321, 54_321);
    const doctor = () => runHoldfast(["doctor", "--config", file], {});

    const owned = await doctor();
    chownSync(at("peer.key"), 0, 0);

    assert.equal(owned.exitCode, 0, owned.stdout + owned.stderr);
    assert.match(owned.stdout, /skipped +connection .* the node is not running/);
    assert.match((await doctor()).stdout, /tls\.peer\.key names .* cannot be read \(EACCES\)/);
  });
});

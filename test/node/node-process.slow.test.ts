// The process of a node, as a supervisor starts it: what it refuses to be told, and its signals.
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { after, before, describe, it } from "mocha";
import assert from "node:assert/strict";
import { packageFolder } from "../../src/base/package-folder.ts";
import { ConfigurationError } from "../../src/base/configuration-error.ts";
import { administratorOf, mintCredentials } from "../../cluster/local/credentials.ts";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { requireKnownAuthorities, requireSafeSettings } from "../../src/node/preflight.ts";
import { writeConfiguration } from "../conformance/one-node-region.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { loopbackCertificate, type TestCertificate } from "../support/test-certificates.ts";

describe("requireSafeSettings", () => {
  it("refuses what lets somebody look in, and never repeats a value", () => {
    const refused: readonly Partial<Parameters<typeof requireSafeSettings>[0]>[] = [
      { execArgv: ["--inspect"] },
      { execArgv: ["--inspect-brk=0.0.0.0:9229"] },
      { execArgv: ["--heapsnapshot-signal=SIGUSR2"] },
      { execArgv: ["--report-on-signal"] },
      { execArgv: ["--insecure-http-parser"] },
      { execArgv: ["--tls-keylog=/tmp/topsecret"] },
      { env: { NODE_OPTIONS: "--max-old-space-size=512 --inspect_port=1" } },
      { env: { NODE_OPTIONS: '"--report-on-fatalerror"' } },
      { env: { NODE_TLS_REJECT_UNAUTHORIZED: "0" } },
      { env: { SSLKEYLOGFILE: "/tmp/topsecret" } },
      { env: { NODE_DEBUG: "http,tls" } },
      { inspectorUrl: "ws://127.0.0.1:9229/topsecret" },
    ];
    for (const settings of refused) {
      assert.throws(
        () => {
          requireSafeSettings({ execArgv: [], env: {}, ...settings });
        },
        (error: Error) =>
          error instanceof ConfigurationError && !error.message.includes("topsecret"),
        JSON.stringify(settings),
      );
    }
  });

  it("refuses authorities that the configuration does not allow", () => {
    const env = { NODE_EXTRA_CA_CERTS: "/tmp/topsecret" };
    requireKnownAuthorities({ env }, { extraAuthorities: "trusted" });
    requireKnownAuthorities({ env: {} }, { extraAuthorities: "refused" });
    assert.throws(() => {
      requireKnownAuthorities({ env }, { extraAuthorities: "refused" });
    }, ConfigurationError);
  });

  it("takes everything else", () => {
    requireSafeSettings({
      execArgv: ["--enable-source-maps", "--secure-heap=65536"],
      env: { NODE_OPTIONS: "--max-old-space-size=512", NODE_TLS_REJECT_UNAUTHORIZED: "1" },
    });
  });
});

describe("the process of a node", () => {
  let folder: TemporaryFolder;
  let config: string;
  let tls: TestCertificate;
  let port: number;
  const children: ChildProcess[] = [];

  before(async () => {
    folder = await temporaryFolder();
    tls = await loopbackCertificate();
    const [grpc, https, peer] = (await findFreePorts(3)).map((each) => `127.0.0.1:${String(each)}`);
    port = Number((https ?? "").split(":")[1]);
    config = await writeConfiguration(folder.path, {
      listen: { grpc: grpc ?? "", https: https ?? "", peer: peer ?? "" },
      tls,
      administrator: administratorOf(mintCredentials("administrator")),
    });
    const told = JSON.parse(readFileSync(config, "utf8")) as object;
    writeFileSync(config, JSON.stringify({ ...told, logLevel: "info" }));
  });

  after(async () => {
    for (const child of children) child.kill("SIGKILL");
    await folder[Symbol.asyncDispose]();
  });

  function start(env: Readonly<Record<string, string>> = {}): ChildProcess {
    const program = join(packageFolder(), "dist/src/server/main.js");
    const child = spawn(process.execPath, [program, "--config", config], {
      env: { PATH: process.env["PATH"], ...env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    children.push(child);
    return child;
  }

  /** Resolves with all that it said by then. */
  function said(child: ChildProcess, sentence: string): Promise<string> {
    return new Promise((resolve, reject) => {
      let text = "";
      const take = (chunk: Buffer): void => {
        text += chunk.toString();
        if (text.includes(sentence)) resolve(text);
      };
      child.stdout?.on("data", take);
      child.stderr?.on("data", take);
      child.once("exit", () => {
        reject(new Error(`It ended, and said: ${text}`));
      });
    });
  }

  async function shownTo(ca: string): Promise<string> {
    const socket = connect({ port, host: "127.0.0.1", ca });
    await once(socket, "secureConnect");
    const { fingerprint256 } = socket.getPeerCertificate();
    socket.destroy();
    return fingerprint256;
  }

  it("ends with 78 when it is told to let somebody look in", async () => {
    const child = start({ NODE_TLS_REJECT_UNAUTHORIZED: "0" });
    const [exitCode] = (await once(child, "exit")) as [number];
    assert.equal(exitCode, 78);
  });

  it("ends with 78 for a missing file until it has data, and then with 75", async () => {
    const key = join(folder.path, "root.key");
    const exitCodeWithoutKey = async (): Promise<unknown> => {
      renameSync(key, `${key}.unmounted`);
      const [exitCode] = (await once(start(), "exit")) as [number];
      renameSync(`${key}.unmounted`, key);
      return exitCode;
    };
    assert.equal(await exitCodeWithoutKey(), 78);
    const child = start();
    await said(child, "The node is listening");
    child.kill();
    await once(child, "exit");

    assert.equal(await exitCodeWithoutKey(), 75);
  });

  it("logs no field twice, which strict readers of JSON reject", async () => {
    const child = start();
    const lines = (await said(child, "The node is listening")).split("\n");
    child.kill();
    await once(child, "exit");

    const line = lines.find((each) => each.includes("The node is listening")) ?? "";
    assert.match(line, /"nodeId":.*"region":/);
    assert.equal(JSON.stringify(JSON.parse(line)), line);
  });

  it("never runs with an inspector, however early SIGUSR1 comes", async () => {
    const child = start();
    let text = "";
    child.stderr?.on("data", (chunk: Buffer) => (text += chunk.toString()));
    const signals = setInterval(() => child.kill("SIGUSR1"), 5);
    const answers = said(child, "The node is listening").then(
      () => true,
      () => false,
    );
    const isUp = await answers.finally(() => {
      clearInterval(signals);
    });

    assert.ok(!isUp || !text.includes("Debugger"), text);
    child.kill("SIGKILL");
    if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
  });

  it("opens no inspector on SIGUSR1, and takes new certificates on SIGHUP", async () => {
    const child = start();
    await said(child, "The node is listening");
    const before = await shownTo(tls.cert);
    const next = await loopbackCertificate();
    writeFileSync(join(folder.path, "server.crt"), next.cert);
    writeFileSync(join(folder.path, "server.key"), next.key);

    const heard = said(child, "A new server certificate is in use");
    child.kill("SIGUSR1");
    child.kill("SIGHUP");

    assert.doesNotMatch(await heard, /Debugger/);
    assert.notEqual(await shownTo(next.cert), before);
    child.kill("SIGTERM");
    const [exitCode] = (await once(child, "exit")) as [number];
    assert.equal(exitCode, 0);
  });
});

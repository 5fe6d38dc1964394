// Both shipped HAProxy files, in real HAProxy, after a region was recovered from one survivor. The
// survivor has the address that ends in 12 in both files, and no other node runs.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { after, before, describe, it } from "mocha";
import { readRecipe } from "../../scripts/docs/recipes.ts";
import { holdfastProgram, runHoldfast } from "../cli/run-holdfast.ts";
import { ownHost, startNode } from "../release/initialized-node.ts";
import { haproxyProgram } from "../support/haproxy-server.ts";
import { Server } from "../support/server-machine.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";

const balancers = [
  { file: "haproxy-standby.cfg", host: ownHost(5), survivor: "us2" },
  { file: "haproxy-sites.cfg", host: ownHost(6), survivor: "ohio" },
];

describe("a region that is on hold after a recovery", () => {
  const cleanUp: (() => unknown)[] = [];
  const proxies = new Map<string, Server>();
  let environment: Readonly<Record<string, string>>;
  let caFile: string;

  async function holdfast(line: string, host = ownHost(12)): Promise<string> {
    const options = { environment: { ...environment, HOLDFAST_ENDPOINT: `${host}:7400` } };
    const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), options);
    assert.equal(exitCode, 0, stdout + stderr);
    return stdout;
  }

  before(async function () {
    const haproxy = haproxyProgram(this);
    const folder = await temporaryFolder();
    cleanUp.push(() => folder[Symbol.asyncDispose]());
    const dataDir = join(folder.path, "node");
    caFile = join(dataDir, "tls/ca.pem");
    const hostNames = balancers.map(({ host }) => host).join();
    const init = `init --region us-east-1 --advertise ${ownHost(12)} --host-name ${hostNames}`;
    {
      await using original = await startNode(holdfastProgram, dataDir, init.split(" "));
      environment = original.environment();
      await holdfast("set -e shop/ PORT=3000");
    }
    const inspection = await holdfast(`cluster inspect --data-dir ${dataDir}`);
    const [clusterId] = /[\da-f-]{36}/.exec(inspection) ?? assert.fail(inspection);
    await holdfast(`cluster force-new-cluster --data-dir ${dataDir} --yes-i-typed ${clusterId}`);
    const recovered = await startNode(holdfastProgram, dataDir, init.split(" "));
    cleanUp.push(() => recovered[Symbol.asyncDispose]());

    for (const { file, host } of balancers) {
      const configuration = readRecipe(`cluster/proxies/${file}`)
        .replaceAll(/10\.\d\.0\.(\d+)/g, (_, last) => (last === "5" ? host : ownHost(Number(last))))
        .replace(/ca-file \S+/, `ca-file ${caFile}`);
      writeFileSync(join(folder.path, file), configuration);
      const proxy = new Server(spawn(haproxy, ["-db", "-f", join(folder.path, file)]));
      cleanUp.push(() => proxy.stop("SIGKILL"));
      proxies.set(file, proxy);
    }
  });

  after(async () => {
    for (const step of cleanUp.toReversed()) await step();
  });

  /** HAProxy assumes that a server is up until its first check has failed. */
  async function awaitChecks(file: string, survivor: string): Promise<Server> {
    const proxy = proxies.get(file) ?? assert.fail(file);
    const servers = readRecipe(`cluster/proxies/${file}`).matchAll(/^ +server (\S+)/gm);
    for (const [, name] of servers) {
      if (name === `${survivor}-ready`) continue;
      await proxy.printed(new RegExp(`holdfast/${name} is DOWN`));
    }
    return proxy;
  }

  for (const { file, host, survivor } of balancers) {
    it(`serves reads and writes through ${file}`, async () => {
      await awaitChecks(file, survivor);

      assert.equal(await holdfast("get PORT -e shop/", host), "3000");
      await holdfast(`set -e shop/ PROXY=${file}`, host);
      assert.equal(await holdfast("get PROXY -e shop/"), file);
    });
  }

  const itConcurrently = sideBySide(balancers.length);
  for (const { file, host, survivor } of balancers) {
    itConcurrently(`keeps no client on the old process after a reload of ${file}`, async () => {
      const proxy = await awaitChecks(file, survivor);
      const socket = connect({ host, port: 7401, ca: readFileSync(caFile) });
      // After a first request, the node keeps an idle connection open for a minute.
      socket.write(`GET /healthz HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
      await once(socket, "data");
      // HAProxy may close the connection with a reset.
      socket.on("error", () => undefined);

      // A reload sends this signal to the old process.
      proxy.child.kill("SIGUSR1");

      await until("the old process has ended", () => proxy.child.exitCode !== null);
      await proxy.exited;
      assert.match(proxy.output, /hard-stopped \(1 remaining conns will be closed\)/);
    });
  }
});

// The command line reaches a node through HTTPS_PROXY, if it cannot reach the node directly.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";

/** No client sends a request for 127.0.0.1 to a proxy. */
const host = "127.0.0.2";
/** Nothing listens here, as if a firewall rejected the direct connection. */
const blocked = `${host}:1`;

describe("a command with HTTPS_PROXY", () => {
  let node: DevNode;
  let requests: string[];
  const proxy = createServer().on("connect", ({ url, headers }, client) => {
    requests.push(`${url} ${headers["proxy-authorization"]}`);
    const server = connect(Number(node.environment["HOLDFAST_ENDPOINT"]?.split(":")[1]), host);
    for (const each of [client, server]) each.on("error", () => undefined);
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    client.pipe(server).pipe(client);
  });

  function status(variables: Record<string, string>) {
    const HTTPS_PROXY = `http://ann:p%40ss@127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const environment = { ...node.environment, HTTPS_PROXY, ...variables };
    return runHoldfast(["status"], { environment });
  }

  before(async () => {
    node = await startDevNode({ host });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
  });
  after(async () => {
    proxy.close();
    await node[Symbol.asyncDispose]();
  });
  beforeEach(() => (requests = []));

  it("uses the proxy, with its login, if the direct connection fails", async () => {
    const { exitCode, stderr } = await status({ HOLDFAST_ENDPOINT: blocked });
    assert.equal(exitCode, 0, stderr);
    assert.deepEqual(new Set(requests), new Set([`${blocked} Basic ${btoa("ann:p@ss")}`]));
  });

  it("does not use the proxy if the direct connection works", async () => {
    assert.equal((await status({})).exitCode, 0);
    assert.deepEqual(requests, []);
  });

  it("does not use the proxy for a host in NO_PROXY", async () => {
    assert.equal((await status({ HOLDFAST_ENDPOINT: blocked, NO_PROXY: host })).exitCode, 3);
    assert.deepEqual(requests, []);
  });
});

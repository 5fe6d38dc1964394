// The limits of the installer's routes, each made small, on a plain HTTP server.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createReadStream, truncateSync, writeFileSync } from "node:fs";
import { createServer, get, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { describe, it } from "mocha";
import type { LimitName } from "../../../src/contract/limit-names.ts";
import { TrustedProxies } from "../../../src/core/api/auth/client-address.ts";
import { installerLimits, InstallerRoutes } from "../../../src/features/installer/routes.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { until } from "../../support/waiting.ts";

const bytes = 1024 * 1024;
/** The clock stands still, so a download gets its first chunk and then waits for its rate. */
const starved = { bytes: { capacity: 1, perSecond: bytes } };

async function serve(limits: Partial<typeof installerLimits>) {
  const folder = await temporaryFolder();
  const path = join(folder.path, "file");
  const file = {
    platform: "",
    name: "file",
    open: () => createReadStream(path, { highWaterMark: 128 * 1024 }),
    checksum: "1",
    bytes,
  };
  writeFileSync(path, "");
  truncateSync(path, bytes);
  const time = { nowMs: 0, stepMs: 0 };
  const hits: LimitName[] = [];
  const routes = new InstallerRoutes({
    files: { find: () => Promise.resolve(file) },
    writeScript: () => Promise.resolve("script"),
    proxies: new TrustedProxies(["127.0.0.1"]),
    clock: { monotonicMs: () => (time.nowMs += time.stepMs) },
    limits: { ...installerLimits, ...limits },
    onLimit: (limit) => hits.push(limit),
  }).list();
  const server = createServer((request, response) => {
    void routes[request.url === "/install.sh" ? 0 : 1]?.[1](request, response);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return {
    time,
    hits,
    async request(from: string, path = "/install/1/file"): Promise<IncomingMessage> {
      const headers = { "x-forwarded-for": from };
      const sent = get({ host: "127.0.0.1", port, path, headers, agent: false });
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      return response.on("error", () => undefined);
    },
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await folder[Symbol.asyncDispose]();
    },
  };
}

describe("the limits of the installer's routes", () => {
  it("limit the requests of one address, and not those of another", async () => {
    await using node = await serve({ requestsPerAddress: { capacity: 1, perSecond: 1 } });
    await node.request("127.0.0.2", "/install.sh");

    assert.equal((await node.request("127.0.0.2")).statusCode, 429);
    assert.equal((await node.request("127.0.0.3")).statusCode, 200);
    assert.deepEqual(node.hits, ["installer_rate"]);
  });

  it("limit the requests of all addresses", async () => {
    await using node = await serve({ requests: { capacity: 1, perSecond: 1 } });
    await node.request("127.0.0.2", "/install.sh");

    assert.equal((await node.request("127.0.0.3", "/install.sh")).statusCode, 429);
  });

  it("limit the downloads in progress for one address", async () => {
    await using node = await serve({ ...starved, downloadsPerAddress: 1 });
    await node.request("127.0.0.2");

    assert.equal((await node.request("127.0.0.2")).statusCode, 429);
    assert.equal((await node.request("127.0.0.3")).statusCode, 200);
    assert.deepEqual(node.hits, ["downloads_per_address"]);
  });

  it("give the place of a client that has left to the next one", async () => {
    await using node = await serve({ ...starved, downloads: 1 });
    const first = await node.request("127.0.0.2");
    assert.equal((await node.request("127.0.0.3")).statusCode, 429);
    assert.deepEqual(node.hits, ["downloads"]);

    first.destroy();

    await until("it is served", async () => (await node.request("127.0.0.3")).statusCode === 200);
  });

  it("send the rest of a file as its rate allows", async () => {
    await using node = await serve(starved);
    const response = await node.request("127.0.0.2");

    node.time.stepMs = 1_000;

    assert.equal((await buffer(response)).length, bytes);
  });

  for (const limit of ["stalledMs", "downloadMs"]) {
    it(`cut a download after ${limit}`, async () => {
      await using node = await serve({ ...starved, [limit]: 50 });

      await assert.rejects(node.request("127.0.0.2").then(buffer), { code: "ECONNRESET" });

      assert.deepEqual(node.hits, ["download_time"]);
    });
  }
});

import assert from "node:assert/strict";
import { statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { rootCertificates } from "node:tls";
import { afterEach, beforeEach, describe, it } from "mocha";
import { systemClock } from "../../src/base/clock.ts";
import { NodeConnection } from "../../src/client/node-connection.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { readRegionCas, storeRegionCas, withRegionCas } from "../../src/client/region-cas.ts";
import { serveRegion, token } from "../support/grpc-region.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { hangMs, until } from "../support/waiting.ts";

const pem = (...bodies: readonly string[]): string =>
  bodies
    .map((body) => `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`)
    .join("");

describe("the CAs that a region reports", () => {
  let folder: Awaited<ReturnType<typeof temporaryFolder>>;
  let file: string;

  beforeEach(async () => {
    folder = await temporaryFolder();
    file = join(folder.path, "cas/region.json");
    storeRegionCas(file, "first", pem("active", "standby"));
  });

  afterEach(() => folder[Symbol.asyncDispose]());

  it("are added only to a bundle that has one of them", () => {
    assert.equal(withRegionCas(pem("own", "active"), file), pem("own", "active", "standby"));
    assert.equal(withRegionCas(pem("own"), file), pem("own"));
  });

  it("stay untrusted once they are retired, whatever their line breaks", () => {
    for (const bundle of [pem("standby"), pem("standby"), undefined]) {
      storeRegionCas(file, "later", bundle);
      assert.equal(withRegionCas(pem("own", "act\r\nive"), file), pem("own", "standby"));
    }
  });

  it("are private, limited in number, and ignored in an unknown format", () => {
    assert.deepEqual([statSync(dirname(file)).mode & 0o77, statSync(file).mode & 0o77], [0, 0]);
    storeRegionCas(file, "many", pem(...Array.from({ length: 257 }, (_, at) => `ca${at}`)));
    assert.equal(readRegionCas(file).current.length, 256);
    writeFileSync(file, JSON.stringify({ version: 2, current: pem("active") }));
    assert.deepEqual(readRegionCas(file).current, []);
  });

  it("reach a client that is already running", async () => {
    await using region = await serveRegion(() => Promise.resolve({}));
    const [ca = "", caFile] = [rootCertificates[0], join(folder.path, "ca.pem")];
    writeFileSync(caFile, ca);
    const node = new NodeConnection(
      region.endpoint,
      { ca, caFile, regionCasFile: file },
      systemClock,
    );
    assert.equal(await node.isReady(hangMs), false);

    storeRegionCas(file, "both", `${ca}\n${region.ca}`);

    await until("it trusts the region", () => node.isReady(100));
    node.close();
  });

  it("are not taken from a region on hold", async () => {
    let isOnHold = true;
    const respond = () => Promise.resolve({ caBundle: pem("reported") });
    await using region = await serveRegion(respond, { isOnHold: () => isOnHold });
    const access = { endpoints: [region.endpoint], ca: region.ca, token, regionCasFile: file };
    using client = new HoldfastClient({ ...access, deadlineMs: hangMs });
    for (isOnHold of [true, false]) {
      await client.whoAmI({});
      assert.equal(readRegionCas(file).current.join().includes("reported"), !isOnHold);
    }
  });
});

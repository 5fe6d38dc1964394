// One running node, whose files each test breaks and then puts back. restart-oracle.slow.test.ts
// shows that each of these changes does ruin a restart.
import assert from "node:assert/strict";
import { chmodSync, existsSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { after, afterEach, before, describe, it } from "mocha";
import type { HoldfastClient } from "../../src/client/client.ts";
import { systemClock } from "../../src/base/clock.ts";
import { readConfiguration } from "../../src/node/config/config.ts";
import { checkStart } from "../../src/node/start-check.ts";
import { breakages, harmlessChanges } from "../core/health/breakages.ts";
import { WholeNodeSite } from "../core/health/whole-node-drills.ts";

describe("a member's trial of its next start", () => {
  let site: WholeNodeSite;
  let client: HoldfastClient;
  let originals: ReadonlyMap<string, Buffer>;

  function readFiles(): ReadonlyMap<string, Buffer> {
    const entries = readdirSync(site.whole.folder, { withFileTypes: true });
    const names = entries.filter((each) => each.isFile()).map(({ name }) => name);
    return new Map(names.map((name) => [name, readFileSync(site.files.at(name))]));
  }

  before(async () => {
    site = await WholeNodeSite.start();
    client = site.client();
    originals = readFiles();
  });

  afterEach(() => {
    const { files } = site;
    if (existsSync(files.at("floor"))) renameSync(files.at("floor"), files.at("rows/floor"));
    for (const name of ["abandoned", "distrusted"]) {
      rmSync(files.at(`rows/${name}`), { force: true });
    }
    for (const [name, content] of originals) {
      files.write(name, content);
      chmodSync(files.at(name), 0o600);
    }
  });

  after(async () => {
    client.close();
    await site[Symbol.asyncDispose]();
  });

  /** One line for each finding of the three checks that is not ok. */
  async function findings(): Promise<string> {
    return (await client.checkHealth()).findings
      .filter(({ check = "" }) => ["restart", "certificates", "unsealing"].includes(check))
      .filter(({ status }) => status !== "ok")
      .map(({ status = "", check = "", message = "" }) => `${status} ${check} ${message}`)
      .join("\n");
  }

  for (const { when, check, says, cause } of breakages) {
    it(`fails when ${when}`, async () => {
      await cause(site.files);

      assert.match(await findings(), new RegExp(`^error ${check} n1: .*${says.source}`, "m"));
    });
  }

  it("names the data directory in use if the configured one is mistyped", async () => {
    site.files.configure({ dataDir: "rwos", start: undefined });

    assert.match(await findings(), /Correct "dataDir": the node is running on .*rows/);
  });

  for (const [when, change] of Object.entries(harmlessChanges)) {
    it(`passes when ${when}`, async () => {
      await change(site.files);

      assert.equal(await findings(), "");
    });
  }

  it("fails when another program has a port that the configuration now names", async () => {
    const neighbour = createServer().listen(0, "127.0.0.1");
    await once(neighbour, "listening");
    const https = `127.0.0.1:${(neighbour.address() as AddressInfo).port}`;
    site.files.configure({ listen: { ...site.files.configuration.listen, https } });

    const found = await findings().finally(() => neighbour.close());

    assert.match(found, /^error restart .* the port is in use/);
  });

  it("fails when the process trusts CAs that the configuration does not allow", async () => {
    const load = () => readConfiguration(site.files.at("config.json"));
    const env = { NODE_EXTRA_CA_CERTS: "ca.pem" };

    const [problem] = await checkStart(load, { now: systemClock.now(), env, running: "elsewhere" });

    assert.match(String(problem?.message), /while NODE_EXTRA_CA_CERTS is set/);
  });

  it("does not say ok of certificates or keys while the configuration does not load", async () => {
    site.files.write("config.json", "{");

    const found = await findings();

    assert.match(found, /^skipped certificates /m);
    assert.match(found, /^skipped unsealing /m);
  });

  it("does not say ok of a data directory that it does not run on", async () => {
    site.files.configure({ dataDir: "elsewhere" });

    assert.match(await findings(), /^warning restart n1: Not checked/);
    assert.equal(existsSync(site.files.at("elsewhere")), false);
  });

  it("is shown once by doctor on the node's own machine, and in JSON for each check", async () => {
    chmodSync(site.files.at("root.key"), 0o644);
    const doctor = async (...more: string[]) =>
      (await site.holdfast("", ["doctor", "--config", site.files.at("config.json"), ...more]))
        .stdout;

    assert.equal((await doctor()).match(/its mode is 644/g)?.length, 1);
    assert.match(await doctor("-o", "json"), /"Check": "unsealing",\s+"Status": "error"/);
  });
});

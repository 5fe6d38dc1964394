// `holdfast cluster rotate-ca` on real processes. Each test starts where the last one ended.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:http2";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { certificatesIn, isFromBundle } from "../../../src/core/crypto/certificate-text.ts";
import { post, trustingNodesOf } from "../../../src/node/discovery/region-port.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { RunningNode } from "../../core/health/running-site.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { eventually, hangMs } from "../../support/waiting.ts";

const tlsFile = ({ dataDir }: RunningNode, name: string) =>
  readFileSync(join(dataDir, "tls", `${name}.pem`), "utf8");

function assertOnlyCa(ca: string, ...nodes: readonly RunningNode[]): void {
  assert.equal(certificatesIn(ca).length, 1);
  for (const node of nodes) {
    assert.equal(tlsFile(node, "ca"), ca);
    for (const use of ["peer", "server"]) {
      assert.ok(isFromBundle(ca, new X509Certificate(tlsFile(node, use))));
    }
  }
}

describe("a rotation of the region's CA", () => {
  let folder: TemporaryFolder;
  let first: RunningNode, second: RunningNode, third: RunningNode, europe: RunningNode;
  const nodes: RunningNode[] = [];

  async function start(...args: readonly string[]): Promise<RunningNode> {
    const node = new RunningNode(folder.path, nodes.length, ...args);
    nodes.push(node);
    await node.restart();
    return node;
  }

  function clientAt({ host }: RunningNode, { environment } = first): HoldfastClient {
    const options = optionsFromEnvironment({ ...environment, HOLDFAST_ENDPOINT: `${host}:7400` });
    return new HoldfastClient({ ...options, deadlineMs: hangMs });
  }

  async function holdfast(line: string, exitCode = 0, { environment } = first): Promise<string> {
    const { exitCode: code, stdout, stderr } = await runHoldfast(line.split(" "), { environment });
    assert.equal(code, exitCode, `${line}: ${stdout}${stderr}`);
    return stdout + stderr;
  }

  const rotate = (line: string, exitCode = 0, at = first) =>
    holdfast(`cluster rotate-ca ${line}`, exitCode, at);

  /** Writes and reads through one node. TagResource is never resent, so no retry hides a loss. */
  function load(node: RunningNode): () => Promise<void> {
    const state = { isRunning: true, rounds: 0, errors: [] as unknown[] };
    const client = clientAt(node);
    const workers = ["a", "b", "c"].map(async (worker) => {
      const secretId = `${node.host}/${worker}`;
      await client.createSecret({ name: secretId, secretString: "value" });
      while (state.isRunning) {
        const tags = [{ key: "round", value: String(state.rounds++) }];
        await client.tagResource({ secretId, tags });
        assert.deepEqual((await client.describeSecret({ secretId })).tags, tags);
      }
    });
    const ended = workers.map((each) => each.catch((error: unknown) => state.errors.push(error)));
    return async () => {
      state.isRunning = false;
      await Promise.all(ended);
      client[Symbol.dispose]();
      assert.deepEqual(state.errors, []);
      assert.ok(state.rounds > workers.length);
    };
  }

  async function assertReplicatesBothWays(prefix: string): Promise<void> {
    using america = clientAt(first);
    using other = clientAt(europe, europe);
    for (const [source, target, region] of [
      [america, other, "eu-west-1"],
      [other, america, "us-east-1"],
    ] as const) {
      const name = `${prefix}/${region}`;
      await source.createSecret({ name, secretString: "value", addReplicaRegions: [{ region }] });
      await eventually(() => target.getSecretValue({ secretId: name }).then(Boolean, () => false));
    }
  }

  async function link(): Promise<void> {
    using america = clientAt(first);
    using other = clientAt(europe, europe);
    await other.joinRegion({ ticket: (await america.inviteRegion({})).ticket ?? "" });
  }

  before(async () => {
    folder = await temporaryFolder();
    [first, europe] = await Promise.all([
      start("init", "--region", "us-east-1"),
      start("init", "--region", "eu-west-1"),
    ]);
    await first.restart([], { limits: { requestsPerSecond: { tagResource: 100_000 } } });
    const [one = "", two = ""] = readFileSync(join(first.dataDir, "join-tokens"), "utf8").split(
      "\n",
    );
    [second, third] = await Promise.all([start("join", one), start("join", two)]);
    using client = clientAt(first);
    await eventually(async () =>
      (await client.listMembers()).members.every(({ standing }) => standing === "voter"),
    );
    await link();
  });

  after(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    await folder[Symbol.asyncDispose]();
  });

  it("loses no request, with a node down during prepare, and ends the old CA's access", async () => {
    const [oldCa, oldPeer] = [tlsFile(first, "ca"), tlsFile(third, "peer")];
    const copy = join(folder.path, "copied-ca.pem");
    writeFileSync(copy, oldCa);
    await third.stop();
    const loads = [first, second].map(load);

    assert.match(
      await rotate("prepare --wait 1", 1),
      /Behind: Node us-east-1-n3 does not respond[^]*(BEGIN CERT[^]*){2}/,
    );
    assert.match(await rotate("switch", 1), /Cannot switch .* Node us-east-1-n3 does not respond/);
    await third.restart();
    assert.match(await rotate(`switch --ca-file ${copy}`, 2), /would lock you out/);
    await rotate(`prepare --bundle-file ${copy}`);
    loads.push(load(third));
    await rotate(`switch --ca-file ${copy}`);
    const asOldNode = { cert: oldPeer, key: oldPeer };
    const callEurope = () =>
      post(
        `${europe.host}:7403`,
        { path: "/trust", ...trustingNodesOf(tlsFile(europe, "ca")), ...asOldNode },
        "",
      );
    // Still authenticated: only its empty bundle is rejected.
    await assert.rejects(callEurope(), /malformed_request/);
    const dial = () => {
      const session = connect(`https://${first.host}:7402`, {
        ...asOldNode,
        ca: tlsFile(first, "ca"),
        checkServerIdentity: () => undefined,
      });
      return session.on("error", () => undefined);
    };
    const open = dial();
    await once(open, "remoteSettings");
    await rotate(`finish --bundle-file ${copy}`);

    const late = dial().on("remoteSettings", () => assert.fail("The old CA was accepted"));
    await eventually(
      () => open.destroyed && late.destroyed,
      () => "still connected",
    );
    await Promise.all(loads.map((stop) => stop()));
    await assert.rejects(callEurope(), /region_unknown/);
    assert.notEqual(readFileSync(copy, "utf8"), oldCa);
    assertOnlyCa(readFileSync(copy, "utf8"), first, second, third);
    await assertReplicatesBothWays("finished");
  });

  it("rejects a step that is unknown or out of order, and repeats one that is done", async () => {
    using client = clientAt(first);
    for (const step of ["switch", "abort"]) {
      await assert.rejects(client.rotateCa({ step }), /phase "finished".*prepare/);
    }
    await assert.rejects(client.rotateCa({ step: "valueOf" }), { code: "validation_failed" });
    await assert.rejects(client.rotateCa({ step: "prepare", skipRegions: ["typo"] }), {
      code: "region_unknown",
    });
    assert.equal((await client.rotateCa({ step: "finish" })).phase, "finished");
  });

  it("restarts a node whose join token names the old CA", async () => {
    await second.restart();
  });

  it("admits a node halfway, waits for a sealed one, and aborts after the switch", async () => {
    const ca = tlsFile(first, "ca");
    using client = clientAt(first);
    const { token = "" } = await client.inviteMember({ learner: true });
    await holdfast(`seal --data-dir ${third.dataDir}`);
    await rotate("prepare");
    const fourth = await start("join", token);
    await rotate("switch --wait 1", 1);
    await eventually(async () => (await rotate("finish", 1)).includes("n3 is sealed"));
    await holdfast(`backup create ${join(folder.path, "switched.hfb")}`);
    await fourth.stop();

    assert.match(await rotate("abort --wait 1", 1), /Phase: aborting[^]*n4 does not respond/);
    await Promise.all([third.restart(), fourth.restart()]);
    await eventually(async () => (await client.describeCa({})).behind.length === 0);
    assert.match(await rotate("abort"), /Phase: aborted/);

    assertOnlyCa(ca, first, second, third, fourth);
    await fourth.stop();
    await client.removeMember({ nodeId: "us-east-1-n4" });
  });

  it("waits for a region that is down, unless it is skipped and linked again", async () => {
    await europe.stop();
    await rotate("prepare --skip-region eu-west-1");
    assert.match(await rotate("switch", 1), /Cannot switch .* Region eu-west-1 has not confirmed/);
    await rotate("switch --skip-region eu-west-1");
    await europe.restart();
    await link();
    await rotate("switch");
    await rotate("finish");
    await assertReplicatesBothWays("relinked");
  });

  it("keeps the newer CA on a node whose state is from before the rotation", async () => {
    const [store, copy] = [join(europe.dataDir, "data"), join(folder.path, "earlier-data")];
    await europe.stop();
    cpSync(store, copy, { recursive: true });
    await europe.restart();
    for (const step of ["prepare", "switch", "finish"]) await rotate(step, 0, europe);
    const ca = tlsFile(europe, "ca");
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(store, { recursive: true });
    renameSync(copy, store);

    await europe.restart();

    assertOnlyCa(ca, europe);
  });

  it("continues in a region restored from a backup that was taken halfway", async () => {
    const restored = await start(
      "restore",
      join(folder.path, "switched.hfb"),
      "--key-file",
      join(first.dataDir, "unseal.key"),
    );
    assert.match(await rotate("switch --skip-region eu-west-1", 0, restored), /Phase: switched/);
    const [, oldCa] = certificatesIn(tlsFile(restored, "ca"));

    assert.match(
      await rotate("abort --skip-region eu-west-1", 0, restored),
      /Phase: aborted[^]*on hold/,
    );

    assertOnlyCa(String(oldCa), restored);
  });
});

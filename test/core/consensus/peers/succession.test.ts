// A node of an abandoned cluster stops when it meets its successor, and for no one else.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { systemClock } from "../../../../src/base/clock.ts";
import { clusterId, epochMs, logIndex, term } from "../../../../src/base/ids.ts";
import { nodeUri } from "../../../../src/core/consensus/peers/peer-identity.ts";
import { openPeerPort } from "../../../../src/core/consensus/peers/peer-port.ts";
import {
  answerSuccession,
  SuccessorWatch,
  type SuccessionEvidence,
} from "../../../../src/core/consensus/peers/succession.ts";
import { usualWatch } from "../../../../src/core/consensus/runtime/self-watch.ts";
import {
  NodeAbandonedError,
  readAbandonment,
} from "../../../../src/core/storage/abandonment-file.ts";
import { CorruptionError } from "../../../../src/core/storage/codecs/corruption.ts";
import { forceNewCluster } from "../../../../src/core/storage/force-new-cluster.ts";
import { holdPlace } from "../../../../src/core/storage/new-cluster.ts";
import { exitCodeFor } from "../../../../src/node/exit.ts";
import { reinstateNode } from "../../../../src/node/offline/reinstate.ts";
import { OfflineRefusal } from "../../../../src/node/offline/report.ts";
import { peerAuthority, type PeerAuthority } from "../../../support/peer-certificates.ts";
import { folderInMemory } from "../../../support/temporary-folder.ts";
import { until } from "../../../support/waiting.ts";
import { n1, n2, n3 } from "../../raft/one-node.ts";
import { cluster, identityOf, RunningRegion, soon } from "../running-region.ts";

const recovered = clusterId("recovered");

describe("a recovered cluster that is asked whether it has replaced another", () => {
  const [member, otherMember, elsewhere] = ["127.0.0.1:1", "127.0.0.2:1", "127.0.0.9:1"];
  const step = {
    kind: "forced",
    clusterId: cluster,
    position: { index: logIndex(1), term: term(1) },
    at: epochMs(5),
    backupAt: undefined,
  } as const;
  const lineage = [{ ...step, peerAddresses: [member, otherMember] }];
  const own: SuccessionEvidence = {
    clusterId: recovered,
    address: member,
    lineage,
    isOnHold: false,
  };
  const request = { clusterId: cluster, address: member };
  const claim = { successorId: recovered, recoveredAtMs: 5 };

  it("says so once it is resumed at a former member's address", () => {
    assert.deepEqual(answerSuccession(own, request), claim);
  });

  it("says so after a further recovery", () => {
    const twice = [...lineage, { ...step, clusterId: clusterId("between") }];
    assert.deepEqual(answerSuccession({ ...own, lineage: twice }, request), claim);
  });

  it("claims nothing while it is on hold", () => {
    assert.deepEqual(answerSuccession({ ...own, isOnHold: true }, request), {});
  });

  it("claims nothing at an address that no member had", () => {
    const copy = { ...own, address: elsewhere };
    assert.deepEqual(answerSuccession(copy, { ...request, address: elsewhere }), {});
  });

  it("claims nothing if the caller meant to reach another address", () => {
    assert.deepEqual(answerSuccession(own, { ...request, address: otherMember }), {});
  });

  it("claims nothing of a cluster that it does not descend from", () => {
    assert.deepEqual(answerSuccession(own, { ...request, clusterId: "unrelated" }), {});
  });

  it("claims nothing after a recovery that recorded no addresses", () => {
    assert.deepEqual(answerSuccession({ ...own, lineage: [step] }, request), {});
  });
});

describe("a node that finds a claim of succession at a member's address", () => {
  const successor = { ...identityOf(n2), clusterId: recovered };
  let authority: PeerAuthority;

  before(async () => {
    authority = await peerAuthority();
  });

  /** Returns whether the node stops, if the claimant has these names from this CA. */
  async function isStoppedBy(names: readonly string[], issuer = authority): Promise<boolean> {
    await using folder = await folderInMemory();
    const certificates = await authority.issue([nodeUri(identityOf(n1), n1)]);
    const ignore = (): undefined => undefined;
    const claimant = await openPeerPort(
      {
        identity: successor,
        certificates: { ...(await issuer.issue(names)), ca: certificates.ca },
        address: "127.0.0.1:0",
      },
      () => ({
        Exchange: ignore,
        HandOver: ignore,
        Join: ignore,
        SendSnapshot: ignore,
        Succession: (_call, answer) => {
          answer(null, { successorId: recovered, recoveredAtMs: 5 });
        },
      }),
    );
    const watch = new SuccessorWatch({
      identity: identityOf(n1),
      certificates,
      directory: folder.path,
      silentAddresses: () => [`127.0.0.1:${claimant.port}`],
      monotonicMs: () => 0,
      onFatal: assert.ifError,
    });
    try {
      await watch.check();
      return false;
    } catch (error) {
      assert.ok(error instanceof NodeAbandonedError, String(error));
      return true;
    } finally {
      claimant.close();
    }
  }

  it("believes a node of another cluster of its region, under its own CA", async () => {
    assert.equal(await isStoppedBy([nodeUri(successor, n2)]), true);
  });

  it("does not believe a certificate from another CA", async () => {
    assert.equal(await isStoppedBy([nodeUri(successor, n2)], await peerAuthority()), false);
  });

  it("does not believe a node of its own cluster", async () => {
    assert.equal(await isStoppedBy([nodeUri(identityOf(n2), n2)]), false);
  });

  it("does not believe a node of another region", async () => {
    assert.equal(await isStoppedBy([nodeUri({ ...successor, region: "eu-west-1" }, n2)]), false);
  });

  it("does not believe a certificate that names no node", async () => {
    assert.equal(await isStoppedBy(["spiffe://holdfast/other"]), false);
  });
});

describe("the nodes that a recovery from one survivor has abandoned", function () {
  this.bail(true);
  let region: RunningRegion;

  before(async () => {
    region = await RunningRegion.start(undefined, undefined, (starting) => {
      starting.watch = { ...usualWatch, everyMs: 50 };
    });
    const { view } = region.running.get(n2) ?? assert.fail(n2);
    await until("n2's address is stored", () => view.member(n2) !== undefined);
    await region.stopNode(n2);
    await region.stopNode(n3);
    await forceNewCluster(region.folderOf(n2), { cluster: recovered, now: systemClock.now() });
    region.clusterOf = (node) => (node === n2 ? recovered : cluster);
    await region.startNode(n2);
  });

  after(() => region[Symbol.asyncDispose]());

  it("start while the successor is on hold", async () => {
    await region.startNode(n3);

    assert.equal(readAbandonment(region.folderOf(n3)).successor, undefined);
    await region.stopNode(n3);
  });

  it("cannot be reinstated before they have stopped", async () => {
    const order = { kind: "reinstate", dataDir: region.folderOf(n3) } as const;
    await assert.rejects(reinstateNode(order), OfflineRefusal);
  });

  it("stop with exit code 77 once it is resumed, and say why", async () => {
    const survivor = region.running.get(n2) ?? assert.fail(n2);
    await until("the survivor leads", () => survivor.leadership().kind === "leader");
    const writes = [{ ...holdPlace, content: undefined }];
    await survivor.propose({ kind: "change_records", expected: [], writes }, soon());

    await until("n1 stops", () => region.fatal.length > 0);

    const [error] = region.fatal;
    assert.equal(exitCodeFor(error), 77);
    assert.match(String(error), /abandoned: .* as cluster recovered, .*cluster reinstate/);
    await region.stopNode(n1);
  });

  it("do not finish starting if they were down at that time", async () => {
    await assert.rejects(region.startNode(n3), NodeAbandonedError);
  });

  it("start beside the successor once they are reinstated, which can be repeated", async () => {
    const order = { kind: "reinstate", dataDir: region.folderOf(n3) } as const;
    assert.deepEqual(await reinstateNode(order), await reinstateNode(order));

    await region.startNode(n3);
    await region.stopNode(n3);
  });

  it("stay stopped when the successor is out of reach", async () => {
    await region.stopNode(n2);

    await assert.rejects(region.startNode(n1), NodeAbandonedError);
  });

  it("can become the survivor of another recovery", async () => {
    const third = clusterId("third");
    await forceNewCluster(region.folderOf(n1), { cluster: third, now: systemClock.now() });
    region.clusterOf = (node) => (node === n1 ? third : cluster);

    const node = await region.startNode(n1);

    assert.deepEqual([...node.view.configuration().voters], [n1]);
  });

  it("do not start if the record of their abandonment is damaged", async () => {
    writeFileSync(join(region.folderOf(n3), "abandoned"), "{");

    await assert.rejects(region.startNode(n3), CorruptionError);
  });
});

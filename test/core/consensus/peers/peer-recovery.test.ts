import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId } from "../../../../src/base/ids.ts";
import { nodeUri } from "../../../../src/core/consensus/peers/peer-identity.ts";
import { peerAuthority } from "../../../support/peer-certificates.ts";
import { createNamed, identityOf, RunningRegion, soon } from "../running-region.ts";

const nodes = ["n1", "n2", "n3"].map(nodeId);

describe("peers that cannot reach each other", () => {
  it("elect a leader after all of them moved, using the configured addresses", async () => {
    await using region = await RunningRegion.start();
    await region.until(() =>
      [...region.running.values()].every(({ view }) => nodes.every((node) => view.member(node)))
        ? true
        : undefined,
    );
    for (const node of nodes) await region.stopNode(node);
    for (const node of nodes) await region.moveNode(node);

    for (const node of nodes) await region.startNode(node);

    const { node: leader } = await region.leader();
    assert.ok((await leader.propose(createNamed("after-the-move"), soon())).ok);
  });

  it("report a failed handshake on both sides, with its cause", async () => {
    await using region = await RunningRegion.start(["n1", "n2"]);
    const n2 = nodeId("n2");
    await region.stopNode(n2);
    const { ca } = await region.certificatesOf(n2);
    const foreign = await (await peerAuthority()).issue([nodeUri(identityOf(n2), n2)]);
    region.certificatesOf = () => Promise.resolve({ ...foreign, ca });

    await region.startNode(n2);

    const reported = (pattern: RegExp) =>
      [...region.handshakeFailures].find((each) => pattern.test(each));
    assert.match(await region.until(() => reported(/^n1 to /)), /certificate was rejected \(\w+\)/);
    assert.match(await region.until(() => reported(/^n1 from /)), /rejected|ERR_SSL/);
  });
});

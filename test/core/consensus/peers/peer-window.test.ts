import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { describe, it } from "mocha";
import { nodeId } from "../../../../src/base/ids.ts";
import { peerService, peerLimits } from "../../../../src/core/consensus/peers/peer-service.ts";
import { RunningRegion } from "../running-region.ts";

describe("a peer's connection", () => {
  it("takes a mebibyte without an answer, once a call has begun on it", async () => {
    await using region = await RunningRegion.start();
    const { ca, cert, key } = await region.certificatesOf(nodeId("n2"));
    const tls = { ca, cert, key, checkServerIdentity: () => undefined };
    const session = connect(`https://${region.addressOf(nodeId("n1"))}`, tls);
    try {
      const head = { ":method": "POST", ":path": peerService.Exchange.path };
      const call = session.request({ ...head, "content-type": "application/grpc" });
      await once(call.end().resume(), "close");

      assert.equal(session.remoteSettings.initialWindowSize, peerLimits.windowBytes);
      assert.equal(session.state.remoteWindowSize, peerLimits.windowBytes);
    } finally {
      session.destroy();
    }
  });
});

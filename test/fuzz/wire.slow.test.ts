import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { describe, it } from "mocha";
import { grpcServers } from "../../src/core/transport/grpc/server.ts";
import { fuzzedFleet } from "./fuzzed-fleet.ts";
import { fuzzWires } from "./wire-fuzz.ts";

/** `npm run fuzz -- --target wire` sends more. */
const inputs = 300;

describe("bytes that nobody should send, over the wires of a node", () => {
  for (const grpcServer of grpcServers) {
    it(`are answered or hung up on, and the node lives on (${grpcServer})`, async () => {
      await using fleet = await fuzzedFleet(grpcServer);
      const before = await fleet.pid();

      const { answers, seconds } = await fuzzWires(fleet.node, { seed: 20_261_122, inputs });

      const shown = [...answers].map(([kind, count]) => `${kind} ${count}`).join(", ");
      console.log(`      ${inputs} connections in ${seconds.toFixed(1)} s: ${shown}`);
      assert.equal(await fleet.pid(), before);
      assert.deepEqual(fleet.troubles(), []);
      assert.ok((answers.get("http/1.1 200") ?? 0) > 0, "some of them are as they should be");
      assert.ok((answers.get("http/1.1 400") ?? 0) > 0);
      assert.ok((answers.get("h2 frames") ?? 0) > 0);
    });

    it(`do not put a token into the log (${grpcServer})`, async () => {
      await using fleet = await fuzzedFleet(grpcServer);
      const { ports, ca, token } = fleet.node;
      const session = connect(`https://127.0.0.1:${ports.h2}`, { ca, servername: "localhost" });
      const call = session.request({
        ":method": "POST",
        ":path": "/holdfast.v1.SecretsManager/ListSecrets",
        "content-type": "application/grpc",
        // As pasted from a web page, with a no-break space.
        authorization: `Bearer ${token}\u00a0`,
      });

      const [headers] = (await once(call.end(), "response")) as [Record<string, string>];
      session.destroy();

      assert.equal(headers["grpc-status"], "16");
      assert.deepEqual(fleet.troubles(), []);
    });
  }
});

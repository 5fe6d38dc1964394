import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { after, before, describe, it } from "mocha";
import { hostAndPort } from "../../src/base/host-and-port.ts";
import { loadConfiguration } from "../../src/node/config/config.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";

describe("the key exchange of a node", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  for (const port of ["grpc", "https", "peer", "region"] as const) {
    for (const [offered, agreed] of [
      ["X25519MLKEM768:X25519", "X25519MLKEM768"],
      ["X25519", "X25519"],
    ] as const) {
      it(`is ${agreed} on the ${port} port if the client offers ${offered}`, async () => {
        const { listen, tls } = loadConfiguration(join(node.folder, "node/config.json"));
        const socket = connect({
          ...hostAndPort(String(listen[port])),
          ecdhCurve: offered,
          cert: readFileSync(tls.peer.cert),
          key: readFileSync(tls.peer.key),
          rejectUnauthorized: false,
        });

        await once(socket, "secureConnect");
        const { name } = socket.getEphemeralKeyInfo() as { readonly name?: string };
        socket.destroy();

        assert.equal(name, agreed);
      });
    }
  }
});

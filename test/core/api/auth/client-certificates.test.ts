// One address and port can be the far end of several connections, each to another address of a
// node. Two ports stand in for two addresses here.
import { EventEmitter, once } from "node:events";
import { connect as connectPlain } from "node:net";
import { connect } from "node:tls";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { findFreePorts } from "../../../../cluster/local/free-ports.ts";
import { listenTls } from "../../../../src/core/transport/grpc/listen.ts";
import { ClientCertificates } from "../../../../src/core/api/auth/client-certificates.ts";
import { defaultConnectionLimits } from "../../../../src/core/transport/tls-connections.ts";
import { loopbackCertificate } from "../../../support/test-certificates.ts";

const rows = [
  { callers: ["owner", "stranger"], served: ["owner"], isShown: true },
  { callers: ["stranger", "owner"], served: ["stranger"], isShown: false },
  { callers: ["stranger", "stranger"], served: ["stranger", "stranger"], isShown: false },
];

describe("a client certificate", () => {
  for (const { callers, ...expected } of rows) {
    it(`counts for no other connection from the same port: ${callers.join(", then ")}`, async () => {
      const tls = await loopbackCertificate();
      const [localPort = 0] = await findFreePorts(1);
      const certificates = new ClientCertificates();
      const served: string[] = [];
      const listeners = [];

      for (const caller of callers) {
        const handshakes = new EventEmitter();
        const listener = await listenTls(
          {
            address: "127.0.0.1:0",
            tls,
            limits: defaultConnectionLimits,
            onHandshake: (socket) => {
              certificates.note(socket);
              handshakes.emit("over");
            },
          },
          { injectConnection: () => served.push(caller) },
        );
        listeners.push(listener);
        const socket = connectPlain({ host: "127.0.0.1", port: listener.port, localPort });
        const own = caller === "owner" ? tls : {};
        connect({ socket, ca: tls.cert, ALPNProtocols: ["h2"], ...own })
          .on("error", () => undefined)
          .resume();
        await once(handshakes, "over");
      }

      const isShown = certificates.get(`127.0.0.1:${localPort}`) !== undefined;
      for (const listener of listeners) listener.cut();
      await Promise.all(listeners.map((listener) => listener.close()));
      assert.deepEqual({ served, isShown }, expected);
    });
  }
});

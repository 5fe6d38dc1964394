import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { connect, createServer } from "node:tls";
import { describe, it } from "mocha";
import { connectTo } from "../../../../src/features/rotation/functions/target-stream.ts";
import { loopbackCertificate } from "../../../support/test-certificates.ts";

describe("TLS on the connection to a target", () => {
  const rows = [
    { type: "ip", value: "127.0.0.1", verdict: "is good" },
    { type: "dns", value: "localhost", verdict: "is not good" },
  ] as const;
  for (const { type, value, verdict } of rows) {
    it(`with a certificate for ${value} ${verdict} for 127.0.0.1`, async () => {
      const certificate = await loopbackCertificate([{ type, value }]);
      const server = createServer(certificate).listen(0, "127.0.0.1");
      await once(server, "listening");
      const { port } = server.address() as AddressInfo;
      const stream = await connectTo({ host: "127.0.0.1", port }, new AbortController().signal);

      // As drivers do it that name no host.
      const secure = connect({ socket: stream, ca: certificate.cert });
      const outcome = await once(secure, "secureConnect").then(
        () => "is good",
        () => "is not good",
      );

      assert.equal(outcome, verdict);
      secure.destroy();
      stream.destroy();
      server.close();
    });
  }
});

describe("the connection to a target", () => {
  it("ends with its step, also when no driver listens", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const step = new AbortController();
    const stream = await connectTo({ host: "127.0.0.1", port }, step.signal);
    const closed = new Promise((resolve) => stream.on("close", resolve));

    step.abort();

    await closed;
    assert(stream.destroyed);
    server.close();
  });
});

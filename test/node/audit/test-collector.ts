// A real HTTPS collector of audit records on loopback.
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { loopbackCertificate } from "../../support/test-certificates.ts";

export async function startCollector() {
  const { key, cert } = await loopbackCertificate();
  const server = createServer({ key, cert }, (request, response) => {
    const respond = (body: string): void => {
      const isKnown = ["Bearer t", `Basic ${btoa("x:t")}`].includes(
        request.headers.authorization ?? "",
      );
      const status = isKnown ? collector.statusOf(body) : 401;
      if (status === 204) collector.received += body;
      response.writeHead(status).end();
    };
    text(request).then(respond, () => response.destroy());
  });
  // The port stays bound while it is down, so that no other test takes it.
  server.on("connection", (socket) => collector.isDown && socket.destroy());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const collector = {
    address: { url: `https://localhost:${port}/in`, ca: cert, token: "t" },
    received: "",
    isDown: false,
    statusOf: (_body: string): number => 204,
    goDown: (): void => {
      collector.isDown = true;
      server.closeAllConnections();
    },
    [Symbol.dispose]: (): void => {
      server.close().closeAllConnections();
    },
  };
  return collector;
}

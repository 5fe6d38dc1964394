import type { AddressInfo, Socket } from "node:net";
import { connect, createServer, type Server } from "node:tls";
import type { TestCertificate } from "../support/test-certificates.ts";

interface Backend {
  readonly host?: string;
  readonly port: number;
  readonly ca: string;
}

/** A load balancer that terminates TLS with its own certificate and can be repointed. */
export class LoadBalancer {
  readonly server: Server;
  readonly #sockets = new Set<Socket>();
  #backend: Backend = { port: 0, ca: "" };

  constructor(certificate: TestCertificate) {
    this.server = createServer(certificate, (client) => {
      const backend = connect({ host: "127.0.0.1", ...this.#backend });
      for (const [one, other] of [
        [client, backend],
        [backend, client],
      ] as const) {
        this.#sockets.add(one);
        one.pipe(other);
        one.on("error", () => undefined);
        one.on("close", () => {
          this.#sockets.delete(one);
          other.destroy();
        });
      }
    });
  }

  get url(): string {
    return `https://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  pointTo(backend: Backend): void {
    this.#backend = backend;
    for (const socket of this.#sockets) socket.destroy();
  }
}

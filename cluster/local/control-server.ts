// The server side of the control socket. The socket also serves as the state directory's lock.
import { once } from "node:events";
import { chmodSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import {
  callSupervisor,
  NotSupervised,
  type ControlResponse,
  type ControlRequest,
} from "./control.ts";

/** In characters. A request holds little more than a kind and a region or node name. */
const longestRequest = 4_096;

export class ControlServer {
  readonly #server: Server;

  private constructor(server: Server) {
    this.#server = server;
  }

  /**
   * Binds the socket, which locks the state directory. Returns undefined if a running supervisor
   * holds it. `respond` may be slow: early requests wait.
   */
  static async listen(
    socketPath: string,
    respond: (request: ControlRequest) => Promise<ControlResponse>,
  ): Promise<ControlServer | undefined> {
    if (await isListening(socketPath)) return undefined;
    // Remove the stale socket of a supervisor that was killed.
    rmSync(socketPath, { force: true });
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      serve(socket, respond);
    });
    try {
      server.listen(socketPath);
      await once(server, "listening");
    } catch (error) {
      if (error instanceof Error && "code" in error && error.code === "EADDRINUSE") {
        return undefined;
      }
      throw error;
    }
    chmodSync(socketPath, 0o600);
    return new ControlServer(server);
  }

  /** Stops accepting connections. Requests in flight keep theirs. */
  close(): void {
    this.#server.close();
  }
}

async function isListening(socketPath: string): Promise<boolean> {
  try {
    await callSupervisor(socketPath, { kind: "status" });
    return true;
  } catch (error) {
    return !(error instanceof NotSupervised);
  }
}

function serve(
  socket: Socket,
  respond: (request: ControlRequest) => Promise<ControlResponse>,
): void {
  let line = "";
  socket.setEncoding("utf8");
  // If the client disconnects early, its request is still carried out.
  socket.on("error", () => socket.destroy());
  socket.on("data", (piece: string) => {
    line += piece;
    if (line.length > longestRequest) socket.destroy();
  });
  socket.on("end", () => {
    void serveLine(line, respond).then((response) => socket.end(`${JSON.stringify(response)}\n`));
  });
}

async function serveLine(
  line: string,
  respond: (request: ControlRequest) => Promise<ControlResponse>,
): Promise<ControlResponse> {
  try {
    return await respond(JSON.parse(line) as ControlRequest);
  } catch (error) {
    return { kind: "refused", sentence: error instanceof Error ? error.message : String(error) };
  }
}

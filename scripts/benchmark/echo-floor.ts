// The baseline for Holdfast's gRPC measurements: runs echo-server.ts as a subject.
import { fork, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { PemPaths } from "../../cluster/local/places.ts";
import type { GrpcServer } from "../../src/core/transport/grpc/server.ts";
import type { Subject, SubjectNode } from "./subject.ts";

export class EchoFloor implements Subject, Disposable {
  readonly name: string;
  readonly face = "echo";
  readonly #process: ChildProcess;
  readonly #node: SubjectNode;

  private constructor(name: string, process: ChildProcess, port: number) {
    this.name = name;
    this.#process = process;
    this.#node = { id: name, pid: process.pid ?? 0, endpoint: `127.0.0.1:${port}` };
  }

  /** `name`: the label in the report. */
  static async open(name: string, server: GrpcServer, { key, cert }: PemPaths): Promise<EchoFloor> {
    const program = join(import.meta.dirname, "echo-server.ts");
    const process = fork(program, [key, cert, server]);
    const [port] = (await once(process, "message")) as [number];
    return new EchoFloor(name, process, port);
  }

  nodes(): readonly SubjectNode[] {
    return [this.#node];
  }

  leader(): Promise<SubjectNode> {
    return Promise.resolve(this.#node);
  }

  recover(): Promise<void> {
    return Promise.resolve();
  }

  [Symbol.dispose](): void {
    this.#process.kill();
  }
}

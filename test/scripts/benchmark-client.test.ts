// The gRPC client of the benchmark against node:http2, which shares no code with it.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Http2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { afterEach, describe, it } from "mocha";
import { LeanGrpc, textField } from "../../scripts/benchmark/lean-grpc.ts";
import { hangMs } from "../support/waiting.ts";

type Serve = (stream: ServerHttp2Stream) => void;

const answerBytes = 1_005;

/** What it was sent is read; the answer begins with a message, and ends with a status. */
const serve: Serve = (stream) => {
  stream.resume().on("end", () => {
    stream.respond({ ":status": 200, date: new Date().toISOString() }, { waitForTrailers: true });
    stream.on("wantTrailers", () => {
      stream.sendTrailers({ "grpc-status": "0" });
    });
    stream.end(Buffer.alloc(answerBytes));
  });
};

describe("the client of the benchmark", () => {
  let server: Http2Server;
  let client: LeanGrpc;

  async function connect(onStream: Serve, timeoutMs = hangMs): Promise<void> {
    server = createServer();
    server.on("stream", onStream);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    client = new LeanGrpc(endpoint, timeoutMs, { tls: undefined });
  }

  async function call(count: number): Promise<readonly (number | undefined)[]> {
    const message = textField(1, "x".repeat(10_000));
    const answers = await Promise.all(
      Array.from({ length: count }, () => client.call("/a.Service/Method", message)),
    );
    for (const { status, bodyBytes } of answers) {
      if (status === 0) assert.equal(bodyBytes, answerBytes);
    }
    return answers.map(({ status }) => status);
  }

  afterEach(() => {
    client.close();
    server.close();
  });

  it("sends more than the server takes at once", async () => {
    await connect(serve);
    assert.deepEqual(
      await call(60),
      Array.from({ length: 60 }, () => 0),
    );
    assert.deepEqual(
      await call(60),
      Array.from({ length: 60 }, () => 0),
    );
  });

  it("makes the calls again that a connection did not take before it ended", async () => {
    let sessions = 0;
    let streams = 0;
    await connect((stream) => {
      streams += 1;
      // As a server that shuts down: what it has begun is answered.
      if (streams === 10) stream.session?.close();
      serve(stream);
    });
    server.on("session", () => (sessions += 1));
    assert.deepEqual(
      await call(40),
      Array.from({ length: 40 }, () => 0),
    );
    assert.ok(sessions >= 2, `${sessions} connections`);
  });

  it("tells a status without a message, a call that was broken off, and one without an answer", async () => {
    const ways: readonly Serve[] = [
      (stream) => {
        stream.respond({ ":status": 200, "grpc-status": "14" }, { endStream: true });
      },
      (stream) => {
        stream.close(8);
      },
      (stream) => stream.resume(),
    ];
    let streams = 0;
    await connect((stream) => {
      stream.on("error", () => undefined);
      ways[streams++]?.(stream);
    }, 200);
    assert.deepEqual(await call(3), [14, undefined, undefined]);
  });
});

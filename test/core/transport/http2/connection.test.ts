import { Duplex } from "node:stream";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { Http2Connection } from "../../../../src/core/http2/http2-connection.ts";
import { callerLimits } from "../../../../src/core/transport/grpc/server.ts";
import { frame } from "../../../fuzz/wire-inputs.ts";
import { join, type Bytes } from "../../../fuzz/byte-mutator.ts";
import { called, FarEnd, greeting, number32, opened, servePlain } from "./far-end.ts";

const ping = Buffer.from(frame(6, 0, 0, new Uint8Array(8)));
const calledOff = Buffer.from(frame(3, 0, 1, number32(8)));
const goneAway = Buffer.from(frame(7, 0, 0, join(number32(1), number32(0))));
const hourMs = 3_600_000;
const windowOf = (bytes: number): Bytes =>
  frame(4, 0, 0, join(Uint8Array.of(0, 4), number32(bytes)));

describe("a connection of HTTP/2", () => {
  it("sends no more of an answer than the far end takes, of one stream and of all", async () => {
    await using port = await servePlain();
    using end = await FarEnd.of(port);
    const message = new Uint8Array(100).fill(7);

    end.send(windowOf(0), called(1, "Echo", message), called(3, "Echo", message));
    await end.settled();
    assert.equal(end.bodyOf(1).length, 0);

    end.send(frame(8, 0, 1, number32(60)));
    await end.until(({ type }) => type === 0);
    assert.equal(end.bodyOf(1).length, 60);

    // Of every stream, also of those that are open.
    end.send(windowOf(1_000));
    await end.until(({ type, flags, stream }) => type === 1 && flags === 5 && stream === 3);
    assert.deepEqual(end.bodyOf(1).subarray(5), Buffer.from(message));
    assert.deepEqual(end.bodyOf(3), end.bodyOf(1));
  });

  it("takes a message that comes byte by byte, and headers in parts", async () => {
    await using port = await servePlain();
    using end = await FarEnd.of(port, Uint8Array.of());

    const whole = join(greeting, called(1, "Echo", Uint8Array.of(1, 2, 3)));
    for (const byte of whole) end.send(Uint8Array.of(byte));
    await end.until(({ type, flags }) => type === 1 && flags === 5);

    assert.deepEqual(end.bodyOf(1), Buffer.of(0, 0, 0, 0, 3, 1, 2, 3));
  });

  it("ends when it is closed and its calls are over, and takes no new ones", async () => {
    await using port = await servePlain();
    using end = await FarEnd.of(port);
    end.send(opened(1, "Wait"));
    await end.settled();

    const closed = port.server.shutdown();
    await end.until(({ type }) => type === 7);
    assert.equal(end.ending, "connection 0");
    end.send(opened(3, "Wait"));
    await end.until(({ type, stream }) => type === 3 && stream === 3);
    end.send(frame(3, 0, 1, number32(8)));

    await closed;
  });

  it("asks who is silent for a minute, and hangs up after twenty seconds more", () => {
    const { connection, written, socket } = unheard();
    const nowMs = wholeMs();

    connection.look(nowMs + 59_000);
    assert.equal(written().includes(ping), false);
    connection.look(nowMs + 61_000);
    assert.equal(written().includes(ping), true);
    connection.look(nowMs + 80_000);
    assert.equal(socket.destroyed, false);
    connection.look(nowMs + 81_000);

    assert.equal(socket.destroyed, true);
  });

  it("reads what has come while it stood still itself, before it hangs up", () => {
    const { connection, socket } = unheard();
    const nowMs = wholeMs();

    connection.look(nowMs + 61_000);
    connection.look(nowMs + 100_000);
    socket.emit("data", Buffer.from(greeting));
    connection.look(nowMs + 101_000);

    assert.equal(socket.destroyed, false);
  });

  it("gives calls half a minute when it has become too old, and then hangs up", () => {
    const { connection, written, socket } = unheard();
    socket.emit("data", Buffer.from(join(greeting, opened(1, "Wait"))));
    const nowMs = wholeMs() + hourMs;

    connection.look(nowMs);
    assert.equal(written().includes(goneAway), true);
    connection.look(nowMs + 29_000);
    assert.equal(socket.destroyed, false);
    connection.look(nowMs + 30_000);

    assert.equal(socket.destroyed, true);
  });

  it("breaks off an answer of which nothing is taken for a minute", () => {
    const { connection, written, socket } = unheard();
    socket.emit(
      "data",
      Buffer.from(join(greeting, windowOf(0), called(1, "Echo", Uint8Array.of()))),
    );

    connection.look(performance.now() + 59_000);
    assert.equal(written().includes(calledOff), false);
    connection.look(performance.now() + 61_000);

    assert.equal(written().includes(calledOff), true);
  });
});

/** Two times with a fraction can be a little less apart than what was added to one of them. */
function wholeMs(): number {
  return Math.ceil(performance.now());
}

/** A connection on which nothing really comes; what it says is in one piece. */
function unheard() {
  const chunks: Buffer[] = [];
  const socket = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, callback) => {
      chunks.push(chunk);
      callback();
    },
  });
  const connection = new Http2Connection(socket, {
    accept: (stream) => {
      stream.sendBody(Buffer.of(1), () => undefined);
    },
    limits: callerLimits,
    ageMs: hourMs,
  });
  const written = (): Buffer => {
    connection.flush();
    return Buffer.concat(chunks);
  };
  return { connection, socket, written };
}

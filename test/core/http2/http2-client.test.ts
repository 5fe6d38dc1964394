import { once } from "node:events";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import { errorCode, firstWindow, frameType } from "../../../src/core/http2/frames.ts";
import { withHead } from "../../../src/core/http2/grpc-call.ts";
import { join, type Bytes } from "../../fuzz/byte-mutator.ts";
import { frame, literal } from "../../fuzz/wire-inputs.ts";
import { number32 } from "../transport/http2/far-end.ts";
import { answered, noSettings, ScriptedServer } from "./scripted-server.ts";

const { body, headers, reset, settings, pushPromise, ping, goAway, windowUpdate } = frameType;

describe("Http2Client", () => {
  it("begins no call before the server has spoken, and no more than it takes at a time", async () => {
    using server = new ScriptedServer();
    server.call();
    server.call();
    await server.say();
    assert.deepEqual(server.streamsOf(headers), []);

    await server.say(frame(settings, 0, 0, join(Uint8Array.of(0, 3), number32(1))));
    assert.deepEqual(server.streamsOf(headers), [1]);

    await server.say(answered(1, "one"));
    assert.deepEqual(server.streamsOf(headers), [1, 3]);
  });

  it("begins no call while the window is shut, and none that was cancelled meanwhile", async () => {
    using server = new ScriptedServer();
    await server.say(noSettings);
    server.call({ body: Buffer.alloc(firstWindow) });
    server.call().cancel();
    server.call();

    await server.say(frame(windowUpdate, 0, 0, number32(100)));

    assert.deepEqual(server.streamsOf(headers), [1, 3]);
  });

  it("has written a message of a stream when it returns", async () => {
    using server = new ScriptedServer();
    const call = server.call({ shape: "stream" });
    await server.say(noSettings);

    call.send(withHead(Buffer.of(2)), () => undefined);

    assert.deepEqual(server.streamsOf(body), [1, 1]);
  });

  it("tells the calls that a server has not begun from those that it may have", async () => {
    using server = new ScriptedServer();
    for (let calls = 0; calls < 4; calls += 1) server.call();
    await server.say(noSettings);

    await server.say(
      frame(reset, 0, 1, number32(errorCode.cancel)),
      frame(reset, 0, 3, number32(errorCode.refusedStream)),
      frame(goAway, 0, 0, join(number32(5), number32(errorCode.none))),
      answered(5, "last"),
    );

    assert.deepEqual(server.endings, ["broken", "not_taken", "not_taken", "answered"]);
    assert.ok(server.socket.destroyed);
  });

  it("takes no answer without a status for a success", async () => {
    using server = new ScriptedServer();
    server.call();
    server.call();
    await server.say(noSettings);

    await server.say(frame(headers, 5, 1, literal(":status", "200")), frame(body, 1, 3));

    assert.deepEqual(server.endings, ["broken", "broken"]);
  });

  it("gives up a server that answers no ping", async () => {
    using server = new ScriptedServer({ keepAlive: { silentMs: 2, answerMs: 2, lookEveryMs: 1 } });
    const closed = once(server.socket, "close");
    server.call();

    await server.say(noSettings);
    await closed;

    assert.deepEqual(server.streamsOf(ping), [0]);
    assert.deepEqual(server.endings, ["broken"]);
  });

  it("gives up a server that pings and does not read", async () => {
    using server = new ScriptedServer();
    const pings = join(...Array<Bytes>(10_000).fill(frame(ping, 0, 0, new Uint8Array(8))));
    await server.say(noSettings);
    server.socket.cork();

    for (let times = 0; times < 30; times += 1) await server.say(pings);

    assert.ok(server.socket.destroyed);
  });

  for (const [what, bytes] of Object.entries({
    "what is not HTTP/2": join(Buffer.from("HTTP/1.1 400 Bad Request\r\n")),
    "a window that is cut off": frame(windowUpdate, 0, 0, Uint8Array.of(1)),
    "a window wider than any": frame(windowUpdate, 0, 1, number32(2 ** 31 - 1)),
    "a farewell that is cut off": frame(goAway, 0, 0),
    "a promise": frame(pushPromise, 4, 1, number32(2)),
    "headers that cannot be read": frame(headers, 4, 1, Uint8Array.of(0xff)),
    "an answer to no call": answered(3, "unasked"),
    "a message that is too long": frame(body, 0, 1, join(Uint8Array.of(0), number32(1_001))),
    "a compressed message": frame(body, 0, 1, join(Uint8Array.of(1), number32(0))),
  })) {
    it(`ends the connection and its calls at ${what}`, async () => {
      using server = new ScriptedServer();
      server.call();
      await server.say(noSettings);

      await server.say(bytes, answered(1, "too late"));

      assert.deepEqual(server.endings, ["broken"]);
      assert.ok(server.socket.destroyed);
    });
  }
});

// What the far end of a connection must not do, and how the server ends it: the stream, when only
// that is in doubt, and else the connection, with a code of RFC 9113 7.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { join, type Bytes } from "../../../fuzz/byte-mutator.ts";
import { frame, literal } from "../../../fuzz/wire-inputs.ts";
import { callBlock, called, FarEnd, fillUp, number32, opened, servePlain } from "./far-end.ts";

const none = Uint8Array.of();
const settingsOf = (name: number, value: number): Bytes =>
  frame(4, 0, 0, join(Uint8Array.of(0, name), number32(value)));
const many = (count: number, each: Bytes): Bytes => join(...Array<Bytes>(count).fill(each));
const fieldsOf = (...fields: (readonly [string, string])[]): Bytes =>
  frame(1, 5, 1, callBlock("Echo", fields));
/** A call and its end by the one who began it. */
const calledOff = (at: number): Bytes =>
  join(opened(2 * at + 1, "Wait"), frame(3, 0, 2 * at + 1, number32(8)));

const frames: readonly (readonly [what: string, sent: Bytes, ending: string])[] = [
  ["a frame of more than 16384 bytes", frame(0, 0, 1, new Uint8Array(16_385)), "connection 6"],
  ["headers on an even stream", opened(2, "Echo"), "connection 1"],
  ["headers on no stream", opened(0, "Echo"), "connection 1"],
  ["a promise", frame(5, 4, 1, new Uint8Array(4)), "connection 1"],
  ["the body of no stream", frame(0, 0, 0, none), "connection 1"],
  ["the body of a stream that was not opened", frame(0, 0, 1, none), "connection 1"],
  [
    "a body that goes on after its end",
    join(called(1, "Wait", none), frame(0, 0, 1)),
    "stream 1: 5",
  ],
  [
    "a body on a stream that was answered",
    join(called(1, "Echo", none), frame(0, 0, 1)),
    "connection 5",
  ],
  [
    "a body that is all padding",
    join(opened(1, "Wait"), frame(0, 8, 1, Uint8Array.of(1))),
    "connection 1",
  ],
  ["a PING of seven bytes", frame(6, 0, 0, new Uint8Array(7)), "connection 6"],
  ["a PING on a stream", frame(6, 0, 1, new Uint8Array(8)), "connection 1"],
  ["a setting that is cut off", frame(4, 0, 0, new Uint8Array(5)), "connection 6"],
  ["an answer to settings that has some", frame(4, 1, 0, new Uint8Array(6)), "connection 6"],
  ["settings on a stream", frame(4, 0, 1, none), "connection 1"],
  ["a setting that is neither on nor off", settingsOf(2, 2), "connection 1"],
  ["a window wider than any", settingsOf(4, 2 ** 31), "connection 3"],
  ["frames that may be shorter than any", settingsOf(5, 16_383), "connection 1"],
  ["a reset of no stream", frame(3, 0, 0, number32(8)), "connection 1"],
  ["a reset of a stream that was not opened", frame(3, 0, 1, number32(8)), "connection 1"],
  ["a reset without a code", join(opened(1, "Wait"), frame(3, 0, 1, none)), "connection 6"],

  ["a block that goes on without a beginning", frame(9, 4, 1, none), "connection 1"],
  [
    "a frame in the middle of a block",
    join(frame(1, 0, 1, none), frame(6, 0, 0, new Uint8Array(8))),
    "connection 1",
  ],
  [
    "a block that goes on without end",
    join(frame(1, 0, 1, none), many(10, frame(9, 0, 1, none))),
    "connection 11",
  ],
  [
    "a block longer than 64 KiB",
    join(frame(1, 0, 1, none), many(5, frame(9, 0, 1, new Uint8Array(16_384)))),
    "connection 11",
  ],
  ["a block that is cut off", frame(1, 5, 1, Uint8Array.of(0, 10, 97)), "connection 9"],
  ["a field that is in no table", frame(1, 5, 1, Uint8Array.of(0xff, 0)), "connection 9"],
  ["a number that does not end", frame(1, 5, 1, new Uint8Array(9).fill(0xff)), "connection 9"],
  ["a text that is not in the code", frame(1, 5, 1, Uint8Array.of(0, 0x81, 0, 0)), "connection 9"],
  [
    "a table larger than it may be",
    frame(1, 5, 1, Uint8Array.of(0x3f, 0xe2, 0x1f)),
    "connection 9",
  ],
  ["a table that changes its size late", frame(1, 5, 1, Uint8Array.of(0x83, 0x20)), "connection 9"],

  ["headers without a path", frame(1, 5, 1, literal(":method", "POST")), "stream 1: 1"],
  ["two paths", fieldsOf([":path", "/"]), "stream 1: 1"],
  ["a name in capitals", fieldsOf(["Extra", "x"]), "stream 1: 1"],
  ["a header of HTTP/1.1", fieldsOf(["connection", "close"]), "stream 1: 1"],
  ["a line end in a value", fieldsOf(["extra", "a\r\nb"]), "stream 1: 1"],
  [
    "more than 128 fields",
    fieldsOf(...Array<[string, string]>(128).fill(["a", "b"])),
    "stream 1: 11",
  ],
  [
    "one long field, repeated by its number",
    join(
      frame(
        1,
        5,
        1,
        join(callBlock("Wait"), Uint8Array.of(0x40), literal("a", "b".repeat(3_000)).subarray(1)),
      ),
      frame(1, 5, 3, join(callBlock("Wait"), new Uint8Array(100).fill(0xbe))),
    ),
    "stream 3: 11",
  ],

  ["a window widened by nothing", frame(8, 0, 0, number32(0)), "connection 1"],
  ["a window widened beyond any", frame(8, 0, 0, number32(2 ** 31 - 1)), "connection 3"],
  [
    "the window of a stream widened by nothing",
    join(opened(1, "Wait"), frame(8, 0, 1, number32(0))),
    "stream 1: 1",
  ],
  [
    "the window of a stream widened beyond any",
    join(opened(1, "Wait"), frame(8, 0, 1, number32(2 ** 31 - 1))),
    "stream 1: 3",
  ],
  [
    "more of a body than was asked for",
    join(opened(1, "Deaf"), many(5, frame(0, 0, 1, new Uint8Array(16_000)))),
    "stream 1: 3",
  ],
  [
    "the 129th call at once",
    join(...Array.from({ length: 129 }, (_, at) => opened(2 * at + 1, "Wait"))),
    "stream 257: 7",
  ],

  [
    "calls that are called off at once",
    join(...Array.from({ length: 1_200 }, (_, at) => calledOff(at))),
    "connection 11",
  ],
  ["a flood of PING", many(6_000, frame(6, 0, 0, new Uint8Array(8))), "connection 11"],
  ["a flood of settings", many(6_000, frame(4, 0, 0, none)), "connection 11"],
  ["a flood of priorities", many(6_000, frame(2, 0, 1, new Uint8Array(5))), "connection 11"],
  ["a flood of frames that nobody knows", many(6_000, frame(99, 0, 0, none)), "connection 11"],
  [
    "a flood of bodies with nothing in them",
    join(opened(1, "Wait"), many(6_000, frame(0, 0, 1, none))),
    "connection 11",
  ],
  ["a flood of windows", many(6_000, frame(8, 0, 0, number32(1))), "connection 11"],
];

describe("frames that nobody should send", () => {
  for (const [what, sent, ending] of frames) {
    it(`are answered with "${ending}": ${what}`, async () => {
      await using port = await servePlain();
      using end = await FarEnd.of(port);

      end.send(sent);
      await end.settled();

      assert.equal(end.ending, ending);
      using next = await FarEnd.of(port);
      next.send(called(1, "Echo", Uint8Array.of(7)));
      await next.until(({ flags, type }) => type === 1 && flags === 5);
      assert.deepEqual(next.bodyOf(1), Buffer.of(0, 0, 0, 0, 1, 7));
    });
  }

  for (const [what, first] of [
    ["HTTP/1.1", Buffer.from("GET / HTTP/1.1\r\n\r\n")],
    ["no settings", join(Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), opened(1, "Echo"))],
  ] as const) {
    it(`end a connection that begins with ${what}`, async () => {
      await using port = await servePlain();
      using end = await FarEnd.of(port, Uint8Array.from(first));

      await end.until(({ type }) => type === 7);

      assert.equal(end.ending, "connection 1");
    });
  }

  it("end the request that would have more than 10 MiB kept for one connection", async () => {
    await using port = await servePlain();
    using end = await FarEnd.of(port);
    await fillUp(end);

    assert.match(end.ending, /^stream (?:21|23): 11$/);
  });
});

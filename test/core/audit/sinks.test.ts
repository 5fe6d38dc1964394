import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { describe, it } from "mocha";
import { streamSink } from "../../../src/core/audit/audit-sinks.ts";
import { warnOfDrops } from "../../../src/node/node-audit.ts";
import { SetClock } from "../../support/set-clock.ts";

describe("streamSink", () => {
  it("drops what nobody takes in time, and the log says so once a minute", () => {
    const stream = new PassThrough();
    const clock = new SetClock();
    const warnings: (string | undefined)[] = [];
    const log = {
      warn: (_sentence: string, fields?: { readonly reason?: string | undefined }) => {
        warnings.push(fields?.reason);
      },
    };
    const sink = warnOfDrops(streamSink(stream), "stdout", { log, clock });
    const lines = new Uint8Array(40 * 1024 * 1024);

    for (let each = 0; each < 4; each += 1) sink.offer(lines, 10);
    clock.advance(60_000);
    sink.offer(lines, 10);

    assert.equal(sink.dropped, 40);
    assert.deepEqual(warnings, ["stdout: 10 since the start", "stdout: 40 since the start"]);
  });
});

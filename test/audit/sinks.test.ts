import assert from "node:assert/strict";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { PassThrough } from "node:stream";
import { describe, it } from "mocha";
import {
  CollectorSink,
  type CollectorDeps,
  httpsPost,
  streamSink,
} from "../../src/audit/audit-sinks.ts";
import { textOf, utf8 } from "../../src/base/bytes.ts";
import { warnOfDrops } from "../../src/node/node-audit.ts";
import { SetClock } from "../support/set-clock.ts";
import { SetTimers } from "../support/set-timers.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";

/** A collector that answers as it is told, and what it took. */
function collector(choices: Partial<CollectorDeps> = {}) {
  const timers = new SetTimers();
  const taken: string[] = [];
  const answers: Awaited<ReturnType<CollectorDeps["post"]>>[] = [];
  const sink = new CollectorSink({
    post: async (lines) => {
      const answer = answers.shift() ?? "taken";
      if (answer === "taken") taken.push(textOf(lines) ?? "");
      return answer;
    },
    later: timers.later,
    draw: () => 0.5,
    ...choices,
  });
  return { sink, taken, answers, timers };
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe("CollectorSink", () => {
  it("sends again what was not taken, in order, with what came since", async () => {
    const { sink, taken, answers, timers } = collector();
    answers.push("failed", "failed");

    sink.offer(utf8("1\n"), 1);
    await turn();
    sink.offer(utf8("2\n"), 1);
    await timers.run(2);
    assert.deepEqual(taken, []);
    await timers.run(2);

    assert.deepEqual(taken, ["1\n2\n"]);
    assert.equal(sink.dropped, 0);
  });

  it("drops and counts what has no room, and what the collector will never take", async () => {
    const { sink, taken, answers, timers } = collector({ queueBytes: 10 });
    answers.push("failed", "refused");

    sink.offer(utf8("12345678\n"), 3);
    await turn();
    sink.offer(utf8("no room\n"), 2);
    assert.equal(sink.dropped, 2);
    await timers.run(2);
    assert.equal(sink.dropped, 5);
    sink.offer(utf8("next\n"), 1);
    await turn();

    assert.deepEqual(taken, ["next\n"]);
  });

  it("sends what is left when the node stops, and counts what it could not", async () => {
    const { sink, taken, answers } = collector();
    answers.push("failed", "taken");
    sink.offer(utf8("1\n"), 1);
    await turn();
    await sink.close();
    assert.deepEqual([taken, sink.dropped], [["1\n"], 0]);

    const other = collector();
    other.answers.push("failed", "failed");
    other.sink.offer(utf8("1\n"), 1);
    await turn();
    await other.sink.close();
    assert.equal(other.sink.dropped, 1);
  });
});

describe("httpsPost", () => {
  async function answering(status: number): Promise<{ server: Server; url: string; ca: string }> {
    const { key, cert } = await loopbackCertificate();
    const server = createServer({ key, cert }, (request, response) => {
      const isRight = request.headers.authorization === "Bearer t";
      request.resume().on("end", () => {
        response.writeHead(isRight ? status : 401).end();
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    return { server, url: `https://localhost:${port}/in`, ca: cert };
  }

  const fates = { 204: "taken", 302: "failed", 400: "refused", 503: "failed" } as const;
  for (const [status, fate] of Object.entries(fates)) {
    it(`takes ${status} for "${fate}"`, async () => {
      const { server, url, ca } = await answering(Number(status));

      assert.equal(await httpsPost({ url, ca, token: "t" })(utf8("{}\n")), fate);

      server.closeAllConnections();
      server.close();
    });
  }

  it("trusts nobody else, and outlives a collector that is away", async () => {
    const { server, url, ca } = await answering(204);
    assert.equal(await httpsPost({ url, token: "t" })(utf8("{}\n")), "failed");
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
    assert.equal(await httpsPost({ url, ca, token: "t" })(utf8("{}\n")), "failed");
  });
});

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

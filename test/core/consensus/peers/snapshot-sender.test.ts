// The turns of a sender that has several followers to bring up, in a time of its own.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId, term, type NodeId } from "../../../../src/base/ids.ts";
import {
  SnapshotSender,
  type SnapshotStream,
} from "../../../../src/core/consensus/peers/snapshot-sender.ts";
import type {
  SnapshotFrame,
  SnapshotReply,
} from "../../../../src/core/consensus/peers/peer-service.ts";
import type { RaftState } from "../../../../src/core/raft/state.ts";
import type { SnapshotSource } from "../../../../src/core/storage/snapshots/snapshot-source.ts";

const gone = nodeId("gone");
const waiting = nodeId("waiting");

describe("SnapshotSender", () => {
  it("gives up a follower that never answers, for others wait for their turn", async () => {
    let nowMs = 0;
    const sender = new SnapshotSender({
      openSource: () => emptySource,
      offer: (to: NodeId) => {
        if (to === gone) throw new Error("nobody is there");
        return answeringStream();
      },
      pause: (ms) => {
        nowMs += ms;
        return Promise.resolve();
      },
      later: () => () => undefined,
      monotonicMs: () => nowMs,
      onFailed: () => undefined,
    });

    const first = sender.send(gone, term(1), () => true);
    const second = sender.send(waiting, term(1), () => true);

    assert.deepEqual(await first, { kind: "failed" });
    assert.deepEqual(await second, { kind: "installed", index: 5 });
    assert.ok(nowMs < 2_000, `the other waited for ${String(nowMs)} ms`);

    nowMs = 0;
    await sender.send(gone, term(1), () => true);
    assert.ok(nowMs >= 5_000, "with nobody behind it, it has the time to start again");
  });
});

describe("a follower that takes every offer and no chunk", () => {
  it("is given up like one that never answers", async () => {
    let nowMs = 0;
    const sender = new SnapshotSender({
      openSource: () => sourceOf(3),
      offer: () =>
        answeringStream(() => {
          throw new Error("the stream broke");
        }),
      pause: (ms) => {
        nowMs += ms;
        return Promise.resolve();
      },
      later: () => () => undefined,
      monotonicMs: () => nowMs,
      onFailed: () => undefined,
    });

    assert.deepEqual(await sender.send(waiting, term(1), () => true), { kind: "failed" });
    assert.ok(nowMs < 10_000);
  });
});

describe("a snapshot that takes long", () => {
  it("is brought to its end as long as it gets on", async () => {
    let nowMs = 0;
    const chunks = 1_000;
    const sender = new SnapshotSender({
      openSource: () => sourceOf(chunks),
      offer: () =>
        answeringStream(() => {
          nowMs += 5_000;
        }),
      pause: () => Promise.resolve(),
      later: () => () => undefined,
      monotonicMs: () => nowMs,
      onFailed: (_to, reason) => {
        throw new Error(reason);
      },
    });

    const outcome = await sender.send(waiting, term(1), () => true);

    assert.deepEqual(outcome, { kind: "installed", index: 5 });
    assert.ok(nowMs >= chunks * 5_000);
    // What the follower lacks still stays in the log, until it is close to the end.
    const leaderWith = (lastIndex: number, matchIndex: number): RaftState => {
      const progress = new Map([[waiting, { matchIndex, isActive: true }]]);
      return { role: { kind: "leader", progress }, log: { lastIndex } } as unknown as RaftState;
    };
    assert.equal(sender.heldIndex(leaderWith(250_000, 5)), 5);
    assert.equal(sender.heldIndex(leaderWith(250_000, 249_500)), undefined);
    assert.equal(sender.heldIndex(leaderWith(250_000, 5)), undefined);
  });
});

const emptySource = {
  meta: { position: { index: 5, term: 1 } },
  // eslint-disable-next-line @typescript-eslint/no-empty-function -- a state without rows
  chunks: async function* () {},
  [Symbol.asyncDispose]: () => Promise.resolve(),
} as unknown as SnapshotSource;

function sourceOf(chunks: number): SnapshotSource {
  const source = {
    meta: emptySource.meta,
    [Symbol.asyncDispose]: () => Promise.resolve(),
    chunks: async function* () {
      for (let made = 0; made < chunks; made += 1) yield Promise.resolve(new Uint8Array());
    },
  };
  return source as unknown as SnapshotSource;
}

/** Of a follower that holds everything already; or, with `onChunk`, wants one after the other. */
function answeringStream(onChunk?: () => void): SnapshotStream {
  let answer: (reply: SnapshotReply) => void = () => undefined;
  const stream = {
    on: (event: string, listener: (reply: SnapshotReply) => void) => {
      if (event === "data") {
        answer = listener;
        queueMicrotask(() => {
          listener(onChunk === undefined ? { installedIndex: 5 } : { nextChunk: 0 });
        });
      }
      return stream;
    },
    write: ({ chunk }: SnapshotFrame) => {
      onChunk?.();
      answer(chunk ? { nextChunk: (chunk.number ?? 0) + 1 } : { installedIndex: 5 });
      return true;
    },
    cancel: () => undefined,
  };
  return stream as unknown as SnapshotStream;
}

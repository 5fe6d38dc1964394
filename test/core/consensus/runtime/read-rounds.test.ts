import { strict as assert } from "node:assert";
import { beforeEach, describe, it } from "mocha";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import { logIndex } from "../../../../src/base/ids.ts";
import { ReadRounds } from "../../../../src/core/consensus/runtime/read-rounds.ts";
import { follower, leader, n2, settledLeader } from "../../raft/one-node.ts";
import { SetClock } from "../../../support/set-clock.ts";

const firstReadId = 1_000;

describe("ReadRounds", () => {
  let clock: SetClock;
  let asked: number[];
  let turn: (() => void)[];
  let reads: ReadRounds;

  beforeEach(() => {
    clock = new SetClock();
    asked = [];
    turn = [];
    reads = new ReadRounds({
      monotonicMs: () => clock.monotonicMs(),
      ask: (readId) => asked.push(readId),
      atEndOfTurn: (callback) => turn.push(callback),
      later: (ms, callback) =>
        turn.push(() => {
          clock.advance(ms);
          callback();
        }),
      lostAfterMs: 300,
      firstReadId,
    });
  });

  function endTurn(): void {
    for (const callback of turn.splice(0)) callback();
  }

  function tick(hasLeader = (): boolean => true): void {
    reads.onTick(hasLeader);
    endTurn();
  }

  /** A reader; what it comes to is written down, a few microtasks later. */
  function wait(deadlineMs = 10_000): { came: string; index: number } {
    const answer = { came: "nothing yet", index: 0 };
    reads.wait(deadlineMs).then(
      (index) => {
        answer.came = "ready";
        answer.index = index;
      },
      (error: unknown) => {
        answer.came = error instanceof RefusedError ? error.refusal.code : String(error);
      },
    );
    return answer;
  }

  async function settled(): Promise<void> {
    for (let turns = 0; turns < 5; turns += 1) await Promise.resolve();
  }

  it("lets a crowd go on over several turns, each with the index that is applied by then", async () => {
    const crowd = Array.from({ length: 600 }, () => wait());
    const countAt = (applied: number) => crowd.filter(({ index }) => index === applied).length;
    endTurn();

    reads.ready(firstReadId, logIndex(5), logIndex(5));
    reads.applied(logIndex(6));
    endTurn();
    reads.close();
    endTurn();
    await new Promise(setImmediate);

    assert.deepEqual([countAt(5), countAt(6)], [256, 256]);
    assert.ok(crowd.slice(512).every(({ came }) => came === "no_leader"));
  });

  it("lets fewer go on in one turn who read whole pages", async () => {
    const node = { state: settledLeader(), applied: logIndex(5) };
    const options = { deadlineMs: 10_000, isForPage: true };
    const crowd = Array.from({ length: 20 }, () =>
      reads.barrier(node, { isStuck: false }, options),
    );
    endTurn();

    reads.ready(firstReadId, logIndex(5), logIndex(5));
    reads.applied(logIndex(6));
    endTurn();

    assert.equal((await Promise.all(crowd)).indexOf(logIndex(6)), 16);
  });

  it("asks a new leader at once, and takes no answer of the former", async () => {
    const reader = wait();
    endTurn();

    reads.onLeadership();
    endTurn();
    reads.ready(firstReadId, logIndex(5), logIndex(5));
    reads.ready(firstReadId + 1, logIndex(6), logIndex(6));
    await new Promise(setImmediate);

    assert.equal(reader.index, 6);
  });

  it("asks nobody for who proves later that this node leads, once an entry of its own is there", async () => {
    const later = { deadlineMs: 10_000, isProvenLater: true };
    const flowing = { isStuck: false };
    const state = settledLeader({ log: [1, 1, 1] });
    const ahead = reads.barrier({ state, applied: logIndex(4) }, flowing, later);
    const behind = reads.barrier({ state, applied: logIndex(3) }, flowing, later);
    endTurn();
    reads.applied(logIndex(5));
    assert.deepEqual([await ahead, await behind, asked], [4, 5, []]);

    for (const other of [leader(), follower(n2)]) {
      void reads.barrier({ state: other, applied: logIndex(1) }, flowing, later);
    }
    endTurn();

    assert.deepEqual(asked, [firstReadId]);
  });

  it("asks first, whoever proves it later, while nothing comes of what is proposed", () => {
    const later = { deadlineMs: 10_000, isProvenLater: true };

    void reads.barrier({ state: settledLeader(), applied: logIndex(2) }, { isStuck: true }, later);
    endTurn();

    assert.deepEqual(asked, [firstReadId]);
  });

  it("asks once for all readers of a turn", async () => {
    const readers = [wait(), wait(), wait()];

    endTurn();
    reads.ready(firstReadId, logIndex(5), logIndex(5));
    await settled();

    assert.deepEqual(asked, [firstReadId]);
    assert.deepEqual(
      readers.map(({ came }) => came),
      ["ready", "ready", "ready"],
    );
  });

  it("refuses a reader when too many wait already, and serves the others", async () => {
    const readers = Array.from({ length: 20_000 }, () => wait());
    const oneTooMany = wait();

    endTurn();
    reads.ready(firstReadId, logIndex(5), logIndex(5));
    while (turn.length > 0) endTurn();
    await settled();

    assert.equal(oneTooMany.came, "overloaded");
    assert.ok(readers.every(({ came }) => came === "ready"));
  });

  it("gives a reader that comes during a round the next one, never this one", async () => {
    const first = wait();
    endTurn();
    const second = wait();
    endTurn();
    assert.deepEqual(asked, [firstReadId]);

    reads.ready(firstReadId, logIndex(5), logIndex(5));
    endTurn();
    await settled();

    assert.deepEqual([first.came, second.came], ["ready", "nothing yet"]);
    assert.deepEqual(asked, [firstReadId, firstReadId + 1]);
  });

  it("waits until the node has applied as far as the read must see", async () => {
    const reader = wait();
    endTurn();
    reads.ready(firstReadId, logIndex(9), logIndex(5));
    reads.applied(logIndex(8));
    await settled();
    assert.equal(reader.came, "nothing yet");

    reads.applied(logIndex(11));
    await settled();

    assert.equal(reader.came, "ready");
  });

  it("tells a reader how far the node has applied when it is released, not what it waited for", async () => {
    const early = wait();
    endTurn();
    reads.ready(firstReadId, logIndex(5), logIndex(7));
    const late = wait();
    endTurn();
    reads.ready(firstReadId + 1, logIndex(8), logIndex(7));
    reads.applied(logIndex(9));
    await settled();

    assert.deepEqual([early.index, late.index], [7, 9]);
  });

  it("asks again, under another number, at the tick after a round failed", async () => {
    const reader = wait();
    endTurn();
    reads.failed(firstReadId);
    endTurn();
    assert.deepEqual(asked, [firstReadId]);

    tick();
    reads.ready(firstReadId + 1, logIndex(1), logIndex(1));
    await settled();

    assert.deepEqual(asked, [firstReadId, firstReadId + 1]);
    assert.equal(reader.came, "ready");
  });

  it("overlaps rounds between sites, and releases no reader with an earlier round", async () => {
    reads.onTick(() => true, 160);
    const start = clock.monotonicMs();
    const readers = [1, 2, 3].map(() => {
      const reader = wait();
      endTurn();
      return reader;
    });

    reads.ready(firstReadId + 1, logIndex(7), logIndex(7));
    await settled();

    assert.deepEqual([asked.length, clock.monotonicMs() - start], [3, 10]);
    assert.deepEqual(
      readers.map(({ came }) => came),
      ["ready", "ready", "nothing yet"],
    );
  });

  it("bounds the rounds in flight, repeats one after two round trips, and loses no reader", async () => {
    const tickAfter = (ms: number): number => {
      clock.advance(ms);
      reads.onTick(() => true, 160);
      return asked.length;
    };
    tickAfter(0);
    const readers = Array.from({ length: 100 }, () => {
      const reader = wait();
      endTurn();
      return reader;
    });
    assert.deepEqual([tickAfter(620), tickAfter(1)], [64, 65]);

    reads.ready(firstReadId, logIndex(6), logIndex(6));
    reads.ready(firstReadId + 64, logIndex(7), logIndex(7));
    await settled();

    assert.ok(readers.every(({ index }) => index === 7));
  });

  it("counts the readers of the rounds in flight toward its limit", async () => {
    Array.from({ length: 20_000 }, () => wait());
    endTurn();

    await assert.rejects(reads.wait(10_000), RefusedError);
  });

  it("takes a round without an answer for lost, and asks again", async () => {
    const reader = wait();
    endTurn();
    clock.advance(300);
    tick();
    assert.deepEqual(asked, [firstReadId]);

    clock.advance(1);
    tick();

    assert.deepEqual(asked, [firstReadId, firstReadId + 1]);
    assert.equal(reader.came, "nothing yet");
  });

  it("counts a late response, but only for the readers who preceded its round", async () => {
    const early = wait();
    endTurn();
    const late = wait();
    clock.advance(301);
    tick();

    reads.ready(firstReadId, logIndex(1), logIndex(1));
    await settled();
    assert.deepEqual([early.came, late.came], ["ready", "nothing yet"]);

    reads.ready(firstReadId + 1, logIndex(1), logIndex(1));
    await settled();
    assert.equal(late.came, "ready");
  });

  it("does not repeat a round whose readers have left", () => {
    wait(100);
    endTurn();
    clock.advance(301);
    tick();

    assert.deepEqual(asked, [firstReadId]);
  });

  for (const [isLed, code] of [
    [true, "timed_out"],
    [false, "no_leader"],
  ] as const) {
    it(`refuses with ${code} when the time is up and there is ${isLed ? "a" : "no"} leader`, async () => {
      const reader = wait(400);
      endTurn();

      for (let ms = 0; ms < 900; ms += 100) {
        clock.advance(100);
        tick(() => isLed);
      }
      await settled();

      assert.equal(reader.came, code);
    });
  }

  it("refuses a reader whose time is up while the node still applies", async () => {
    const reader = wait(400);
    const other = wait();
    endTurn();
    reads.ready(firstReadId, logIndex(9), logIndex(5));

    clock.advance(400);
    tick();
    reads.applied(logIndex(9));
    await settled();

    assert.deepEqual([reader.came, other.came], ["timed_out", "ready"]);
  });

  it("lets nobody wait any longer once the node stops, in a round, before one, behind one or afterwards", async () => {
    const applying = wait();
    endTurn();
    reads.ready(firstReadId, logIndex(9), logIndex(5));
    const proving = wait();
    endTurn();
    const next = wait();

    reads.close();
    const late = wait();
    const options = { deadlineMs: 10_000, isProvenLater: true };
    const behind = { state: settledLeader(), applied: logIndex(1) };
    await assert.rejects(reads.barrier(behind, { isStuck: false }, options), RefusedError);
    await settled();

    assert.deepEqual(
      [applying, proving, next, late].map(({ came }) => came),
      ["no_leader", "no_leader", "no_leader", "no_leader"],
    );
  });
});

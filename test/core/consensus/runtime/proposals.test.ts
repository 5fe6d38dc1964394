import { strict as assert } from "node:assert";
import { describe, it } from "mocha";
import { RefusedError, accept } from "../../../../src/contract/errors/errors.ts";
import { logIndex, term, type Term } from "../../../../src/base/ids.ts";
import { Proposals } from "../../../../src/core/consensus/runtime/proposals.ts";
import type { CommandOutcome } from "../../../../src/core/machine/command.ts";

const limits = { count: 3, sizeBytes: 100 };
const outcome: CommandOutcome = accept(undefined, { name: "db", arn: "arn" as never });

/** Puts a proposal in; what it comes to is written down. */
function add(
  proposals: Proposals,
  {
    deadlineMs = 1_000,
    bytes = 10,
    inTerm,
  }: { deadlineMs?: number; bytes?: number; inTerm?: Term } = {},
): { came: string } {
  const answer = { came: "nothing yet" };
  proposals.add({
    payload: new Uint8Array(bytes),
    inTerm,
    deadlineMs,
    resolve: ({ index }) => {
      answer.came = `outcome at ${index}`;
    },
    reject: ({ refusal }) => {
      answer.came = refusal.code;
    },
  });
  return answer;
}

/** Hands what is queued to the core, which puts it at `index` and after. */
function place(proposals: Proposals, index: number, inTerm: number): void {
  proposals.takeQueued({ term: term(inTerm), nextIndex: logIndex(index) });
}

function isOverloaded(error: unknown): boolean {
  return error instanceof RefusedError && error.refusal.code === "overloaded";
}

describe("Proposals", () => {
  it("answers with the outcome and the place of the entry that was proposed", () => {
    const proposals = new Proposals(limits);
    const answer = add(proposals);
    place(proposals, 7, 2);

    proposals.settle(logIndex(7), term(2), outcome);

    assert.equal(answer.came, "outcome at 7");
  });

  it("refuses for certain when another leader's entry took the place", () => {
    const proposals = new Proposals(limits);
    const answer = add(proposals);
    place(proposals, 7, 2);

    proposals.settle(logIndex(7), term(3), outcome);

    assert.equal(answer.came, "no_leader");
  });

  it("refuses for certain when a new leader's empty entry took the place", () => {
    const proposals = new Proposals(limits);
    const answer = add(proposals);
    place(proposals, 7, 2);

    proposals.settle(logIndex(7), term(3), undefined);

    assert.equal(answer.came, "no_leader");
  });

  it("answers everybody at an index where this node proposed twice, as leader of two terms", () => {
    const proposals = new Proposals(limits);
    const earlier = add(proposals);
    place(proposals, 7, 2);
    const later = add(proposals);
    place(proposals, 7, 4);

    proposals.settle(logIndex(7), term(4), outcome);

    assert.deepEqual([earlier.came, later.came], ["no_leader", "outcome at 7"]);
  });

  it("lets one of two at an index run out of time alone", () => {
    const proposals = new Proposals(limits);
    const earlier = add(proposals, { deadlineMs: 100 });
    place(proposals, 7, 2);
    const later = add(proposals, { deadlineMs: 200 });
    place(proposals, 7, 4);

    proposals.expire(150);
    proposals.settle(logIndex(7), term(4), outcome);

    assert.deepEqual([earlier.came, later.came], ["outcome_unknown", "outcome at 7"]);
  });

  it("knows nothing of the outcome once the time is up, and not before", () => {
    const proposals = new Proposals(limits);
    const answer = add(proposals, { deadlineMs: 500 });
    place(proposals, 7, 2);

    proposals.expire(499);
    const before = answer.came;
    proposals.expire(500);

    assert.equal(before, "nothing yet");
    assert.equal(answer.came, "outcome_unknown");
  });

  it("leaves a proposal waiting when the lead is lost, until its place is settled", () => {
    const proposals = new Proposals(limits);
    const answer = add(proposals);
    place(proposals, 7, 2);

    proposals.settle(logIndex(6), term(3), outcome);

    assert.equal(answer.came, "nothing yet");
  });

  it("refuses for certain what the core was never given", () => {
    const proposals = new Proposals(limits);
    const answer = add(proposals);

    proposals.takeQueued(undefined);

    assert.equal(answer.came, "no_leader");
  });

  it("refuses what was read under an earlier lead, and puts the others one after another", () => {
    const proposals = new Proposals(limits);
    const answers = [term(4), term(2), undefined].map((inTerm) =>
      add(proposals, inTerm === undefined ? {} : { inTerm }),
    );

    const payloads = proposals.takeQueued({ term: term(4), nextIndex: logIndex(7) });
    proposals.settle(logIndex(7), term(4), outcome);
    proposals.settle(logIndex(8), term(4), outcome);

    assert.equal(payloads.length, 2);
    assert.deepEqual(
      answers.map(({ came }) => came),
      ["outcome at 7", "no_leader", "outcome at 8"],
    );
  });

  it("is not stuck within a round trip", () => {
    const proposals = new Proposals(limits);
    add(proposals);
    place(proposals, 7, 2);

    const stuck = [500, 575, 725, 800].map((nowMs) => {
      proposals.expire(nowMs, 200);
      return proposals.isStuck;
    });

    assert.deepEqual(stuck, [false, false, false, true]);
  });

  it("is stuck while the same place is the first that is waited for at two ticks in a row", () => {
    const proposals = new Proposals(limits);
    const stuckAfterTick = (): boolean => {
      proposals.expire(0);
      return proposals.isStuck;
    };
    const idle = [stuckAfterTick(), stuckAfterTick()];
    add(proposals);
    add(proposals);
    place(proposals, 7, 2);
    const placed = stuckAfterTick();
    proposals.settle(logIndex(7), term(2), outcome);

    assert.deepEqual([...idle, placed, stuckAfterTick()], [false, false, false, false]);
    assert.equal(stuckAfterTick(), true);
    proposals.settle(logIndex(8), term(2), outcome);
    assert.equal(stuckAfterTick(), false);
  });

  it("refuses more than it may hold, by count", () => {
    const proposals = new Proposals(limits);
    for (let count = 0; count < 3; count += 1) add(proposals);

    assert.throws(() => add(proposals), isOverloaded);
  });

  it("refuses more than it may hold, by bytes", () => {
    const proposals = new Proposals(limits);
    add(proposals, { bytes: 60 });

    assert.throws(() => add(proposals, { bytes: 41 }), isOverloaded);
    add(proposals, { bytes: 40 });
  });

  it("has no room for what may still be in the log, though nobody waits for it", () => {
    const proposals = new Proposals(limits);
    const answers = [1, 2, 3].map(() => add(proposals, { deadlineMs: 100 }));
    place(proposals, 7, 2);
    proposals.expire(100);
    assert.throws(() => add(proposals), isOverloaded);

    for (let at = 7; at < 10; at += 1) proposals.settle(logIndex(at), term(3), outcome);

    add(proposals);
    assert.deepEqual(
      answers.map(({ came }) => came),
      ["outcome_unknown", "outcome_unknown", "outcome_unknown"],
    );
  });

  it("leaves nobody without an answer when the node stops, nor who comes after that", () => {
    const proposals = new Proposals(limits);
    const placed = add(proposals);
    place(proposals, 7, 2);
    const queued = add(proposals);

    proposals.close();

    assert.deepEqual([placed.came, queued.came], ["outcome_unknown", "no_leader"]);
    assert.throws(() => add(proposals), RefusedError);
  });

  for (const end of ["settled", "expired", "refused"] as const) {
    it(`has room again when proposals are ${end}`, () => {
      const proposals = new Proposals(limits);
      for (let round = 0; round < 10; round += 1) {
        for (let count = 0; count < 3; count += 1) add(proposals, { bytes: 33 });
        if (end === "refused") {
          proposals.takeQueued(undefined);
          continue;
        }
        place(proposals, 7, 2);
        if (end === "expired") proposals.expire(Infinity);
        for (let at = 7; at < 10; at += 1) proposals.settle(logIndex(at), term(2), outcome);
      }
    });
  }
});

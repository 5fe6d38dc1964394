import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId } from "../../../../src/base/ids.ts";
import { Dismissals } from "../../../../src/core/consensus/peers/peer-link.ts";
import { votersOnly } from "../../../../src/core/raft/configuration.ts";

const nodes = (letters: string) => Array.from(letters, nodeId);

describe("Dismissals", () => {
  const cases = [
    { what: "the only voter", voters: "a", known: "a", tellers: "a" },
    { what: "one voter of two", voters: "ab", known: "ab", tellers: "a" },
    { what: "two voters of three, each counted once", voters: "abc", known: "abc", tellers: "aab" },
    { what: "three voters of five", voters: "abcde", known: "abcde", tellers: "abc" },
    { what: "the last voter that it knows", voters: "ade", known: "abc", tellers: "a" },
    { what: "a voter, never of a learner", voters: "ab", known: "al", tellers: "la" },
  ];
  for (const { what, voters, known, tellers } of cases) {
    it(`lets a node go at the word of ${what}`, () => {
      const dismissals = new Dismissals();

      const verdicts = nodes(tellers).map((from) =>
        dismissals.take({ from, voters: new Set(nodes(voters)) }, votersOnly(nodes(known))),
      );

      assert.equal(verdicts.indexOf("go"), tellers.length - 1);
    });
  }
});

import { describe, it } from "mocha";
import { EnvironmentPlay } from "./environment-play.ts";
import { FleetPlay } from "./fleet-play.ts";
import { StandbyPlay } from "./standby-play.ts";

/** `SEED=n` plays one alone, `SEEDS=n` so many. */
const { SEED, SEEDS = "8" } = process.env;
/**
 * With three regions: each waits for the next; a replica of an earlier secret of the name. With
 * two: a restore loses the retry of a failed rotation; a rotation cannot go on after a failover.
 * With three again: a third region does not learn that a replica was forgotten; a restored former
 * primary rotates on request. With two: a restored replica of a secret that became standalone.
 * With three: only the third region has the latest state when an operator decides.
 */
const pastFailures = [
  65, 145, 714_598_326, 382_167_794, 961_367_497, 537_407_923, 537_407_924, 537_407_219,
];
const seeds =
  SEED === undefined
    ? [...Array.from({ length: Number(SEEDS) }, (_, seed) => seed + 1), ...pastFailures]
    : [Number(SEED)];

describe("regions that write, rotate, revoke, split, take over and are restored", () => {
  for (const regions of [
    ["us-east-1", "eu-west-1"],
    ["us-east-1", "eu-west-1", "ap-south-1"],
  ]) {
    it(`lose nothing and agree in the end: ${regions.join(", ")}`, async () => {
      for (const seed of seeds) {
        try {
          await FleetPlay.run(seed, regions);
        } catch (error) {
          throw new Error(`seed ${seed} fails`, { cause: error });
        }
      }
    });
  }
});

describe("a region and its standbys, whose clients go on creating and deleting", () => {
  /**
   * Namesakes in three regions; a secret in only one standby; a switchover beside a failover; a
   * deletion that one failover undoes and the next one repeats.
   */
  const standbySeeds =
    SEED === undefined
      ? [2, 3, 4, 6, 13, 15, 28, 29, 37, 49, 55, 88, 350, 602, 1505, 600_584_485]
      : seeds;

  it("leave nothing behind, and end with one primary and equal replicas", async () => {
    for (const seed of standbySeeds) {
      await StandbyPlay.run(
        seed,
        ["us-east-1", "eu-west-1", "ap-south-1"].slice(0, 2 + (seed % 2)),
      );
    }
  });
});

describe("environments in a region and its standbys", () => {
  it("stay whole through moves, and regain their lost edits by adoption", async () => {
    for (const seed of seeds) {
      await EnvironmentPlay.run(
        seed,
        ["us-east-1", "eu-west-1", "ap-south-1"].slice(0, 2 + (seed % 2)),
      );
    }
  });
});

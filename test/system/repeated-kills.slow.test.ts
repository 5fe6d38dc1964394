import { describe } from "mocha";
import { leaderKillTests } from "./leader-kills.ts";

describe("a region whose leader is killed again and again", () => {
  leaderKillTests(4);
});

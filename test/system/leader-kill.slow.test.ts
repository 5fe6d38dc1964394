import { describe } from "mocha";
import { leaderKillTests } from "./leader-kills.ts";

describe("a region whose leader is killed", () => {
  leaderKillTests(1);
});
